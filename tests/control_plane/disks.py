"""A simulated storage driver, like a cloud's: a disk belongs to a zone, and is attached to one node at a time."""

from contextlib import suppress
from typing import Any

from kubernetes import client
from kubernetes.client.exceptions import ApiException

from ha_counter.checks.prerequisites import DEFAULT_CLASS
from ha_counter.config.node_filter import HOSTNAME, ZONE
from ha_counter.config.quantities import in_bytes
from tests.control_plane.nodes import Nodes

_DRIVER = "disks.example.com"

# The scheduler sets this annotation on a claim to request a volume that the pod's node can use.
_SELECTED_NODE = "volume.kubernetes.io/selected-node"


class Disks:
    """The driver of the default StorageClass. On a node without a zone, a disk belongs to the node.

    Attributes:
        newest: The name of the newest disk of each claim, by the claim's name.
        is_resizing: Whether the driver expands the disks whose claims request more.
        min_size: The size to which the driver rounds up smaller requests.
    """

    def __init__(self, api: client.ApiClient, nodes: Nodes) -> None:
        self.newest: dict[str, str] = {}
        self.is_resizing = True
        self.min_size = "0"
        self._core, self._storage, self._nodes = client.CoreV1Api(api), client.StorageV1Api(api), nodes
        if not self._storage.list_storage_class().items:
            metadata = {"name": "disks", "annotations": {DEFAULT_CLASS: "true"}}
            self._storage.create_storage_class(
                {"metadata": metadata, "provisioner": _DRIVER, "volumeBindingMode": "WaitForFirstConsumer"}
            )

    def serve(self, namespace: str) -> None:
        """Create disks for a namespace's pending claims, expand disks, and complete the pending volume attachments."""
        for claim in self._core.list_namespaced_persistent_volume_claim(namespace).items:
            name, node = f"disk-{claim.metadata.uid}", (claim.metadata.annotations or {}).get(_SELECTED_NODE)
            if node and self.newest.get(claim.metadata.name) != name:
                self._create(name, claim, node)
                self.newest[claim.metadata.name] = name
        if self.is_resizing:
            expand_disks(self._core, namespace)
        for attachment in self._storage.list_volume_attachment().items:
            if not attachment.status.attached:
                with suppress(ApiException):  # Kubernetes has deleted the attachment meanwhile
                    self._storage.patch_volume_attachment_status(
                        attachment.metadata.name, {"status": {"attached": True}}
                    )

    def attached_to(self, claim: str) -> list[str]:
        """Return the nodes that a claim's disk is attached to."""
        return [
            attachment.spec.node_name
            for attachment in self._storage.list_volume_attachment().items
            if attachment.spec.source.persistent_volume_name == self.newest[claim] and attachment.status.attached
        ]

    def _create(self, name: str, claim: Any, node: str) -> None:
        zone = self._nodes.zones[node]
        domain = {"key": ZONE if zone else HOSTNAME, "operator": "In", "values": [zone or node]}
        spec = {
            "csi": {"driver": _DRIVER, "volumeHandle": name},
            "capacity": {"storage": max(claim.spec.resources.requests["storage"], self.min_size, key=in_bytes)},
            "accessModes": claim.spec.access_modes,
            "storageClassName": claim.spec.storage_class_name,
            "claimRef": {"namespace": claim.metadata.namespace, "name": claim.metadata.name, "uid": claim.metadata.uid},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [domain]}]}},
        }
        self._core.create_persistent_volume({"metadata": {"name": name}, "spec": spec})


def expand_disks(core: client.CoreV1Api, namespace: str) -> None:
    """Give each disk of a namespace the size that its claim requests."""
    for claim in core.list_namespaced_persistent_volume_claim(namespace).items:
        held, requested = claim.status.capacity, claim.spec.resources.requests
        if held and in_bytes(held["storage"]) < in_bytes(requested["storage"]):
            size = {"capacity": requested}
            core.patch_persistent_volume(claim.spec.volume_name, {"spec": size})
            core.patch_namespaced_persistent_volume_claim_status(claim.metadata.name, namespace, {"status": size})
