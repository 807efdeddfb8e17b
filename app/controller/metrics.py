"""The controller's metrics, for Prometheus."""

import math
import time
from collections.abc import Callable, Iterator

from prometheus_client import CollectorRegistry, Counter, Gauge, Metric
from prometheus_client.registry import Collector

from controller.decision import Decision, Rule
from controller.facts import Facts

_SIZE_DESCRIPTIONS = {
    "file": "Size of a member's database file.",
    "in_use": "Bytes in use in a member's database file.",
    "quota": "Database file size above which a member rejects writes.",
}

# Seconds for which an observation is reported. It outlasts a few failed passes, which would otherwise restart the wait
# of a pending alert. It is shorter than the shortest such wait, so the last observation can't fire an alert by itself.
_MAX_AGE = 45.0


class _Observation(Collector):
    """Gauges that have values only while the controller keeps renewing them."""

    def __init__(self, registry: CollectorRegistry, clock: Callable[[], float]) -> None:
        self._gauges: list[Gauge] = []
        self._clock = clock
        self._renewed_at = -math.inf
        registry.register(self)

    def add_gauge(self, name: str, description: str, *labels: str) -> Gauge:
        self._gauges.append(gauge := Gauge(f"controller_{name}", description, labels, registry=None))
        return gauge

    def renew(self) -> None:
        self._renewed_at = self._clock()

    def collect(self) -> Iterator[Metric]:
        is_current = self._clock() - self._renewed_at < _MAX_AGE
        for gauge in self._gauges:
            yield from gauge.collect() if is_current else gauge.describe()


class Metrics:
    """The controller's metrics. Thread-safe."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self.registry = CollectorRegistry()
        # The epoch never expires, because only a controller's decision changes it.
        self._epoch = Gauge(
            "controller_epoch", "Epoch of the etcd cluster, or 0 if no epoch has begun yet.", registry=self.registry
        )
        health = self._health = _Observation(self.registry, clock)
        self._wanted = health.add_gauge("members_wanted", "Number of configured members.")
        self._voting = health.add_gauge("members_voting", "Number of healthy voting members.")
        self._quorum = health.add_gauge("has_quorum", "Whether etcd has a reachable quorum.")
        self._well = health.add_gauge("all_well", "Whether all members are healthy, and nothing has to be done.")
        database = self._database = _Observation(self.registry, clock)  # this one also needs a quorum
        self._alarms = database.add_gauge(
            "etcd_alarms", "Number of active etcd alarms, by type: CORRUPT or NOSPACE.", "alarm"
        )
        self._sizes = {
            name: database.add_gauge(f"etcd_database_{name}_bytes", description, "member")
            for name, description in _SIZE_DESCRIPTIONS.items()
        }
        self.defragmented = Gauge(
            "controller_etcd_last_defragmentation_timestamp_seconds",
            "When a member's database was last defragmented, if this controller did it.",
            ["member"],
            registry=self.registry,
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
        # The decision counter starts at 0, so that an alert can fire if no decision is ever made.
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
        self._health.renew()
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
        self._database.renew()
