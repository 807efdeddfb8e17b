"""Nodes that exist only as objects in the API server."""

import itertools
from collections.abc import Mapping, Sequence

from kubernetes import client

from ha_counter.config.node_filter import ARCHITECTURE, HOSTNAME, ZONE
from ha_counter.kube.cluster import Object
from tools.waiting import wait_for

MILLICORES, MEBIBYTES = 4000, 16384

# Node names are never reused, so that objects left by an earlier test can't refer to a later test's nodes.
_NUMBERS = itertools.count(1)


class Nodes:
    """All nodes of the cluster.

    Attributes:
        zones: The zone of each node, by its name. The zone is "" if the node has no zone label.
        lost: The nodes whose kubelets don't answer, so their pods can't end.
    """

    def __init__(self, api: client.ApiClient) -> None:
        self._core = client.CoreV1Api(api)
        self.zones: dict[str, str] = {}
        self.lost: set[str] = set()

    def add(self, zone: str, labels: Mapping[str, str] = {}, taints: Sequence[Object] = (), pods: int = 110) -> str:
        """Register a ready node, as its kubelet does, and return its name."""
        name = f"node{next(_NUMBERS)}"
        room = {"cpu": f"{MILLICORES}m", "memory": f"{MEBIBYTES}Mi", "ephemeral-storage": "100Gi", "pods": str(pods)}
        labels = {HOSTNAME: name, ARCHITECTURE: "amd64", "kubernetes.io/os": "linux", **labels}
        metadata = {
            "name": name,
            "labels": labels | ({ZONE: zone} if zone else {}),
            "annotations": {"volumes.kubernetes.io/controller-managed-attach-detach": "true"},
        }
        self._core.create_node({"metadata": metadata, "spec": {"taints": [*taints]}})
        self._report(name, is_ready=True, capacity=room, allocatable=room)
        self.zones[name] = zone
        return name

    def lose(self, name: str) -> None:
        """Make a node unreachable, and wait until Kubernetes notices. Its disks stay marked as in use."""
        self.lost.add(name)
        attached = [volume.name for volume in self._core.read_node(name).status.volumes_attached or []]
        self._report(name, is_ready=False, volumesInUse=attached)

    def bring_back(self, name: str) -> None:
        self._report(name, is_ready=True, volumesInUse=[])
        self.lost.remove(name)

    def remove_all(self) -> None:
        self._core.delete_collection_node()

    def _report(self, name: str, *, is_ready: bool, **status: object) -> None:
        """Set a node's status, and wait until Kubernetes has added or removed its own taints."""
        status["conditions"] = [{"type": "Ready", "status": "True" if is_ready else "Unknown"}]
        self._core.patch_node_status(name, {"status": status})

        def is_tainted() -> bool:
            taints = self._core.read_node(name).spec.taints or []
            return any(taint.key.startswith("node.kubernetes.io/") for taint in taints)

        wait_for(f"the taints of {name}", lambda: is_tainted() != is_ready)
