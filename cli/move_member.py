"""`move-member`: move a healthy member to the zone and node that the scheduler prefers, without downtime.

The member's volume can't be moved, so it is deleted. The member then rejoins like any member that has lost its volume.
"""

from cli.deployed import cluster_record
from cli.deployment import Deployment
from cli.placement import print_warning
from controller.decision import Rule
from ha_counter.checks import placement, rollouts
from ha_counter.config.node_filter import HOSTNAME, ZONE, Node
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import is_ready
from ha_counter.kube.objects import named, stateful_set
from tools.confirmation import confirm
from tools.steps import Steps
from tools.waiting import wait_for


def move(deployment: Deployment, member: int, yes: bool) -> None:
    """Move the member, and wait until all members vote again.

    Raises CommandError if the move is not safe now, if a step times out, or if the new placement is no better.
    """
    kube, namespace = deployment.kube, deployment.namespace
    cluster_record.require_member(kube, namespace, member)
    _require_safe_move(deployment, member)
    current = placement.read(kube, namespace)
    old_node = current.member_nodes[member]
    may_stay = old_node["metadata"]["name"] in current.best_nodes_for(member)
    confirm(
        f"This moves etcd-{member} in {deployment.location}: the member stops, its volume is deleted, and it copies "
        "the data from the other members. Counting continues, but depends on the other members until then."
        + (" No node is better than its current node, so it may be scheduled there again." if may_stay else ""),
        yes,
    )
    _require_safe_move(deployment, member)  # the user may have taken minutes to answer
    _delete_and_wait_for_node(deployment, member)
    cluster_record.wait_until_healthy(
        deployment, condition=lambda: is_ready(kube.get(named("Pod", namespace, f"etcd-{member}")) or {})
    )
    _check_new_placement(deployment, member, old_node)


def _require_safe_move(deployment: Deployment, member: int) -> None:
    """Raise CommandError unless the other members keep a quorum, and the scheduler has a suitable node for this one."""
    if reason := _blocking_reason(deployment, member):
        raise CommandError(f"etcd-{member} was not moved: {reason}")


def _blocking_reason(deployment: Deployment, member: int) -> str:
    kube, namespace = deployment.kube, deployment.namespace
    current = placement.read(kube, namespace)
    if current.size < 3:
        return "there are no other members to keep the count during the move. Set etcdMembers to 3 first"
    if not current.prefers_other_zones:
        return "the deployed release does not spread members over zones. Run `pulumi up` first"
    status = cluster_record.controller_status(deployment)
    if status["row"] != Rule.ALL_WELL:
        return f"all members must be healthy, but the controller says: {status['says']}"
    # Check the pods too, because the controller also reports that all is well during an update or while a member stops.
    members = kube.get(stateful_set(namespace))
    if not (members and rollouts.is_rolled_out(members)) or len(current.member_nodes) < current.size:
        return "all members must be ready, but one is starting, stopping or waiting for an update. Try again later"
    best_nodes, node = current.best_nodes_for(member), current.member_nodes[member]["metadata"]["name"]
    if best_nodes == [node]:
        cordon = deployment.kubectl_command("cordon", node)
        return (
            f"its node {node} is the best place, so it would be scheduled there again. To move it anyway, first run "
            f"`{cordon}`"
        )
    if not best_nodes:
        return "no node would accept it. Uncordon or add a node where the setting `spread` allows another member"
    return ""


def _delete_and_wait_for_node(deployment: Deployment, member: int) -> None:
    """Delete the member's volume claim and pod, and wait until the replacement pod is scheduled."""
    kube, namespace = deployment.kube, deployment.namespace
    pod = named("Pod", namespace, f"etcd-{member}")
    old_uid = (kube.get(pod) or pod)["metadata"].get("uid")
    # Delete the claim first, or the replacement pod would reuse it. Kubernetes keeps the claim until the old pod has
    # stopped, and the old pod stops only when the controller agrees.
    kube.delete(named("PersistentVolumeClaim", namespace, f"data-etcd-{member}"))
    kube.delete(pod)

    def is_new_pod_scheduled() -> bool:
        live = kube.get(pod)
        return live is not None and live["metadata"]["uid"] != old_uid and "nodeName" in live["spec"]

    title = f"etcd-{member} stops, and gets a new volume"
    with Steps([title]).shown() as steps, steps.step(title):
        wait_for(f"{title}. For the cause, run `{deployment.command('status')}`", is_new_pod_scheduled)


def _check_new_placement(deployment: Deployment, member: int, old_node: Node) -> None:
    """Print the member's new node and zone. Raises CommandError if the placement is no better than before."""
    current = placement.read(deployment.kube, deployment.namespace)
    node, crowding = current.member_nodes[member], current.avoidable_crowding()
    is_crowded = crowding is not None and member in crowding.members
    if is_crowded or node["metadata"]["name"] == old_node["metadata"]["name"]:
        cordon = deployment.kubectl_command("cordon", node["metadata"]["name"])
        raise CommandError(
            f"etcd-{member} is healthy, but was scheduled on {_describe(node)}, "
            f"{'which still holds the quorum' if is_crowded else 'where it was before'}. The scheduler found no better "
            "node with free capacity, or the StorageClass determined the node (`volumeBindingMode` should be "
            f"WaitForFirstConsumer). To keep the member off this node, run `{cordon}` first"
        )
    print(f"etcd-{member} has moved from {_describe(old_node)} to {_describe(node)}")
    print_warning(deployment)


def _describe(node: Node) -> str:
    return " in ".join(filter(None, (placement.domain_of(node, label) for label in (HOSTNAME, ZONE))))
