"""Gives a healthy member a new volume without downtime, for `move-member` and `replace-member`.

The member's volume is deleted, and the member then rejoins like any member that has lost its volume.
"""

from contextlib import suppress

from cli.deployed import cluster_record
from cli.deployment import Deployment
from controller.decision import Rule
from ha_counter.checks import placement, quotas, rollouts, volumes
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Object, is_ready
from ha_counter.kube.objects import list_pods, named, selector_of, stateful_set
from ha_counter.names import Workload
from tools.steps import Steps
from tools.waiting import wait_for

# What happens, for a confirmation prompt.
EFFECT = (
    "the member stops, its volume is deleted, and it copies the data from the other members. Counting continues, but "
    "depends on the other members until then."
)


def blocking_reason(deployment: Deployment, member: int) -> str:
    """Return why the other members might lose the quorum, or this member might not come back, or else ""."""
    kube, namespace = deployment.kube, deployment.namespace
    if cluster_record.member_count(kube, namespace) < 3:
        return "there are no other members to keep the count meanwhile. Set etcdMembers to 3 first"
    status = cluster_record.controller_status(deployment)
    if not _reports_healthy_members(status):
        return f"all members must be healthy, but the controller says: {status['says']}"
    # Check the pods too, because the controller also reports that all is well during an update or while a member stops.
    members, pods = kube.get(stateful_set(namespace)), list_pods(kube, namespace, selector_of(Workload.ETCD))
    if not (members and rollouts.is_rolled_out(members)) or any("deletionTimestamp" in pod["metadata"] for pod in pods):
        return (
            "all members must be ready, but one is starting, stopping or waiting for an update. If that lasts, "
            f"`{deployment.command('status')}` says why"
        )
    if claim := kube.get(claim_of(deployment, member)):
        growth = quotas.storage_to_grow([claim], volumes.Volumes([claim], members).wanted_size)
        if problem := next(quotas.problems(kube, namespace, growth), ""):
            return f"its new volume would be refused: {problem}. Raise the quota, or lower etcdStorage"
    with suppress(CommandError):  # the user may lack permission to list nodes
        if not placement.read(kube, namespace).best_nodes_for(member):
            return "no node would accept it. Uncordon or add a node where the setting `spread` allows another member"
    return ""


def may_delete(deployment: Deployment) -> bool:
    """Return whether the user has the permissions that `replace_volume` needs."""
    return all(
        deployment.kube.can_i(verb="delete", resource=resource, namespace=deployment.namespace)
        for resource in ("persistentvolumeclaims", "pods")
    )


def replace_volume(deployment: Deployment, member: int) -> None:
    """Delete the member's volume claim and pod, and wait until all members are healthy. Raises CommandError."""
    kube, pod = deployment.kube, pod_of(deployment, member)
    old_uid = (kube.get(pod) or pod)["metadata"].get("uid")
    # Delete the claim first, or the replacement pod would reuse it. Kubernetes keeps the claim until the old pod has
    # stopped, and the old pod stops only when the controller agrees.
    kube.delete(claim_of(deployment, member))
    kube.delete(pod)

    def is_new_pod_scheduled() -> bool:
        live = kube.get(pod)
        return live is not None and live["metadata"]["uid"] != old_uid and "nodeName" in live["spec"]

    title = f"etcd-{member} stops, and gets a new volume"
    with Steps([title]).shown() as steps, steps.step(title):
        wait_for(f"{title}. For the cause, run `{deployment.command('status')}`", is_new_pod_scheduled)
    cluster_record.wait_until_healthy(
        deployment, condition=lambda: is_ready(kube.get(pod) or {}) and are_all_healthy(deployment)
    )


def are_all_healthy(deployment: Deployment) -> bool:
    """Return whether the controller has no member left to repair, so that the next member can follow at once."""
    with suppress(CommandError):
        return _reports_healthy_members(cluster_record.controller_status(deployment))
    return False


def _reports_healthy_members(status: Object) -> bool:
    """Return whether all is well, except perhaps for a full database, whose remedy is larger volumes."""
    return bool(status["row"] == Rule.ALL_WELL or status.get("lacks_only_space"))


def pod_of(deployment: Deployment, member: int) -> Object:
    return named("Pod", deployment.namespace, f"etcd-{member}")


def claim_of(deployment: Deployment, member: int) -> Object:
    return named("PersistentVolumeClaim", deployment.namespace, f"data-etcd-{member}")
