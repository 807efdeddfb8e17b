"""How members and replicas spread over zones and nodes, so that the loss of one of these leaves enough of them."""

from dataclasses import dataclass

from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import LabelSelectorArgs

from ha_counter.config.node_filter import HOSTNAME, ZONE, member_limits
from ha_counter.config.settings import MAX_MEMBERS, Settings
from ha_counter.names import Workload


@dataclass(frozen=True)
class Spread:
    """The parts of a pod's spec that keep it away from the other pods of its workload."""

    constraints: list[core.TopologySpreadConstraintArgs]
    affinity: core.AffinityArgs


def spread_members(settings: Settings) -> Spread:
    """Return the members' spread. It enforces the limits of the setting `spread`. All else is a preference."""
    limits = member_limits(settings["spread"], settings["etcd_members"])
    # While there are fewer domains than `min_domains`, the scheduler acts as if another one had no pod. So `max_skew`
    # is the largest number of members in any domain.
    constraints = [
        _constraint(Workload.ETCD, label, is_required=True, max_skew=limit, min_domains=MAX_MEMBERS)
        for label, limit in limits.items()
    ]
    if HOSTNAME not in limits:
        constraints.append(_constraint(Workload.ETCD, HOSTNAME, is_required=False))
    return Spread(constraints, _prefer_other_zones(Workload.ETCD))


def spread_replicas(settings: Settings) -> Spread:
    """Return the replicas' spread. Zones are only a preference, because a replica has no volume that keeps it in one.

    Only replicas of the same revision count. An update starts new ones before it stops old ones, which would otherwise
    take the places that the new ones should have in the end.
    """
    revision = ["pod-template-hash"]
    by_node = _constraint(Workload.COUNTER, HOSTNAME, is_required=settings["spread"] == "required", same=revision)
    return Spread([by_node], _prefer_other_zones(Workload.COUNTER, same=revision))


def _constraint(
    workload: Workload,
    label: str,
    *,
    is_required: bool,
    max_skew: int = 1,
    min_domains: int | None = None,
    same: list[str] | None = None,  # only pods count that have the same values of these labels
) -> core.TopologySpreadConstraintArgs:
    """Return a constraint that keeps the numbers of pods in any two domains within `max_skew` of each other."""
    return core.TopologySpreadConstraintArgs(
        topology_key=label,
        max_skew=max_skew,
        min_domains=min_domains,
        when_unsatisfiable="DoNotSchedule" if is_required else "ScheduleAnyway",
        label_selector=LabelSelectorArgs(match_labels=workload.own_pods),
        match_label_keys=same,
        # A lost node is tainted. If it counted as an empty node, the replacements of its pods would wait for it.
        node_taints_policy="Honor",
    )


def _prefer_other_zones(workload: Workload, same: list[str] | None = None) -> core.AffinityArgs:
    """Return a preference for the zones with the fewest of the workload's pods. `same`: see `_constraint`.

    A second constraint that is not required would say the same. But the scheduler ignores all such constraints on nodes
    that lack the label of one, so pods would not even spread over nodes in a cluster without zones (`initPreScoreState`
    in Kubernetes' pkg/scheduler/framework/plugins/podtopologyspread/scoring.go).
    """
    term = core.PodAffinityTermArgs(
        topology_key=ZONE, label_selector=LabelSelectorArgs(match_labels=workload.own_pods), match_label_keys=same
    )
    return core.AffinityArgs(
        pod_anti_affinity=core.PodAntiAffinityArgs(
            preferred_during_scheduling_ignored_during_execution=[
                core.WeightedPodAffinityTermArgs(weight=100, pod_affinity_term=term)
            ]
        )
    )
