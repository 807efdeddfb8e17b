"""The sizes of the live volumes, and what is left of a growth. Functions that query the cluster raise CommandError."""

from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass

from ha_counter.config import sizing
from ha_counter.config.quantities import in_bytes
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster, Object
from ha_counter.kube.objects import is_part_of_counter, named, selector_of, volume_claims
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
    def growing(self) -> list[Object]:
        """The claims that request more than their volumes hold so far."""
        return [claim for claim in self.claims if actual_bytes(claim) < requested_bytes(claim)]

    def smaller_than(self, size: str) -> list[Object]:
        """Return the claims that have not been asked to grow to this size, and don't have it anyway."""
        return [claim for claim in self.claims if max(requested_bytes(claim), actual_bytes(claim)) < in_bytes(size)]


def read(cluster: Cluster, namespace: str, workload: str) -> Volumes:
    """Return a workload's volumes. `namespace` is the deployment's, also for the NFS server."""
    namespace = _namespace_of(workload, namespace)
    live = cluster.get(named("StatefulSet", namespace, workload))
    return Volumes(volume_claims(cluster, namespace, workload), live if is_part_of_counter(live) else None)


def requested_bytes(claim: Object) -> int:
    return in_bytes(_request(claim))


def actual_bytes(claim: Object) -> int:
    """Return what a claim's volume holds, or will hold if the claim has no volume yet."""
    return in_bytes(claim.get("status", {}).get("capacity", {}).get("storage") or _request(claim))


def missing_stateful_sets(cluster: Cluster, namespace: str) -> Iterator[str]:
    """Yield a problem for each StatefulSet that a growth has deleted, and was interrupted before it created again."""
    for workload in (Workload.ETCD, Workload.NFS):
        own_namespace = _namespace_of(workload, namespace)
        with suppress(CommandError):  # the user may lack permissions in this namespace
            if cluster.get(named("StatefulSet", own_namespace, workload)) is None and any(
                "ownerReferences" not in pod["metadata"]
                for pod in cluster.list("v1", "Pod", own_namespace, selector_of(workload))
            ):
                yield (
                    f"The StatefulSet {workload} is missing, so its pods would not be replaced. To create it again, "
                    "run `pulumi up --refresh`"
                )


def unfinished_growth(cluster: Cluster, namespace: str, flags_for: Callable[[str], str]) -> Iterator[str]:
    """Yield the steps that are left until all volumes have their configured size, and etcd uses that size.

    `flags_for` returns the flags with which `kubectl` and `ha-counter` reach a namespace.
    """
    flags = flags_for(namespace)
    for workload in (Workload.ETCD, Workload.NFS, Workload.BACKUP):
        own_namespace = _namespace_of(workload, namespace)
        with suppress(CommandError):  # the user may lack permissions in this namespace
            volumes = read(cluster, namespace, workload)
            if workload == Workload.ETCD:
                yield from _steps_for_members(volumes, flags)
            elif cluster.list("v1", "Pod", own_namespace, selector_of(workload)):
                yield from _steps_for_snapshots(volumes, workload, flags, flags_for(own_namespace))


def _steps_for_members(volumes: Volumes, flags: str) -> Iterator[str]:
    size, then = volumes.wanted_size, "Then run `pulumi up` to raise the capacity"
    if small := volumes.smaller_than(size):
        members = [claim["metadata"]["name"].rpartition("-")[2] for claim in small]
        commands = " && ".join(f"ha-counter replace-member {member} {flags}" for member in members)
        steps = f"While all members are ready, run `{commands}`. {then}"
        if len(volumes.claims) < 3:
            steps = "A member copies its data from the others, so first set etcdMembers to 3, and run `pulumi up`"
        yield f"{_names(small)} can't grow to {size} in place. {steps}"
    elif volumes.growing:
        yield f"{_still_growing(volumes, flags)}. {then}"
    elif volumes.stateful_set is not None and 0 < _quota_of(volumes.stateful_set) < sizing.quota(in_bytes(size)):
        yield f"The members' volumes have grown to {size}. Run `pulumi up` to raise the capacity"


def _steps_for_snapshots(volumes: Volumes, workload: Workload, flags: str, own_flags: str) -> Iterator[str]:
    if small := volumes.smaller_than(volumes.wanted_size):
        commands = (
            f"kubectl delete pvc/data-nfs-0 pod/nfs-0 {own_flags} && "
            f"kubectl rollout restart deployment etcd-backup {flags}"
            if workload == Workload.NFS
            else f"kubectl delete pvc,pod --selector {selector_of(workload)} {flags} && pulumi up --refresh"
        )
        yield (
            f"{_names(small)} can't grow to {volumes.wanted_size} in place. A new volume starts without the old "
            f"snapshots, but the count stays. While all members are ready, run `{commands}`"
        )
    elif volumes.growing:
        yield _still_growing(volumes, own_flags)


def _still_growing(volumes: Volumes, flags: str) -> str:
    names = " ".join(claim["metadata"]["name"] for claim in volumes.growing)
    return (
        f"The storage driver is still expanding {_names(volumes.growing)}. Wait until `kubectl describe pvc {names} "
        f"{flags}` shows the new size. If FileSystemResizePending stays, delete the volumes' pods, one at a time"
    )


def _quota_of(stateful_set: Object) -> int:
    """Return the members' quota, or 0 if the StatefulSet sets none."""
    containers = stateful_set["spec"]["template"]["spec"]["containers"]
    variables = (variable for container in containers for variable in container.get("env", []))
    return next((int(each["value"]) for each in variables if each["name"] == "QUOTA"), 0)


def _namespace_of(workload: str, namespace: str) -> str:
    return f"{namespace}-nfs" if workload == Workload.NFS else namespace


def _request(claim: Object) -> str:
    return str(claim["spec"]["resources"]["requests"]["storage"])


def _names(claims: list[Object]) -> str:
    return ", ".join(claim["metadata"]["name"] for claim in claims)
