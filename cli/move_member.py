"""`move-member`: move a healthy member to the zone and node that the scheduler prefers, without downtime."""

from cli import healthy_member
from cli.deployed import cluster_record
from cli.deployment import Deployment
from cli.placement import print_warning
from ha_counter.checks import placement
from ha_counter.config.node_filter import HOSTNAME, ZONE, Node
from ha_counter.errors import CommandError
from tools.confirmation import confirm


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
        f"This moves etcd-{member} in {deployment.location}: {healthy_member.EFFECT}"
        + (" No node is better than its current node, so it may be scheduled there again." if may_stay else ""),
        yes,
    )
    _require_safe_move(deployment, member)  # the user may have taken minutes to answer
    healthy_member.replace_volume(deployment, member)
    _check_new_placement(deployment, member, old_node)


def _require_safe_move(deployment: Deployment, member: int) -> None:
    """Raise CommandError unless the other members keep a quorum, and the scheduler has a suitable node for this one."""
    if reason := _blocking_reason(deployment, member):
        raise CommandError(f"etcd-{member} was not moved: {reason}")


def _blocking_reason(deployment: Deployment, member: int) -> str:
    current = placement.read(deployment.kube, deployment.namespace)
    if reason := healthy_member.blocking_reason(deployment, member):
        return reason
    if not healthy_member.may_delete(deployment):
        return "you need the permission `delete` on pods and PersistentVolumeClaims"
    if len(current.member_nodes) < current.size:
        return "all members must be ready, but the node of one is gone"
    node = current.member_nodes[member]["metadata"]["name"]
    if current.best_nodes_for(member) == [node]:
        cordon = deployment.kubectl_command("cordon", node)
        return (
            f"its node {node} is the best place, so it would be scheduled there again. To move it anyway, first run "
            f"`{cordon}`"
        )
    return ""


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
