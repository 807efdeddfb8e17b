"""A check for foreign objects with names that we need. The program would overwrite them, or use their volumes."""

from collections.abc import Iterator, Sequence

from ha_counter.checks.ownership import OWNER_ANNOTATION
from ha_counter.config.settings import MAX_MEMBERS
from ha_counter.kube.cluster import Cluster, Object
from ha_counter.kube.objects import is_part_of_counter, named, record_object
from ha_counter.names import MEMBER_NAMES, Workload


def describe_foreign_objects(cluster: Cluster, namespace: str, snapshot_volume: str) -> str:
    """Return an error message that lists the name conflicts in a namespace, or "" if there are none."""
    record = cluster.get(record_object(namespace))
    has_count = record is not None and _is_ours(record)
    foreign = [
        f"{kind} {its_namespace}/{name}"
        for kind, its_namespace, name in fixed_names(namespace, snapshot_volume)
        # If our record exists, the claims are ours, even if someone has changed their labels.
        if not (kind == "PersistentVolumeClaim" and has_count)
        and (live := cluster.get(named(kind, its_namespace, name))) is not None
        and not (_is_our_claim(live) if kind == "PersistentVolumeClaim" else _is_ours(live))
    ]
    if not foreign:
        return ""
    return (
        f"Other objects already have names that the counter needs, so nothing was changed: {', '.join(foreign)}. "
        "Give this stack another `namespace`."
    )


def fixed_names(namespace: str, snapshot_volume: str) -> Iterator[tuple[str, str, str]]:
    """Yield the kind, namespace and name of each of our objects whose name another application might also use."""
    backup = [] if snapshot_volume == "none" else [Workload.BACKUP]
    members = [f"etcd-{member}" for member in range(MAX_MEMBERS)]
    claimants = [*members, f"{Workload.BACKUP}-0"] if snapshot_volume == "claim" else members
    names: dict[str, Sequence[str]] = {
        "ConfigMap": ["counter-clients", "etcd-cluster", "etcd-config"],
        "Deployment": ["counter-deployment", Workload.CONTROLLER, *backup],
        "PersistentVolumeClaim": [f"data-{pod}" for pod in claimants],
        "Pod": members,
        "Role": [Workload.CONTROLLER],
        "RoleBinding": [Workload.CONTROLLER],
        "Service": ["svc-counter", "etcd", "etcd-client", *MEMBER_NAMES, Workload.CONTROLLER, *backup],
        "ServiceAccount": [Workload.CONTROLLER],
        "StatefulSet": ["etcd"],
    }
    yield from ((kind, namespace, name) for kind in names for name in names[kind])
    if snapshot_volume == "server":
        nfs_names = {"PersistentVolumeClaim": "data-nfs-0", "Service": "nfs-service", "StatefulSet": "nfs"}
        yield from ((kind, f"{namespace}-nfs", name) for kind, name in nfs_names.items())


def _is_ours(live: Object) -> bool:
    return is_part_of_counter(live) or OWNER_ANNOTATION in live["metadata"].get("annotations", {})


def _is_our_claim(claim: Object) -> bool:
    """Return whether a claim is labeled as our StatefulSets label theirs. Helm charts also add an `instance` label."""
    labels = claim["metadata"].get("labels", {})
    workload = claim["metadata"]["name"].removeprefix("data-").rpartition("-")[0]
    return labels.get("app.kubernetes.io/name") == workload and "app.kubernetes.io/instance" not in labels
