"""Scheduling rules that spread members and replicas, so that enough of them survive the loss of a zone or node."""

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
    """Return the members' spread. The limits from the setting `spread` are required, and the rest is preferred."""
    limits = member_limits(settings["spread"], settings["etcd_members"])
    # While there are fewer domains than `min_domains`, the scheduler assumes an additional, empty domain. That turns
    # `max_skew` into the maximum number of members per domain.
    constraints = [
        _constraint(Workload.ETCD, label, is_required=True, max_skew=limit, min_domains=MAX_MEMBERS)
        for label, limit in limits.items()
    ]
    if HOSTNAME not in limits:
        constraints.append(_constraint(Workload.ETCD, HOSTNAME, is_required=False))
    return Spread(constraints, _prefer_other_zones(Workload.ETCD))


def spread_replicas(settings: Settings) -> Spread:
    """Return the replicas' spread. Zones are only a preference, because no volume ties a replica to a zone.

    Only replicas of the same revision are counted. An update starts new replicas before it stops old ones, so counting
    the old ones would leave the new ones unevenly spread.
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
    same: list[str] | None = None,  # count only pods with the same values for these labels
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
    """Return an anti-affinity that prefers the zones with the fewest pods of the workload. `same` is as in
    `_constraint`.

    A second `ScheduleAnyway` constraint could express the same preference. But if a node lacks the label of one such
    constraint, the scheduler ignores all of them for that node. In a cluster without zones, pods would then not even
    spread over nodes (`initPreScoreState` in Kubernetes' pkg/scheduler/framework/plugins/podtopologyspread/scoring.go).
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
