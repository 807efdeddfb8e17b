"""Compares the configured sizes with the live volumes, and checks all changes before the first one is made."""

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

import pulumi

from ha_counter.checks import quotas, volumes
from ha_counter.checks.volumes import Volumes, actual_bytes, requested_bytes
from ha_counter.config import sizing
from ha_counter.config.quantities import format_bytes, in_bytes
from ha_counter.config.settings import Settings
from ha_counter.kube.cluster import Cluster, Object, RefusedError
from ha_counter.kube.objects import named
from ha_counter.kube.resizing import resize
from ha_counter.names import Workload


@dataclass(frozen=True)
class Resize:
    """A live claim or StatefulSet, and the size that it has to get."""

    item: Object
    size: str

    @property
    def is_claim(self) -> bool:
        return bool(self.item["kind"] == "PersistentVolumeClaim")


def configured_sizes(settings: Settings) -> Mapping[str, str]:
    """Return the size of each workload's volumes."""
    workload = sizing.snapshot_workload(settings)
    return {Workload.ETCD: settings["etcd_storage"], **({workload: settings["snapshot_storage"]} if workload else {})}


def make(cluster: Cluster, settings: Settings) -> list[Resize]:
    """Return the changes to make, in their order. They leave out the claims whose StorageClass can't expand volumes.

    Raises pulumi.RunError with all reasons why the volumes can't get their sizes, and CommandError.
    """
    namespace, sizes = settings["namespace"], configured_sizes(settings)
    live = {workload: volumes.read(cluster, namespace, workload) for workload in sizes}
    problems = [problem for each, size in sizes.items() for problem in _shrink_problems(live[each], each, size)]
    _require_none([*problems, *_quota_problems(cluster, namespace, live, sizes)])
    plan = []
    for change in (change for workload, size in sizes.items() for change in _differences(live[workload], size)):
        try:
            resize(cluster, change.item, change.size, dry_run=True)
            plan.append(change)
        except RefusedError as error:
            # Try instead of reading the StorageClass, which an account with one namespace lacks permission for.
            if "must support resize" not in str(error):
                problems.append(f"{error}. Have this change allowed, or set the previous size again")
    _require_none(problems)
    return plan


def _require_none(problems: list[str]) -> None:
    if problems:
        heading = "The volumes can't get their configured sizes, so nothing was changed:"
        raise pulumi.RunError("\n  ".join([heading, *problems]))


def _differences(live: Volumes, size: str) -> Iterator[Resize]:
    """Yield the changes that bring a workload's claims, and its StatefulSet's claim template, to this size.

    The StatefulSet is last, so that it creates no claims of a size that the cluster has just refused.
    """
    for claim in live.bound:
        if actual_bytes(claim) < in_bytes(size) and requested_bytes(claim) != in_bytes(size):
            yield Resize(claim, size)
    if live.stateful_set is not None and in_bytes(live.wanted_size) != in_bytes(size):
        yield Resize(live.stateful_set, size)


def _shrink_problems(live: Volumes, workload: str, size: str) -> Iterator[str]:
    """Yield a problem if the size was lowered too far. A mistyped size can be corrected until the volumes have it."""
    if not live.bound or in_bytes(size) >= in_bytes(live.wanted_size):
        return
    subject = f"{volumes.size_key_of(workload)} is {size!r}"
    # Some drivers provide more than a claim requests. That surplus counts only once etcd's quota has grown into it.
    in_use = sizing.volume_for(live.etcd_quota)
    smallest = min(min(actual_bytes(claim), max(requested_bytes(claim), in_use)) for claim in live.bound)
    if in_bytes(size) < smallest:
        yield f"{subject}: it must be {format_bytes(smallest)!r} or more, because volumes can't shrink"
    elif in_bytes(size) <= (held := max(map(actual_bytes, live.growing), default=0)):
        yield (
            f"{subject}: it must be more than {format_bytes(held)!r}, because Kubernetes can lower a volume's "
            "expansion, but not cancel it. If the expansion fails, `ha-counter status` says how to replace the volumes"
        )


def _quota_problems(
    cluster: Cluster, namespace: str, live: Mapping[str, Volumes], sizes: Mapping[str, str]
) -> Iterator[str]:
    """Yield a problem for each quota that the finished growth would exceed, be it by expansion or by new volumes."""
    needed = {volumes.namespace_of(workload, namespace): Counter[str]() for workload in sizes}
    for workload, size in sizes.items():
        # A volume that was rounded up need not grow. But if its claim is lost, the next one requests the new size.
        is_raised = in_bytes(size) > in_bytes(live[workload].wanted_size)
        claims = live[workload].claims if is_raised else live[workload].smaller_than(size)
        needed[volumes.namespace_of(workload, namespace)] += quotas.storage_to_grow(claims, size)
    members, size = live[Workload.ETCD], sizes[Workload.ETCD]
    if members.smaller_than(size) or members.has_smaller_quota(size):
        needed[namespace] += _ephemeral_storage_to_grow(cluster, namespace, in_bytes(size))
    for each, more in needed.items():
        if more:
            for problem in quotas.problems(cluster, each, more):
                yield f"{problem}. Raise the quota, or choose a smaller size"


def _ephemeral_storage_to_grow(cluster: Cluster, namespace: str, volume_size: int) -> Counter[str]:
    """Return the additional bytes that pods need with member volumes of this size, by a quota's resource names.

    The backup service's scratch space follows the volumes, and the update of the replicas starts an extra pod.
    """
    backup = cluster.get(named("Deployment", namespace, Workload.BACKUP))
    if backup is None:
        return Counter()
    current = backup["spec"]["template"]["spec"]["containers"][0]["resources"]
    wanted = sizing.ephemeral_storage(*sizing.backup_scratch(volume_size))
    return Counter(
        {
            f"{kind}.ephemeral-storage": wanted[kind] - in_bytes(current[kind].get("ephemeral-storage", "0")) + replica
            for kind, replica in sizing.ephemeral_storage().items()
        }
    )
