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

    `layout` is a local cluster's, or None if `config` has another cluster's context.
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
        """The deployment, for the code of `ha-counter`."""
        kubeconfig = str(self.layout.kubeconfig) if self.layout else self.config["kubeconfig"]
        return Deployment(self.kube, self.namespace, kubeconfig)

    def in_namespace(self, namespace: str) -> "Target":
        """Return the same cluster and stack, but with another namespace."""
        values = {**self.config.values, f"{stack_config.PROJECT}:namespace": namespace}
        return Target(replace(self.config, values=values), self.layout)

    def complete_command(self, *words: str) -> str:
        """Return the complete `make` command for this stack and cluster, for people to type."""
        cluster = f"CLUSTER={self.layout.name}" if self.layout else f"CONTEXT={self.config['context']}"
        return shlex.join(["make", *words, f"STACK={self.config.stack}", cluster])

    def kubectl_command(self, *words: str) -> str:
        """Return the complete `kubectl` command for this cluster, for people to type."""
        if self.layout is not None:
            return shlex.join([".venv/bin/python", "-m", "local", "--cluster", self.layout.name, "kubectl", *words])
        return self.deployment.kubectl_command(*words)

    def engine(self, choice: str, *, quiet: bool = False) -> BuiltinEngine | PulumiCli:
        """Return the engine that the user chose, or the one that made the deployment, or Pulumi's if it is installed.

        Unless `quiet`, print which one it is, and why.
        """
        executable = pulumi_cli.path()
        if executable is None and choice == "pulumi":
            raise CommandError("ENGINE=pulumi, but there is no `pulumi` on PATH: run `make pulumi-cli` to install it")
        reason = ""
        if choice == "local":
            reason = "as ENGINE=local says"
        elif executable is None:
            reason = "there is no `pulumi` on PATH"
        elif not choice and self.config.state_file.exists():
            reason = "it made what is deployed, which `pulumi` does not know"
        if not quiet:
            print(f"engine: {f'local ({reason})' if reason else executable}", flush=True)
        if executable is None or reason:
            return BuiltinEngine(self.config)
        return PulumiCli(executable, self.config)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options that choose a stack and its cluster."""
    parser.add_argument("--stack", default="dev", help="whose values to use (default: %(default)s)")
    parser.add_argument("--context", default="", help="the cluster that this context of your kubeconfig leads to")
    parser.add_argument(
        "--cluster",
        default="",
        help=f"the local cluster of this name (default: the stack's own context if it is kind's, else {DEFAULT_NAME})",
    )


def cluster_of(arguments: argparse.Namespace) -> tuple[str, str]:
    """Return the cluster that those options choose: a context of the user's kubeconfig, and a local cluster's name.

    One of the two is empty. A context in the stack's file counts only if it is a kind cluster's. People write other
    contexts there for the Pulumi CLI, and still mean the local cluster if they type neither option.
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
            f"Two clusters may be meant: Pulumi.{stack}.yaml names {context}, and there is a local cluster "
            f"{DEFAULT_NAME}. Nothing was deleted. Repeat the command with CONTEXT={context} or CLUSTER={DEFAULT_NAME}"
        )


def local_target(stack: str, layout: Layout) -> Target:
    """Return a stack in a local cluster, which sets some of the stack's values."""
    return Target(_local_config(stack, layout.name, layout.registry, str(layout.node_network)), layout)


def _local_config(stack: str, cluster_name: str, registry: str = "localhost", node_networks: str = "") -> StackConfig:
    # The variable KUBECONFIG leads to the cluster.
    overrides = {"context": cluster_name, "kubeconfig": "", "registry": registry, "nodeNetworks": node_networks}
    return stack_config.load(stack, overrides)


def config_of(arguments: argparse.Namespace) -> StackConfig:
    """Return the config that those options choose, to check it. Their cluster need not exist yet."""
    context, cluster_name = cluster_of(arguments)
    if context:
        return stack_config.load(arguments.stack, {"context": context})
    return _local_config(arguments.stack, cluster_name)


def target_of(arguments: argparse.Namespace, *, deletes: bool = False) -> Target:
    """Return the target that those options choose. For a local cluster, set the variables by which programs reach it.

    Raises CommandError if the local cluster does not exist. With `deletes`, for commands that delete something, it is
    also raised if two clusters may be meant.
    """
    context, cluster_name = cluster_of(arguments)
    if context:
        if deletes and not arguments.context:
            _reject_ambiguous_cluster(arguments.stack, context)
        # Pulumi's provider and Syft ignore Docker's contexts, which may lead to Colima's engine or to a rootless one.
        if host := ContextAPI.kwargs_from_context().get("base_url"):
            os.environ.setdefault("DOCKER_HOST", host)
        return Target(config_of(arguments), None)
    layout = existing_layout(cluster_name)
    layout.set_environment()
    return local_target(arguments.stack, layout)
