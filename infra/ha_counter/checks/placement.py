"""The members' placement: their zones and nodes, and whether a single zone or node holds a quorum."""

import operator
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from ha_counter.config.node_filter import HOSTNAME, ZONE, Node, NodeFilter, labels_of
from ha_counter.kube.cluster import Cluster
from ha_counter.kube.kubeconfig import command_flags
from ha_counter.kube.objects import list_pods, selector_of, stateful_set

# The maximum number of members per failure domain, keyed by topology label.
Limits = Mapping[str, int]


@dataclass(frozen=True)
class Crowding:
    """A failure domain with too many members. `domain` is its name for messages, such as "zone b"."""

    domain: str
    members: Sequence[int]

    @property
    def pod_names(self) -> str:
        return ", ".join(f"etcd-{member}" for member in sorted(self.members))


@dataclass(frozen=True)
class Placement:
    """The nodes that the members run on, and the scheduler's options for placing another member.

    Attributes:
        size: The number of members, including unscheduled ones.
        member_nodes: The node of each scheduled member.
        available_nodes: The nodes that accept a member's pod now.
        limits: The limits that the scheduler enforces.
    """

    size: int
    member_nodes: Mapping[int, Node]
    available_nodes: Sequence[Node]
    limits: Limits

    def avoidable_crowding(self) -> Crowding | None:
        """Return a zone or node that holds a quorum, or None if there is none or no better placement is possible."""
        minority = self.size // 2
        for label in (ZONE, HOSTNAME):
            crowding = find_crowding(self.member_nodes, label, minority)
            if crowding and members_fit(self.size, self.available_nodes, {label: minority, **self.limits}):
                return crowding
        return None

    def best_nodes_for(self, member: int) -> list[str]:
        """Return the nodes that the scheduler would choose from if this member were recreated without a volume.

        The scheduler prefers zones and nodes with few members (`spread.py`). So a node is left out if another node has
        fewer members by one of these two measures, and no more by the other.
        """
        others = [node for number, node in self.member_nodes.items() if number != member]
        neighbors = {
            node["metadata"]["name"]: [_members_in_domain(node, others, label) for label in (ZONE, HOSTNAME)]
            for node in self.available_nodes
            if _allows_another_member(node, others, self.limits)
        }
        return [
            name
            for name, own in neighbors.items()
            if not any(other != own and all(map(operator.le, other, own, strict=True)) for other in neighbors.values())
        ]


def read(cluster: Cluster, namespace: str) -> Placement:
    """Return the placement, which is empty if nothing is deployed.

    Raises CommandError, for example if the user lacks permission to list nodes.
    """
    members = cluster.get(stateful_set(namespace))
    if members is None:
        return Placement(0, {}, [], {})
    # Use the live pod template, because the config may have changed since the last deployment.
    pod_spec = members["spec"]["template"]["spec"]
    nodes = {node["metadata"]["name"]: node for node in cluster.list("v1", "Node")}
    node_filter = NodeFilter(pod_spec.get("nodeSelector", {}), pod_spec.get("tolerations", []))
    return Placement(
        size=members["spec"]["replicas"],
        member_nodes={
            int(pod["metadata"]["name"].removeprefix("etcd-")): nodes[pod["spec"]["nodeName"]]
            for pod in list_pods(cluster, namespace, selector_of("etcd"))
            if pod["spec"].get("nodeName") in nodes and "deletionTimestamp" not in pod["metadata"]
        },
        available_nodes=node_filter.available([*nodes.values()]),
        limits={
            constraint["topologyKey"]: constraint["maxSkew"]
            for constraint in pod_spec.get("topologySpreadConstraints", [])
            if constraint["whenUnsatisfiable"] == "DoNotSchedule"
        },
    )


def problems(cluster: Cluster, namespace: str, command_to_move: Callable[[int], str]) -> list[str]:
    """Return a warning if a single zone or node holds a quorum, although the cluster allows a better placement."""
    placement = read(cluster, namespace)
    if crowding := placement.avoidable_crowding():
        return [
            f"The loss of {crowding.domain} would stop counting, because it has {len(crowding.members)} of "
            f"{placement.size} members ({crowding.pod_names}). To move one while clients count, run "
            f"`{command_to_move(max(crowding.members))}`"
        ]
    return []


def move_command(context: str, namespace: str, member: int) -> str:
    """Return the command that moves a member, for use in messages."""
    return f"ha-counter move-member {member} {command_flags(context, namespace)}"


def find_crowding(member_nodes: Mapping[int, Node], label: str, limit: int) -> Crowding | None:
    """Return a failure domain with more than `limit` members, or None. `label` selects zones or nodes."""
    members_by_domain = defaultdict(list)
    for member, node in member_nodes.items():
        if domain := domain_of(node, label):
            members_by_domain[domain].append(member)
    return next((Crowding(*each) for each in members_by_domain.items() if len(each[1]) > limit), None)


def members_fit(members: int, nodes: Sequence[Node], limits: Limits) -> bool:
    """Return whether this many members fit on these nodes within the limits."""
    taken: list[Node] = []
    for node in nodes:
        while len(taken) < members and _allows_another_member(node, taken, limits):
            taken.append(node)
    return len(taken) == members


def domain_of(node: Node, label: str) -> str:
    """Return the node's failure domain, like "zone b" or "node worker-2", or "" if the node lacks the zone label."""
    if label == HOSTNAME:
        return f"node {node['metadata']['name']}"
    zone = labels_of(node).get(label)
    return f"zone {zone}" if zone else ""


def _allows_another_member(node: Node, taken: Sequence[Node], limits: Limits) -> bool:
    """Return whether the limits allow another member on a node. `taken` has the node of each other member."""
    return all(
        domain_of(node, label) and _members_in_domain(node, taken, label) < limit for label, limit in limits.items()
    )


def _members_in_domain(node: Node, taken: Sequence[Node], label: str) -> int:
    """Return how many members are in the node's failure domain."""
    domain = domain_of(node, label)
    return sum(domain_of(other, label) == domain for other in taken) if domain else 0
