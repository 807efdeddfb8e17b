"""A stack of the Pulumi program on the test control plane, and the operations that users perform on it."""

import subprocess
from pathlib import Path
from typing import Any
from unittest.mock import patch

from kubernetes import client
from kubernetes.client.exceptions import ApiException
from kubernetes.config import new_client_from_config

from ops import stack_config
from ops.engine import rollout
from ops.engine.builtin_engine import BuiltinEngine
from ops.target import Target
from tests.control_plane.control_plane import CONTEXT
from tests.control_plane.kubelets import Kubelets, Pod
from tests.control_plane.nodes import Nodes
from tests.ops.engine.small_programs import run_isolated
from tools.commands import run
from tools.kube.kube import Kube

_IMAGES = ("counter", "etcd", "controller", "backup", "nfs")

# The HTTP status of an eviction that a PodDisruptionBudget forbids.
_TOO_MANY_REQUESTS = 429


def image(name: str, version: int = 1) -> str:
    """Return an image reference. The image does not exist, and is never pulled."""
    return f"example.com/{name}@sha256:{version:064}"


class Stack:
    """A stack in a namespace of its own.

    Attributes:
        kube: The Kubernetes client.
        nodes: The nodes of the cluster.
        kubelets: The simulated kubelets that run the stack's pods.
    """

    def __init__(self, kubeconfig: Path, kubectl: Path, nodes: Nodes, namespace: str, node_port: int) -> None:
        self.namespace = namespace
        self.kube = Kube(CONTEXT, kubeconfig)
        self.nodes = nodes
        self._client = new_client_from_config(str(kubeconfig), CONTEXT)
        self.kubelets = Kubelets(self._client, nodes, (namespace, f"{namespace}-nfs"))
        self._kubectl = (kubectl, f"--kubeconfig={kubeconfig}", f"--cache-dir={kubeconfig.parent / 'kubectl'}")
        self._settings = {
            "context": CONTEXT,
            "kubeconfig": str(kubeconfig),
            "namespace": namespace,
            "nodePort": str(node_port),
            "registry": "",
            "imageDelivery": "existing",
            **{f"{name}Image": image(name) for name in _IMAGES},
        }

    def up(self, **settings: str) -> None:
        """Do what `make up` does with these settings changed. Returns when all pods are ready."""
        self._settings |= settings
        run_isolated(BuiltinEngine(stack_config.load("dev", self._settings)).up)

    def apply(self, **settings: str) -> None:
        """Do what `make up` does, but don't wait for pods."""
        with patch.object(rollout, "wait"):
            self.up(**settings)

    def preview(self, **settings: str) -> None:
        """Do what `make preview` does with these settings changed."""
        run_isolated(BuiltinEngine(self.target(**settings).config).preview)

    def target(self, **settings: str) -> Target:
        """Return the `Target` that `make` would pass to its commands if the stack's config had these settings."""
        return Target(stack_config.load("dev", self._settings | settings), None)

    def remove(self) -> None:
        """Delete all workloads and pods, so that none moves to the next test's nodes, and detach all disks."""
        apps, core = client.AppsV1Api(self._client), client.CoreV1Api(self._client)
        for namespace in (self.namespace, f"{self.namespace}-nfs"):
            apps.delete_collection_namespaced_deployment(namespace)
            apps.delete_collection_namespaced_replica_set(namespace)
            apps.delete_collection_namespaced_stateful_set(namespace)
            core.delete_collection_namespaced_pod(namespace, grace_period_seconds=0)
        client.StorageV1Api(self._client).delete_collection_volume_attachment()

    def kubectl(self, *words: str) -> str:
        """Return what kubectl prints. Raises CommandError if it fails."""
        return run([*self._kubectl, f"--namespace={self.namespace}", *words])

    def shell(self, commands: str) -> None:
        """Run commands that use kubectl, as a user would. Raises CalledProcessError if one fails."""
        kubeconfig = Path(self._settings["kubeconfig"])
        path = f"{self._kubectl[0].parent}:/usr/bin:/bin"
        environment = {"PATH": path, "KUBECONFIG": kubeconfig, "HOME": kubeconfig.parent}
        subprocess.run(["bash", "-e", "-c", commands], env=environment, check=True, timeout=300)

    def configuration(self, account: str) -> client.Configuration:
        """Return a Kubernetes client configuration that authenticates as a service account."""
        ours = self._client.configuration
        configuration = client.Configuration(host=ours.host)
        configuration.ssl_ca_cert = ours.ssl_ca_cert
        configuration.api_key = {"BearerToken": f"Bearer {self.kubectl('create', 'token', account).strip()}"}
        return configuration

    def pods(self, workload: str) -> list[Pod]:
        """Return the pods of a workload that are not being deleted."""
        return [pod for pod in self.kubelets.pods(workload) if not pod.is_terminating]

    def budget(self, workload: str) -> dict[str, Any]:
        """Return the status of a workload's PodDisruptionBudget."""
        selector = f"app.kubernetes.io/name={workload}"
        [budget] = self.kube.list("policy/v1", "PodDisruptionBudget", self.namespace, selector)
        return budget["status"]

    def evict(self, pod: Pod) -> bool:
        """Evict a pod, as `kubectl drain` does. Return whether Kubernetes allows it."""
        eviction = client.V1Eviction(metadata=client.V1ObjectMeta(name=pod.name))
        try:
            client.CoreV1Api(self._client).create_namespaced_pod_eviction(pod.name, self.namespace, eviction)
        except ApiException as error:
            if error.status != _TOO_MANY_REQUESTS:
                raise
            return False
        return True
