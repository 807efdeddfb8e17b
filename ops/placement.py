"""The placement of a deployment's members: their zones and nodes, and whether one of these has the quorum."""

import sys
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

from controller.decision import pod_names
from ha_counter.nodes import HOSTNAME, ZONE, Node, NodeFilter, labels_of
from ops.deployed import retained
from ops.target import Target
from tools.errors import CommandError
from tools.kube.kube import Kube
from tools.kube.pod_http import pods_of

# The largest number of members in one failure domain, by the label of the domains.
Limits = Mapping[str, int]


@dataclass(frozen=True)
class Crowding:
    """A failure domain with too many members. `domain` is its name in a sentence."""

    domain: str
    members: Sequence[int]


@dataclass(frozen=True)
class Placement:
    """The nodes of the members, and the choice that the scheduler has for a new one.

    Attributes:
        size: The number of members, with those that have no node.
        member_nodes: The nodes of the members that have one.
        available_nodes: The nodes that accept a member's pod now.
        limits: The limits that the scheduler enforces.
        prefers_other_zones: Whether the scheduler spreads the members over zones. With earlier releases, it does not.
    """

    size: int
    member_nodes: Mapping[int, Node]
    available_nodes: Sequence[Node]
    limits: Limits
    prefers_other_zones: bool

    def avoidable_crowding(self) -> Crowding | None:
        """Return a zone or a node that has the quorum, or None if none has, or the cluster allows nothing better."""
        minority = self.size // 2
        for label in (ZONE, HOSTNAME):
            crowding = find_crowding(self.member_nodes, label, minority)
            if crowding and members_fit(self.size, self.available_nodes, {label: minority, **self.limits}):
                return crowding
        return None

    def has_node_for(self, member: int) -> bool:
        """Return whether a node would accept this member if it began again without a volume."""
        others = [node for number, node in self.member_nodes.items() if number != member]
        return any(_has_room(node, others, self.limits) for node in self.available_nodes)


def read(kube: Kube, namespace: str) -> Placement:
    """Return the placement. Raises CommandError if nothing is deployed, or if the user may not list nodes."""
    stateful_set = kube.get(retained.stateful_set(namespace))
    if stateful_set is None:
        raise CommandError(f"no counter is deployed in namespace {namespace}: run `make up` to deploy one")
    # The live template counts, because the config may have changed since the last `make up`.
    pod_spec = stateful_set["spec"]["template"]["spec"]
    nodes = {node["metadata"]["name"]: node for node in kube.list("v1", "Node")}
    node_filter = NodeFilter(pod_spec.get("nodeSelector", {}), pod_spec.get("tolerations", []))
    return Placement(
        size=stateful_set["spec"]["replicas"],
        member_nodes={
            int(pod["metadata"]["name"].removeprefix("etcd-")): nodes[pod["spec"]["nodeName"]]
            for pod in pods_of(kube, namespace, "etcd")
            if pod["spec"].get("nodeName") in nodes
        },
        available_nodes=node_filter.available([*nodes.values()]),
        limits={
            constraint["topologyKey"]: constraint["maxSkew"]
            for constraint in pod_spec.get("topologySpreadConstraints", [])
            if constraint["whenUnsatisfiable"] == "DoNotSchedule"
        },
        prefers_other_zones="affinity" in pod_spec,
    )


def problems(target: Target) -> list[str]:
    """Return a sentence if one zone or node has the quorum, and the cluster allows a better placement."""
    with suppress(CommandError):  # nothing is deployed, or the user may not list nodes
        placement = read(target.kube, target.namespace)
        if crowding := placement.avoidable_crowding():
            return [
                f"The loss of {crowding.domain} would stop counting, because it has {len(crowding.members)} of "
                f"{placement.size} members ({pod_names(crowding.members)}). To move one while clients count, run "
                f"`{move_command(target, crowding)}`"
            ]
    return []


def print_warning(target: Target) -> None:
    """Warn if one zone or node has the quorum, and the cluster allows a better placement."""
    for problem in problems(target):
        print(f"warning: {problem}", file=sys.stderr)


def move_command(target: Target, crowding: Crowding) -> str:
    """Return the command that moves one member out of a crowded domain."""
    return target.make_command("move-member", f"N={max(crowding.members)}")


def find_crowding(member_nodes: Mapping[int, Node], label: str, limit: int) -> Crowding | None:
    """Return a domain of this label with more than `limit` members, or None if there is none."""
    members_by_domain = defaultdict(list)
    for member, node in member_nodes.items():
        if domain := domain_of(node, label):
            members_by_domain[domain].append(member)
    return next((Crowding(*each) for each in members_by_domain.items() if len(each[1]) > limit), None)


def members_fit(members: int, nodes: Sequence[Node], limits: Limits) -> bool:
    """Return whether so many members fit on these nodes."""
    taken: list[Node] = []
    for node in nodes:
        while len(taken) < members and _has_room(node, taken, limits):
            taken.append(node)
    return len(taken) == members


def domain_of(node: Node, label: str) -> str:
    """Return the node's failure domain, like "zone b" or "node worker-2". It is empty if the node has no zone."""
    if label == HOSTNAME:
        return f"node {node['metadata']['name']}"
    zone = labels_of(node).get(label)
    return f"zone {zone}" if zone else ""


def _has_room(node: Node, taken: Sequence[Node], limits: Limits) -> bool:
    """Return whether the limits allow another member on a node. `taken` has the node of each other member."""
    return all(
        (domain := domain_of(node, label)) and sum(domain_of(other, label) == domain for other in taken) < limit
        for label, limit in limits.items()
    )
