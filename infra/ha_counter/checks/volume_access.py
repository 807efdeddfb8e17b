"""The nodes that can use a volume. A cloud volume is tied to a zone, and a local volume to a node."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ha_counter.config.node_filter import Node, labels_of
from ha_counter.kube.cluster import Cluster, Object
from ha_counter.kube.objects import named


@dataclass(frozen=True)
class Volume:
    """A PersistentVolume."""

    spec: Mapping[str, Any]

    @property
    def is_exclusive(self) -> bool:
        """Whether only one node at a time can use the volume."""
        return "ReadWriteMany" not in self.spec["accessModes"]

    @property
    def is_zonal(self) -> bool:
        """Whether the volume is tied to a zone. Drivers may use their own zone label, like `topology.gke.io/zone`."""
        return any(each["key"].endswith("/zone") for term in self._terms for each in term.get("matchExpressions", []))

    def nodes_with_access(self, nodes: Sequence[Node]) -> list[Node]:
        """Return the nodes that can use the volume."""
        return [node for node in nodes if not self._terms or any(all(_matches(term, node)) for term in self._terms)]

    @property
    def _terms(self) -> list[Object]:
        terms: list[Object] = self.spec.get("nodeAffinity", {}).get("required", {}).get("nodeSelectorTerms", [])
        return terms


def volume_of(cluster: Cluster, namespace: str, claim: str) -> Volume | None:
    """Return a claim's volume, or None if it has none.

    Raises CommandError, for example if the user lacks permission to read PersistentVolumes.
    """
    live_claim = cluster.get(named("PersistentVolumeClaim", namespace, claim))
    name = live_claim and live_claim["spec"].get("volumeName")
    live = cluster.get(named("PersistentVolume", "", name)) if name else None
    return Volume(live["spec"]) if live else None


def _matches(term: Object, node: Node) -> Iterator[bool]:
    """Yield whether the node meets each requirement of a node selector term. `Gt` and `Lt` always count as met."""
    values = {**labels_of(node), "metadata.name": node["metadata"]["name"]}
    for requirement in (*term.get("matchExpressions", []), *term.get("matchFields", [])):
        value = values.get(requirement["key"])
        is_listed = value in requirement.get("values", [])
        results = {"In": is_listed, "NotIn": not is_listed, "Exists": value is not None, "DoesNotExist": value is None}
        yield results.get(requirement["operator"], True)
