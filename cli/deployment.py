"""The deployment that a command acts on, as kubectl's flags choose it."""

import shlex
from contextlib import suppress
from dataclasses import dataclass
from itertools import chain
from pathlib import Path

from ha_counter.errors import CommandError
from ha_counter.kube.cluster import RefusedError
from ha_counter.kube.kubeconfig import is_content
from ha_counter.kube.objects import members_config, selector_of
from service.advice import add_flags
from tools.kube.kube import Kube


@dataclass(frozen=True)
class Deployment:
    """A deployment. `kubeconfig` is "" for the files that kubectl would use."""

    kube: Kube
    namespace: str
    kubeconfig: str = ""

    @property
    def location(self) -> str:
        return f"namespace {self.namespace} of {self.kube.context}"

    def command(self, *words: str) -> str:
        """Return a `ha-counter` command for this deployment, for people to type."""
        return f"{shlex.join(['ha-counter', *words])} {self.flags}"

    @property
    def flags(self) -> str:
        """The flags with which `ha-counter` and `kubectl` reach this deployment."""
        return shlex.join([*chain(*self._cluster_flags().items()), "--namespace", self.namespace])

    def kubectl_command(self, *words: str) -> str:
        """Return a `kubectl` command for this cluster, for people to type."""
        return shlex.join(["kubectl", *chain(*self._cluster_flags().items()), *words])

    def complete_commands(self, message: str) -> str:
        """Make the commands in a message act on this deployment. Pods don't know how this machine reaches them."""
        return add_flags(message, {**self._cluster_flags(), "--namespace": self.namespace})

    def _cluster_flags(self) -> dict[str, str]:
        # A kubeconfig's content has credentials.
        file = str(Path(self.kubeconfig).expanduser()) if self.kubeconfig and not is_content(self.kubeconfig) else ""
        flags = {"--kubeconfig": file, "--context": self.kube.context.name}
        return {flag: value for flag, value in flags.items() if value}


def find_deployment(kubeconfig: str, context: str, namespace: str) -> Deployment:
    """Return the deployment in this namespace. Raises CommandError if there is none.

    Without a namespace, return the one in the context's namespace, or else the cluster's only one.
    """
    kube = Kube(context, kubeconfig)
    kube.kinds("v1")  # so that a refused login does not pass for a missing right below
    if namespace and kube.get(members_config(namespace)):
        return Deployment(kube, namespace, kubeconfig)
    default = "" if namespace else kube.context.namespace
    with suppress(RefusedError):  # the user may have no rights in the context's namespace
        if default and kube.get(members_config(default)):
            return Deployment(kube, default, kubeconfig)
    missing = f"no counter is deployed in {f'namespace {namespace} of ' if namespace else ''}{kube.context}"
    try:
        members = kube.list("apps/v1", "StatefulSet", selector=selector_of("etcd"))
    except RefusedError as error:
        raise CommandError(missing if namespace else "other namespaces can't be searched: pass --namespace") from error
    namespaces = sorted(each["metadata"]["namespace"] for each in members)
    if not namespaces:
        raise CommandError(missing)
    if namespace or len(namespaces) > 1:
        problem = missing if namespace else f"{kube.context} has several deployments"
        raise CommandError(f"{problem}: pass --namespace with {' or '.join(namespaces)}")
    return Deployment(kube, namespaces[0], kubeconfig)
