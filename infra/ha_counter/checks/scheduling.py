"""Checks that the scheduler will find a node for each pod. Otherwise, pods would be pending forever."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial

from ha_counter.checks import placement
from ha_counter.checks.platform import node_selector
from ha_counter.checks.preview import blocking_problems
from ha_counter.checks.volume_access import Volume, volume_of
from ha_counter.config.node_filter import HOSTNAME, ZONE, Node, NodeFilter, labels_of, member_limits, parse_filter
from ha_counter.config.settings import Settings
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster
from ha_counter.kube.objects import named


def node_filter(settings: Settings) -> NodeFilter:
    """Return the node selector and tolerations that all pods get with these settings."""
    configured = parse_filter(settings["node_selector"], settings["tolerations"])
    platform_labels = node_selector(settings["platform"]) if settings["platform"] else {}
    return NodeFilter({**platform_labels, **configured.labels}, configured.tolerations)


def check(cluster: Cluster, settings: Settings, nodes: Sequence[Node]) -> tuple[list[str], list[str]]:
    """Return the problems that prevent the deployment, and the warnings. `nodes` must be all nodes of the cluster.

    Missing nodes are only a warning if the cluster may add nodes for pending pods.
    """
    usable = node_filter(settings).usable(nodes)
    member_volumes, snapshot_volumes = _volumes(cluster, settings)
    missing_nodes: list[str] = []
    warnings: list[str] = []
    (missing_nodes if any(map(_is_in_fixed_cluster, nodes)) else warnings).extend(_too_few_nodes(settings, usable))
    (warnings if _makes_nodes_on_demand(nodes) or _has_autoscaler(cluster) else missing_nodes).extend(
        [*_no_suitable_nodes(settings, usable), *_excluded_volumes(settings, member_volumes, snapshot_volumes, nodes)]
    )
    if len(usable) < 3 and not warnings:
        warnings.append(f"only {len(usable)} usable node(s): etcd needs three to keep its quorum if a node is lost")
    return [*_crowded_volumes(settings, member_volumes, nodes), *blocking_problems(missing_nodes)], warnings


def _is_in_fixed_cluster(node: Node) -> bool:
    """Return whether the node belongs to a kind or minikube cluster. These clusters don't add nodes on their own."""
    return node.get("spec", {}).get("providerID", "").startswith("kind://") or "minikube.k8s.io/name" in labels_of(node)


def _makes_nodes_on_demand(nodes: Sequence[Node]) -> bool:
    """Return whether the cluster creates nodes with the zone and the labels that pending pods ask for.

    Karpenter does this, and so does EKS Auto Mode, which includes it. So does GKE Autopilot, whose node names begin
    with `gk3-`.
    """
    return not nodes or any(
        "karpenter.sh/nodepool" in labels_of(node) or node["metadata"]["name"].startswith("gk3-") for node in nodes
    )


def _has_autoscaler(cluster: Cluster) -> bool:
    """Return whether cluster-autoscaler runs. It adds nodes for pending pods, even to an empty node pool."""
    with suppress(CommandError):  # the user may lack permission to read kube-system
        return cluster.get(named("ConfigMap", "kube-system", "cluster-autoscaler-status")) is not None
    return False


def _too_few_nodes(settings: Settings, usable: Sequence[Node]) -> Iterator[str]:
    members = settings["etcd_members"]
    if settings["spread"] == "required" and members > len(usable):
        yield (
            f"nodes: {len(usable)} usable node(s) can't hold {members} members while spread is 'required': add nodes, "
            "or set spread to 'preferred' to let members share nodes"
        )


def _no_suitable_nodes(settings: Settings, usable: Sequence[Node]) -> Iterator[str]:
    members = settings["etcd_members"]
    if settings["node_selector"] and not usable:
        yield (
            f"nodes: nodeSelector is {settings['node_selector']!r}, but no node has these labels and accepts the pods: "
            "compare it with `kubectl get nodes --show-labels`, and set tolerations to the taints of these nodes"
        )
    elif settings["spread"] == "zones" and not placement.members_fit(members, usable, member_limits("zones", members)):
        zones = sorted({labels_of(node)[ZONE] for node in usable if ZONE in labels_of(node)})
        yield (
            f"zones: spread is 'zones', which needs three, but the usable nodes have {' and '.join(zones) or 'none'} "
            f"(label {ZONE}): add nodes in other zones, or set spread to 'preferred'"
        )


def _volumes(cluster: Cluster, settings: Settings) -> tuple[dict[int, Volume], dict[str, Volume]]:
    """Return the existing member volumes by member number, and the existing snapshot volumes by claim name."""
    namespace = settings["namespace"]
    snapshot_claims = {
        "server": {"data-nfs-0": f"{namespace}-nfs"},
        "claim": {settings["snapshot_claim"] or "data-etcd-backup-0": namespace},
    }.get(settings["snapshot_volume"], {})
    members, snapshots = {}, {}
    with suppress(CommandError):  # the user may lack permission to read PersistentVolumes
        for member in range(settings["etcd_members"]):
            if volume := volume_of(cluster, namespace, f"data-etcd-{member}"):
                members[member] = volume
        for claim, claim_namespace in snapshot_claims.items():
            if volume := volume_of(cluster, claim_namespace, claim):
                snapshots[claim] = volume
    return members, snapshots


def _crowded_volumes(settings: Settings, volumes: Mapping[int, Volume], nodes: Sequence[Node]) -> Iterator[str]:
    """Yield a problem if existing volumes pin more members to one zone or node than `spread` allows."""
    spread = settings["spread"]
    for label, limit in member_limits(spread, settings["etcd_members"]).items():
        fixed_members = {}
        for member, volume in volumes.items():
            with_access = volume.nodes_with_access(nodes)
            is_in_one_domain = len({placement.domain_of(node, label) for node in with_access}) == 1
            if is_in_one_domain and not (label == HOSTNAME and volume.is_zonal):  # a zone may get more nodes
                fixed_members[member] = with_access[0]
        if crowding := placement.find_crowding(fixed_members, label, limit):
            yield (
                f"volumes: spread is {spread!r}, which allows {limit} member(s) in {crowding.domain}, but "
                f"{crowding.pod_names} have their volumes there: deploy with spread 'preferred' first, and "
                f"run `{placement.move_command(settings['context'], settings['namespace'], max(crowding.members))}`"
            )


def _excluded_volumes(
    settings: Settings, members: Mapping[int, Volume], snapshots: Mapping[str, Volume], nodes: Sequence[Node]
) -> Iterator[str]:
    """Yield a problem for each volume that is accessible only from nodes on which our pods may not run.

    A volume that no node can access is not reported. Its node is lost, which is not a config error, and must not block
    an urgent update.
    """
    pods_filter = node_filter(settings)
    move_command = partial(placement.move_command, settings["context"], settings["namespace"])
    remedies = [
        *(
            (volume, f"etcd-{member}", f"cordon them, and run `{move_command(member)}`")
            for member, volume in members.items()
        ),
        *(
            (volume, f"the snapshots ({claim})", "replace the volume, as docs/placement.md shows")
            for claim, volume in snapshots.items()
        ),
    ]
    for volume, owner, remedy in remedies:
        with_access = volume.nodes_with_access(nodes)
        if with_access and not pods_filter.usable(with_access):
            yield (
                f"volumes: only {', '.join(node['metadata']['name'] for node in with_access)} can use the volume of "
                f"{owner}, but nodeSelector {settings['node_selector']!r} and tolerations {settings['tolerations']!r} "
                f"don't allow these nodes: allow one of them, or first {remedy}"
            )
