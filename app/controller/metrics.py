"""The controller's metrics, for Prometheus."""

import math

from prometheus_client import CollectorRegistry, Counter, Gauge

from controller.decision import Decision, Rule
from controller.facts import Facts

_SIZE_DESCRIPTIONS = {
    "file": "Size of a member's database file.",
    "in_use": "Bytes in use in a member's database file.",
    "quota": "Database file size above which a member rejects writes.",
}


class Metrics:
    """The controller's metrics. Thread-safe."""

    def __init__(self) -> None:
        self.registry = CollectorRegistry()
        self._epoch = self._gauge("epoch", "Epoch of the etcd cluster, or 0 if no epoch has begun yet.")
        self._wanted = self._gauge("members_wanted", "Number of configured members.")
        self._voting = self._gauge("members_voting", "Number of healthy voting members.")
        self._quorum = self._gauge("has_quorum", "Whether etcd has a reachable quorum.")
        self._well = self._gauge("all_well", "Whether all members are healthy, and nothing has to be done.")
        self._alarms = self._gauge("etcd_alarms", "Number of active etcd alarms, by type: CORRUPT or NOSPACE.", "alarm")
        self._sizes = {
            name: self._gauge(f"etcd_database_{name}_bytes", description, "member")
            for name, description in _SIZE_DESCRIPTIONS.items()
        }
        self.defragmented = self._gauge(
            "etcd_last_defragmentation_timestamp_seconds",
            "When a member's database was last defragmented, if this controller did it.",
            "member",
        )
        self._decisions = Counter(
            "controller_decisions", "Controller passes, by the rule that decided.", ["row"], registry=self.registry
        )
        self._failures = Counter(
            "controller_etcd_ends",
            "Failures of the members' etcd containers, by reason.",
            ["reason"],
            registry=self.registry,
        )
        self._counted_failures: dict[int, tuple[str, str]] = {}
        self._damaged = Counter(
            "controller_damaged_members",
            "Members that are replaced because their data differed from the majority's.",
            registry=self.registry,
        )
        self._damaged_ids: set[int] = set()
        # The quorum gauge starts as NaN, because 0 would claim that there is no quorum before the controller has
        # checked. The decision counter starts at 0, so that an alert can fire if no decision is ever made.
        self._quorum.set(math.nan)
        self._decisions.labels(Rule.ALL_WELL)

    def update(self, decision: Decision, facts: Facts) -> None:
        quorum = facts.quorum
        voting = (
            [listed for listed in quorum.listed_members if listed.is_voter and listed.is_healthy]
            if quorum is not None
            else []
        )
        self._epoch.set(decision.record.epoch)
        self._wanted.set(facts.kubernetes.members_wanted)
        self._quorum.set(quorum is not None)
        self._voting.set(len(voting))
        self._well.set(decision.rule is Rule.ALL_WELL)
        self._decisions.labels(decision.rule).inc()
        for member, failure in facts.kubernetes.last_failures.items():
            if self._counted_failures.get(member) != failure:
                self._counted_failures[member] = failure
                self._failures.labels(failure[0]).inc()
        if quorum is None:
            return
        for member_id in quorum.corrupt - {0} - self._damaged_ids:
            self._damaged_ids.add(member_id)
            self._damaged.inc()
        self._alarms.labels("CORRUPT").set(len(quorum.corrupt))
        self._alarms.labels("NOSPACE").set(len(quorum.no_space))
        for name, gauge in self._sizes.items():
            gauge.clear()  # drop the stale series of removed members
            for listed in quorum.listed_members:
                if listed.sizes is not None:
                    gauge.labels(f"etcd-{listed.member}").set(getattr(listed.sizes, name))

    def _gauge(self, name: str, description: str, *labels: str) -> Gauge:
        return Gauge(f"controller_{name}", description, labels, registry=self.registry)
