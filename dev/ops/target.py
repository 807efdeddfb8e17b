"""The meaning of STACK, CONTEXT, CLUSTER and ENGINE: a stack in a cluster, and the engine that deploys it there."""

import argparse
import os
import shlex
from dataclasses import dataclass, replace
from functools import cached_property

from docker.context import ContextAPI

from cli.deployment import Deployment
from ha_counter.errors import CommandError
from local.layout import DEFAULT_NAME, Layout, existing_layout, find_layout
from local.machine import daemons
from ops import pulumi_cli, stack_config
from ops.engine.builtin_engine import BuiltinEngine
from ops.kind import KIND_PREFIX
from ops.pulumi_cli import PulumiCli
from ops.stack_config import StackConfig
from tools.kube.kube import Kube

# The context in Pulumi.kind.yaml.
_OWN_KIND = f"{KIND_PREFIX}ha-counter"


@dataclass(frozen=True)
class Target:
    """A stack in a cluster.

    `layout` describes the local cluster. It is None if `config` names the context of another cluster.
    """

    config: StackConfig
    layout: Layout | None

    @property
    def namespace(self) -> str:
        return self.config["namespace"]

    @cached_property
    def kube(self) -> Kube:
        """A client of the cluster. Raises CommandError if the cluster does not answer."""
        if self.layout is not None:
            daemons.require_running(self.layout)
        context = self.config["context"]
        try:
            kube = Kube(context, self.config["kubeconfig"])
            kube.kinds("v1")
        except CommandError as error:
            if self.layout or not context.startswith(KIND_PREFIX):
                raise
            command = (
                "`make up STACK=kind`"
                if context == _OWN_KIND
                else f"`make up` with a stack whose `context` is {context}"
            )
            raise CommandError(f"{error}\nIf the cluster is missing or stopped, {command} starts it.") from error
        return kube

    @property
    def deployment(self) -> Deployment:
        """The deployment, in the form that the `ha-counter` commands take."""
        kubeconfig = str(self.layout.kubeconfig) if self.layout else self.config["kubeconfig"]
        return Deployment(self.kube, self.namespace, kubeconfig)

    def in_namespace(self, namespace: str) -> Target:
        """Return the same cluster and stack, but with another namespace."""
        values = {**self.config.values, f"{stack_config.PROJECT}:namespace": namespace}
        return Target(replace(self.config, values=values), self.layout)

    def complete_command(self, *words: str) -> str:
        """Return the complete `make` command for this stack and cluster, to show to the user."""
        cluster = f"CLUSTER={self.layout.name}" if self.layout else f"CONTEXT={self.config['context']}"
        return shlex.join(["make", *words, f"STACK={self.config.stack}", cluster])

    def kubectl_command(self, *words: str) -> str:
        """Return the complete `kubectl` command for this cluster, to show to the user."""
        if self.layout is not None:
            return shlex.join([".venv/bin/python", "-m", "local", "--cluster", self.layout.name, "kubectl", *words])
        return self.deployment.kubectl_command(*words)

    def engine(self, choice: str, *, quiet: bool = False) -> BuiltinEngine | PulumiCli:
        """Return the engine that the user chose, or else a default.

        The default is the Pulumi CLI, unless it is not installed or the built-in engine created the deployment. Unless
        `quiet`, print the engine, and the reason if it is the built-in one.
        """
        executable = pulumi_cli.path()
        if executable is None and choice == "pulumi":
            raise CommandError("ENGINE=pulumi, but there is no `pulumi` on PATH: run `make pulumi-cli` to install it")
        reason = ""
        if choice == "local":
            reason = "chosen with ENGINE=local"
        elif executable is None:
            reason = "there is no `pulumi` on PATH"
        elif not choice and self.config.state_file.exists():
            reason = "it created this deployment, so `pulumi` has no state for it"
        if not quiet:
            print(f"engine: {f'local ({reason})' if reason else executable}", flush=True)
        if executable is None or reason:
            return BuiltinEngine(self.config)
        return PulumiCli(executable, self.config)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options that choose a stack and its cluster."""
    parser.add_argument("--stack", default="dev", help="the Pulumi stack (default: %(default)s)")
    parser.add_argument("--context", default="", help="the kubeconfig context of the cluster to use")
    parser.add_argument(
        "--cluster",
        default="",
        help=f"the local cluster to use (default: the stack file's kind cluster if any, otherwise {DEFAULT_NAME})",
    )


def cluster_of(arguments: argparse.Namespace) -> tuple[str, str]:
    """Return the kubeconfig context and the local cluster name that the command-line options select.

    One of the two is empty. The context in the stack file is used only if it is a kind context. Users put other
    contexts there for the Pulumi CLI, and still expect the local cluster when they pass neither `--context` nor
    `--cluster`.
    """
    if arguments.context:
        return arguments.context, ""
    stack_context = "" if arguments.cluster else stack_config.load(arguments.stack, {})["context"]
    return (stack_context, "") if stack_context.startswith(KIND_PREFIX) else ("", arguments.cluster or DEFAULT_NAME)


def _reject_ambiguous_cluster(stack: str, context: str) -> None:
    """Raise CommandError if the user may mean the local cluster, not the kind cluster that the stack's file names.

    Without CONTEXT and CLUSTER, previous versions always chose the local cluster.
    """
    if (stack, context) != ("kind", _OWN_KIND) and find_layout(DEFAULT_NAME):
        raise CommandError(
            f"The cluster is ambiguous: Pulumi.{stack}.yaml names {context}, and there is a local cluster "
            f"{DEFAULT_NAME}. Nothing was deleted. Rerun the command with CONTEXT={context} or CLUSTER={DEFAULT_NAME}"
        )


def local_target(stack: str, layout: Layout) -> Target:
    """Return the target for a stack in a local cluster, whose context and registry override the config."""
    return Target(_local_config(stack, layout.name, layout.registry), layout)


def _local_config(stack: str, cluster_name: str, registry: str = "localhost") -> StackConfig:
    # `kubeconfig` is empty because the environment variable KUBECONFIG points to the cluster's file.
    overrides = {"context": cluster_name, "kubeconfig": "", "registry": registry}
    return stack_config.load(stack, overrides)


def config_of(arguments: argparse.Namespace) -> StackConfig:
    """Return the config that the command-line options select, for validation. The cluster need not exist yet."""
    context, cluster_name = cluster_of(arguments)
    if context:
        return stack_config.load(arguments.stack, {"context": context})
    return _local_config(arguments.stack, cluster_name)


def target_of(arguments: argparse.Namespace, *, deletes: bool = False) -> Target:
    """Return the target that the command-line options select.

    For a local cluster, also set the environment variables that clients need to reach it. Raises CommandError if the
    local cluster does not exist. Commands that delete something pass `deletes`, which also makes an ambiguous choice of
    cluster an error.
    """
    context, cluster_name = cluster_of(arguments)
    if context:
        if deletes and not arguments.context:
            _reject_ambiguous_cluster(arguments.stack, context)
        # Pulumi's provider and Syft ignore the Docker context, which may point to Colima or a rootless engine. So pass
        # the context's socket in DOCKER_HOST.
        if host := ContextAPI.kwargs_from_context().get("base_url"):
            os.environ.setdefault("DOCKER_HOST", host)
        return Target(config_of(arguments), None)
    layout = existing_layout(cluster_name)
    layout.set_environment()
    return local_target(arguments.stack, layout)
