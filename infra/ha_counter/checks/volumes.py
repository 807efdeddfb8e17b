"""The sizes of the live volumes. Functions that query the cluster raise CommandError."""

from dataclasses import dataclass

from ha_counter.config import sizing
from ha_counter.config.quantities import in_bytes
from ha_counter.kube.cluster import Cluster, Object
from ha_counter.kube.objects import is_part_of_counter, named, volume_claims
from ha_counter.names import Workload

# The annotation with the configured size of the backup service's claim. The other claims have a template for that.
SIZE_ANNOTATION = "ha-counter/size"


@dataclass(frozen=True)
class Volumes:
    """A workload's volume claims, and the StatefulSet that creates them, or None if there is none."""

    claims: list[Object]
    stateful_set: Object | None

    @property
    def wanted_size(self) -> str:
        """The size that a new claim would get, or "0" if the workload is not deployed."""
        if self.stateful_set is not None:
            return _request(self.stateful_set["spec"]["volumeClaimTemplates"][0])
        annotations = self.claims[0]["metadata"].get("annotations", {}) if self.claims else {}
        return str(annotations.get(SIZE_ANNOTATION, "0"))

    @property
    def bound(self) -> list[Object]:
        """The claims that have a volume."""
        return [claim for claim in self.claims if claim.get("status", {}).get("phase") == "Bound"]

    @property
    def growing(self) -> list[Object]:
        """The claims that request more than their volumes hold so far."""
        return [claim for claim in self.claims if is_growing(claim)]

    def smaller_than(self, size: str) -> list[Object]:
        """Return the claims that neither request nor hold this size."""
        return [claim for claim in self.claims if max(requested_bytes(claim), actual_bytes(claim)) < in_bytes(size)]

    @property
    def etcd_quota(self) -> int:
        """The etcd quota that the members run with, or 0 if there is none."""
        containers = self.stateful_set["spec"]["template"]["spec"]["containers"] if self.stateful_set else []
        variables = (variable for container in containers for variable in container.get("env", []))
        return next((int(each["value"]) for each in variables if each["name"] == "QUOTA"), 0)

    def has_smaller_quota(self, size: str) -> bool:
        """Return whether the members run with a smaller etcd quota than volumes of this size allow."""
        return 0 < self.etcd_quota < sizing.quota(in_bytes(size))


def read(cluster: Cluster, namespace: str, workload: str) -> Volumes:
    """Return a workload's volumes. `namespace` is the deployment's, also for the NFS server."""
    namespace = namespace_of(workload, namespace)
    live = cluster.get(named("StatefulSet", namespace, workload))
    return Volumes(volume_claims(cluster, namespace, workload), live if is_part_of_counter(live) else None)


def requested_bytes(claim: Object) -> int:
    return in_bytes(_request(claim))


def actual_bytes(claim: Object) -> int:
    """Return what a claim's volume holds, or will hold if the claim has no volume yet."""
    return in_bytes(claim.get("status", {}).get("capacity", {}).get("storage") or _request(claim))


def is_growing(claim: Object) -> bool:
    return actual_bytes(claim) < requested_bytes(claim)


def is_expansion_failing(claim: Object) -> bool:
    """Return whether the storage driver has failed to expand a claim's volume to the size that it requests now."""
    status = claim.get("status", {})
    attempted = status.get("allocatedResources", {}).get("storage", _request(claim))
    states = [
        *status.get("allocatedResourceStatuses", {}).values(),
        *(each["type"] for each in status.get("conditions", [])),
    ]
    has_failed = any(state.endswith(("ResizeInfeasible", "ResizeFailed", "ResizeError")) for state in states)
    return has_failed and in_bytes(attempted) == requested_bytes(claim)


def namespace_of(workload: str, namespace: str) -> str:
    """Return a workload's namespace. `namespace` is the deployment's."""
    return f"{namespace}-nfs" if workload == Workload.NFS else namespace


def size_key_of(workload: str) -> str:
    """Return the config key with the size of a workload's volumes."""
    return "etcdStorage" if workload == Workload.ETCD else "snapshotStorage"


def _request(claim: Object) -> str:
    return str(claim["spec"]["resources"]["requests"]["storage"])
