"""Advice on how to finish the growth of volumes, for `up` and `ha-counter status`."""

from collections.abc import Callable, Iterator
from contextlib import suppress

from ha_counter.checks.volumes import Volumes, is_expansion_failing, namespace_of, read, requested_bytes, size_key_of
from ha_counter.config.quantities import in_bytes
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster, Object
from ha_counter.kube.objects import list_pods, named, selector_of
from ha_counter.names import Workload

# Returns the flags with which `kubectl` and `ha-counter` reach a namespace.
FlagsFor = Callable[[str], str]


def missing_stateful_sets(cluster: Cluster, namespace: str) -> Iterator[str]:
    """Yield a problem for each StatefulSet that an interrupted growth has deleted, but not yet recreated."""
    for workload in (Workload.ETCD, Workload.NFS):
        own_namespace = namespace_of(workload, namespace)
        with suppress(CommandError):  # the user may lack permissions in this namespace
            if cluster.get(named("StatefulSet", own_namespace, workload)) is None and any(
                "ownerReferences" not in pod["metadata"]
                for pod in list_pods(cluster, own_namespace, selector_of(workload))
            ):
                yield (
                    f"The StatefulSet {workload} is missing, so its pods would not be replaced. To create it again, "
                    "run `pulumi up --refresh`"
                )


def unfinished_growth(cluster: Cluster, namespace: str, flags_for: FlagsFor) -> Iterator[str]:
    """Yield the steps that are left until all volumes have their configured size, and etcd uses that size."""
    for workload in (Workload.ETCD, Workload.NFS, Workload.BACKUP):
        own_namespace = namespace_of(workload, namespace)
        with suppress(CommandError):  # the user may lack permissions in this namespace
            if workload == Workload.ETCD or list_pods(cluster, own_namespace, selector_of(workload)):
                volumes = read(cluster, namespace, workload)
                if step := _next_step(volumes, workload, flags_for(namespace), flags_for(own_namespace)):
                    yield step


def _next_step(volumes: Volumes, workload: Workload, flags: str, own_flags: str) -> str:
    """Return what to do next for a workload's volumes, or "". `own_flags` are for the workload's namespace."""
    size, key = volumes.wanted_size, size_key_of(workload)

    def steps_to_replace(claims: list[Object]) -> str:
        if workload == Workload.ETCD:
            return _steps_to_replace_members(claims, len(volumes.claims), flags)
        return _steps_to_replace_snapshots(workload, flags, own_flags)

    def describe_command(claims: list[Object]) -> str:
        return f"kubectl describe pvc {_names(claims, ' ')} {own_flags}"

    unbound = [claim for claim in volumes.claims if claim not in volumes.bound]
    if outdated := [claim for claim in unbound if 0 < in_bytes(size) < requested_bytes(claim)]:
        return f"{_names(outdated)} has no volume, and requests more than {size}. {steps_to_replace(outdated)}"
    if failing := [*filter(is_expansion_failing, volumes.growing)]:
        return (
            f"The storage driver fails to expand {_names(failing)} to {size}, and `{describe_command(failing)}` says "
            f"why. If the size is too large, lower {key} to a size above the old one, and run `pulumi up`. If the "
            f"driver expands only detached volumes, replace them. {steps_to_replace(failing)}"
        )
    if small := volumes.smaller_than(size):
        return (
            f"{_names(small)} can't grow to {size} in place. {steps_to_replace(small)}. If the StorageClass has "
            "allowVolumeExpansion by now, `pulumi up` alone is enough"
        )
    if unnoticed := [claim for claim in volumes.growing if not _has_expansion_begun(claim)]:
        return (
            f"The storage driver has not begun to expand {_names(unnoticed)} to {size}. If that does not change within "
            f"minutes, it has no resizer, and the volumes have to be replaced. {steps_to_replace(unnoticed)}"
        )
    if volumes.growing:
        return (
            f"The storage driver is still expanding {_names(volumes.growing)}. Wait until "
            f"`{describe_command(volumes.growing)}` shows the new size, and run `pulumi up`. If "
            "FileSystemResizePending stays, delete the volumes' pods, one at a time"
        )
    if volumes.has_smaller_quota(size):
        return f"The members' volumes have grown to {size}. Run `pulumi up` to raise the capacity"
    return ""


def _steps_to_replace_members(claims: list[Object], member_count: int, flags: str) -> str:
    if member_count < 3:
        return "A member copies its data from the others, so first set etcdMembers to 3, and run `pulumi up`"
    members = (claim["metadata"]["name"].rpartition("-")[2] for claim in claims)
    commands = " && ".join(f"ha-counter replace-member {member} {flags}" for member in members)
    return f"To give each member a new volume, run `{commands}`. Then run `pulumi up` to raise the capacity"


def _steps_to_replace_snapshots(workload: Workload, flags: str, own_flags: str) -> str:
    commands = (
        f"kubectl delete pvc/data-nfs-0 pod/nfs-0 {own_flags} && kubectl rollout restart deployment etcd-backup {flags}"
        if workload == Workload.NFS
        else f"kubectl delete pvc,pod --selector {selector_of(workload)} {flags} && pulumi up --refresh"
    )
    return (
        "A new volume starts without the old snapshots, but the count stays. While all members are ready, run "
        f"`{commands}`"
    )


def _has_expansion_begun(claim: Object) -> bool:
    """Return whether a claim's status shows an expansion. Kubernetes records one before it calls the storage driver."""
    status = claim["status"]
    return "allocatedResourceStatuses" in status or any(
        "Resiz" in each["type"] for each in status.get("conditions", [])
    )


def _names(claims: list[Object], separator: str = ", ") -> str:
    return separator.join(claim["metadata"]["name"] for claim in claims)
