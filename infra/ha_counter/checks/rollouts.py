"""Rollout status: whether all pods of a workload are updated and ready, and if not, why.

Functions that query the cluster raise CommandError.
"""

import re
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta

from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster, Object, describe, is_ready
from ha_counter.kube.objects import list_pods, selector_of
from ha_counter.names import Workload

KINDS = ("Deployment", "StatefulSet")

# Reasons of events that are not warnings, but explain why a claim has no volume.
_WAITING_REASONS = ("FailedBinding", "ExternalProvisioning")

# Warnings that only say that a pod is waiting. A separate warning gives the cause.
_VAGUE_WARNING = re.compile(r"Error: \w+$|Unable to attach or mount volumes")

# The mount errors of a node that lacks an NFS client or the kernel module. Other mount errors are normal while the NFS
# server starts.
_NO_NFS_CLIENT = re.compile(r"-t nfs.*(bad option|unknown filesystem type|No such device|not supported)", re.DOTALL)
_NFS_ADVICE = "where nodes can't mount NFS, set `snapshotVolume` to `claim` or `none`"

# The mount error of a node whose packets are dropped, in the words of glibc and of musl.
_MOUNT_TIMEOUT = re.compile(r"-t nfs.*(Connection|Operation) timed out", re.DOTALL)

# mount.nfs retries for this long before it reports a timeout (`retry` in nfs(5)).
_MOUNT_RETRY_TIME = timedelta(minutes=2)

# Antrea recognizes a node's own packets before kube-proxy translates the Service's address (its
# pkg/agent/route/route_linux.go). OVN-Kubernetes admits only the node's management port (`addAllowACLFromNode`), but
# gives these packets its gateway router's address (`lb_force_snat_ip`).
BLOCKED_MOUNT_ADVICE = (
    "the NFS server is ready, so its NetworkPolicy probably blocks the mount. Some network plugins, such as Antrea and "
    "OVN-Kubernetes, don't let a node reach its own pods through a Service. Set `snapshotVolume` to `claim`, or set "
    "`nodeNetworks`. See docs/operations.md#clusters"
)

# The scheduler's reasons for the two pods that must share a node (`resources/colocation.py`), and the remedies.
_COLOCATION_ADVICE = {
    Workload.BACKUP: (
        re.compile("Insufficient|Too many pods"),
        "this pod needs room on the NFS server's node. Move other pods away from that node, lower `backupCpuRequest` "
        "or `backupMemoryRequest`, or set `nodeNetworks`, which lets it run on any node. See "
        "docs/placement.md#the-backup-service-and-the-nfs-server",
    ),
    Workload.NFS: (
        re.compile("didn't match pod affinity"),
        "this pod waits for the backup pod's node. To move both, delete the backup pod, and then this one",
    ),
}


def problems(cluster: Cluster, namespace: str, selector: str) -> Iterator[str]:
    """Yield a message for each workload that is not rolled out, if a reason is known."""
    for live in unfinished(cluster, namespace, selector):
        if text := "; ".join(reasons(cluster, live)):
            yield f"{describe(live)}: {describe_progress(live)}: {text}"


def unfinished(cluster: Cluster, namespace: str, selector: str) -> list[Object]:
    """Return the workloads that are not rolled out."""
    workloads = [live for kind in KINDS for live in cluster.list("apps/v1", kind, namespace, selector)]
    return [live for live in workloads if not is_rolled_out(live)]


def is_rolled_out(live: Object) -> bool:
    """Return whether all pods of a workload have its newest revision and are ready."""
    status, wanted = _status(live), live["spec"]["replicas"]
    return all(status.get(name, 0) == wanted for name in ("replicas", "updatedReplicas", "readyReplicas"))


def describe_progress(live: Object) -> str:
    return f"{ready_pods(live)} of {live['spec']['replicas']} pods ready"


def ready_pods(live: Object) -> int:
    """Return how many pods of the newest revision are ready.

    The status doesn't count ready pods by revision, so this assumes that all older pods are ready. They usually are.
    """
    status = _status(live)
    older = status.get("replicas", 0) - status.get("updatedReplicas", 0)
    return max(0, status.get("readyReplicas", 0) - older)


def _status(live: Object) -> dict[str, int]:
    """Return the status, or {} if it still describes an older generation of the object."""
    status: dict[str, int] = live.get("status", {})
    return status if status.get("observedGeneration", 0) >= live["metadata"]["generation"] else {}


def reasons(cluster: Cluster, live: Object) -> Iterator[str]:
    """Yield the reasons why pods are not ready.

    The sources are the unready pods' last container failures, and the events of these pods, of their unbound claims,
    and of the workload and its ReplicaSets.
    """
    namespace, selector = live["metadata"]["namespace"], _selector(live)
    creators = [live, *cluster.list("apps/v1", "ReplicaSet", namespace, selector)]
    pods = _unready(cluster, live)
    claimed = {
        volume["persistentVolumeClaim"]["claimName"]
        for pod in pods
        for volume in pod["spec"].get("volumes", [])
        if "persistentVolumeClaim" in volume
    }
    claims = [
        claim
        for claim in cluster.list("v1", "PersistentVolumeClaim", namespace)
        if claim["metadata"]["name"] in claimed and claim["status"].get("phase") != "Bound"
    ]
    events = [event for event in _events(cluster, live) if _relevance(event)]
    last = {_subject_uid(event): event for event in sorted(events, key=_relevance)}
    for item in [*creators, *pods, *claims]:
        if (event := last.get(item["metadata"]["uid"])) and not _is_resolved(event, item):
            message = event["message"]
            if "exceeded quota" in message and _has_stopping_pod(cluster, live):
                continue  # that pod is about to free its share of the quota
            advice = _advice(cluster, event, item)
            yield f"{item['metadata']['name']}: {' '.join(message.split())}{f' ({advice})' if advice else ''}"
    for pod in pods:
        yield from _last_failures(pod)
    for name in [pod["metadata"]["name"] for pod in pods if _is_stuck_on_old_revision(live, pod)]:
        yield f"{name}: Kubernetes does not update it; run `kubectl delete pod {name} --namespace {namespace}`"


def _advice(cluster: Cluster, event: Object, subject: Object) -> str:
    """Return the remedy for the problem that an event reports, or "" if none is known."""
    message = event["message"]
    if _NO_NFS_CLIENT.search(message):
        return _NFS_ADVICE
    if "podAffinity" in subject["spec"].get("affinity", {}):  # our pods have one only without `nodeNetworks`
        if _MOUNT_TIMEOUT.search(message) and _was_nfs_server_ready(cluster, event, subject):
            return BLOCKED_MOUNT_ADVICE
        for workload, (reason, advice) in _COLOCATION_ADVICE.items():
            if workload.selector.items() <= subject["metadata"]["labels"].items() and reason.search(message):
                return advice
    return ""


def _was_nfs_server_ready(cluster: Cluster, timeout: Object, pod: Object) -> bool:
    """Return whether the NFS server is known to have been ready on a pod's node throughout a mount that timed out."""
    mount_start = datetime.fromisoformat(timeout["lastTimestamp"]) - _MOUNT_RETRY_TIME
    with suppress(CommandError):  # the user may lack permission to list pods in the server's namespace
        return any(
            datetime.fromisoformat(condition["lastTransitionTime"]) <= mount_start
            for server in list_pods(cluster, f"{pod['metadata']['namespace']}-nfs", selector_of(Workload.NFS))
            if is_ready(server) and server["spec"]["nodeName"] == pod["spec"]["nodeName"]
            for condition in server["status"]["conditions"]
            if condition["type"] == "Ready"
        )
    return False


def _has_stopping_pod(cluster: Cluster, live: Object) -> bool:
    """Return whether one of a workload's pods is terminating, and is still within its grace period."""
    pods = list_pods(cluster, live["metadata"]["namespace"], _selector(live))
    return any("deletionTimestamp" in pod["metadata"] and remaining_grace(pod) > 0 for pod in pods)


def remaining_grace(pod: Object) -> float:
    """Return the seconds until a terminating pod is killed.

    The result is capped at the grace period, because this machine's clock may be behind the cluster's.
    """
    metadata = pod["metadata"]
    remaining = datetime.fromisoformat(metadata["deletionTimestamp"]) - datetime.now(UTC)
    return min(remaining.total_seconds(), float(metadata["deletionGracePeriodSeconds"]))


def _is_resolved(event: Object, subject: Object) -> bool:
    """Return whether the problem that an event reports has been resolved. Kubernetes keeps events for an hour."""
    spec, status = subject["spec"], subject.get("status", {})
    are_running = ["running" in container["state"] for container in status.get("containerStatuses", [])]
    match event["reason"]:
        case "FailedCreate":
            return bool(status.get("replicas", 0) >= spec.get("replicas", 1))
        case "FailedScheduling":
            return "nodeName" in spec
        case "FailedAttachVolume" | "FailedMount" | "FailedCreatePodSandBox":
            return any(are_running)
        case "Failed":  # an injected sidecar may run while our image can't be pulled
            return bool(are_running) and all(are_running)
    return False


def _last_failures(pod: Object) -> Iterator[str]:
    """Yield the most recent failure of each of a pod's containers, with the last line of its log."""
    containers = pod.get("status", {}).get("containerStatuses", [])
    for container in containers:
        end = container["state"].get("terminated") or container.get("lastState", {}).get("terminated")
        if end and end["exitCode"]:
            last_line = end.get("message", "").strip().rpartition("\n")[2]
            name = pod["metadata"]["name"] + (f" (container {container['name']})" if containers[1:] else "")
            failure = f"{name} exited with {end.get('reason', 'Error')} ({end['exitCode']})"
            yield f"{failure}: {last_line}" if last_line else failure


def _is_stuck_on_old_revision(live: Object, pod: Object) -> bool:
    """Whether an unready pod is outdated, is its StatefulSet's only pod, and is not being replaced.

    Kubernetes 1.35.0 to 1.35.3 never replace such a pod (https://github.com/kubernetes/kubernetes/issues/137409). Other
    versions delete it at once.
    """
    newest = live.get("status", {}).get("updateRevision")
    metadata = pod["metadata"]
    is_old = newest is not None and metadata["labels"].get("controller-revision-hash") != newest
    return is_old and live["spec"]["replicas"] == 1 and "deletionTimestamp" not in metadata


def _relevance(event: Object) -> int:
    """Return how well an event explains why a pod is not ready, from 0 (not at all) to 2."""
    if event["type"] != "Warning":
        return int(event["reason"] in _WAITING_REASONS)
    return 1 if _VAGUE_WARNING.match(event["message"]) else 2


def is_pulling(cluster: Cluster, live: Object) -> bool:
    """Whether a pod is making its first attempt to pull an image, which can take long on a slow connection.

    Retries don't count, because they mean that a pull has failed.
    """
    last = {_subject_uid(event): (event["reason"], event.get("count")) for event in _events(cluster, live)}
    return any(last.get(pod["metadata"]["uid"]) == ("Pulling", 1) for pod in _unready(cluster, live))


def _unready(cluster: Cluster, live: Object) -> list[Object]:
    return [pod for pod in list_pods(cluster, live["metadata"]["namespace"], _selector(live)) if not is_ready(pod)]


def _selector(live: Object) -> str:
    return ",".join(f"{key}={value}" for key, value in live["spec"]["selector"]["matchLabels"].items())


def _events(cluster: Cluster, live: Object) -> list[Object]:
    """Return all events in the workload's namespace, the newest last."""
    listed = cluster.list("v1", "Event", live["metadata"]["namespace"])
    # The API server leaves out empty fields.
    events = [{"type": "", "reason": "", "message": "", **event} for event in listed]
    return sorted(events, key=lambda event: event.get("lastTimestamp") or event.get("eventTime") or "")


def _subject_uid(event: Object) -> str:
    """Return the UID of the object that an event is about. The name is ambiguous, because pod names are reused."""
    return str(event["involvedObject"].get("uid"))
