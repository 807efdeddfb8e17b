"""The deployment that a command acts on, selected by the same flags that kubectl uses."""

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
    """A deployment of the counter. An empty `kubeconfig` stands for kubectl's default kubeconfig files."""

    kube: Kube
    namespace: str
    kubeconfig: str = ""

    @property
    def location(self) -> str:
        return f"namespace {self.namespace} of {self.kube.context}"

    def command(self, *words: str) -> str:
        """Return a `ha-counter` command for this deployment, to suggest to the user."""
        return f"{shlex.join(['ha-counter', *words])} {self.flags}"

    @property
    def flags(self) -> str:
        """The flags with which `ha-counter` and `kubectl` reach this deployment."""
        return self.flags_for(self.namespace)

    def flags_for(self, namespace: str) -> str:
        """Return the flags with which `ha-counter` and `kubectl` reach a namespace of this cluster."""
        return shlex.join([*chain(*self._cluster_flags().items()), "--namespace", namespace])

    def kubectl_command(self, *words: str) -> str:
        """Return a `kubectl` command for this cluster, to suggest to the user."""
        return shlex.join(["kubectl", *chain(*self._cluster_flags().items()), *words])

    def complete_commands(self, message: str) -> str:
        """Add this deployment's flags to the commands that a pod's message suggests.

        The pod can't add all of them itself, because it does not know the user's kubeconfig and context.
        """
        return add_flags(message, {**self._cluster_flags(), "--namespace": self.namespace})

    def _cluster_flags(self) -> dict[str, str]:
        # `kubeconfig` may be the content instead of a path. Never print the content, because it holds credentials.
        file = str(Path(self.kubeconfig).expanduser()) if self.kubeconfig and not is_content(self.kubeconfig) else ""
        flags = {"--kubeconfig": file, "--context": self.kube.context.name}
        return {flag: value for flag, value in flags.items() if value}


def find_deployment(kubeconfig: str, context: str, namespace: str) -> Deployment:
    """Return the deployment in this namespace. Raises CommandError if there is none.

    If `namespace` is empty, return the deployment in the context's namespace, or else the cluster's only deployment.
    """
    kube = Kube(context, kubeconfig)
    kube.kinds("v1")  # fail here on rejected credentials, which the code below would mistake for a missing permission
    if namespace and kube.get(members_config(namespace)):
        return Deployment(kube, namespace, kubeconfig)
    default = "" if namespace else kube.context.namespace
    with suppress(RefusedError):  # the user may lack permissions in the context's namespace
        if default and kube.get(members_config(default)):
            return Deployment(kube, default, kubeconfig)
    missing = f"no counter is deployed in {f'namespace {namespace} of ' if namespace else ''}{kube.context}"
    try:
        members = kube.list("apps/v1", "StatefulSet", selector=selector_of("etcd"))
    except RefusedError as error:
        raise CommandError(
            missing if namespace else "you lack permission to search all namespaces: pass --namespace"
        ) from error
    namespaces = sorted(each["metadata"]["namespace"] for each in members)
    if not namespaces:
        raise CommandError(missing)
    if namespace or len(namespaces) > 1:
        problem = missing if namespace else f"{kube.context} has several deployments"
        raise CommandError(f"{problem}: pass --namespace with {' or '.join(namespaces)}")
    return Deployment(kube, namespaces[0], kubeconfig)
