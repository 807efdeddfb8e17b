"""The backup service's Prometheus metrics."""

import math
from collections.abc import Callable, Iterable, Iterator
from itertools import product

from prometheus_client import CollectorRegistry, Counter, Gauge
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector


class Metrics:
    """The backup service's metrics. A gauge is NaN until its value is known, because 0 would look like a real value."""

    def __init__(self) -> None:
        self.registry = CollectorRegistry()

        self.snapshot_age = self._gauge("snapshot_age_seconds", "Age of the newest snapshot.")
        self.snapshot_bytes = self._gauge("snapshot_bytes", "Size of the newest snapshot.")
        self.snapshot_interval = self._gauge("snapshot_interval_seconds", "Time between two scheduled snapshots.")
        self.log_lag = self._gauge("log_lag_seconds", "Time since the journal was last known to be complete.")
        self.log_bytes = self._gauge("log_bytes", "Total size of the journal files.")
        self.passed_over = self._gauge(
            "passed_over", "Snapshots on the volume that can't be used. The log has the reasons."
        )
        self.volume_size = self._gauge("volume_size_bytes", "Size of the volume.")
        self.volume_free = self._gauge("volume_free_bytes", "Free space on the volume, measured once a minute.")

        reasons = ("schedule", "request", "down", "stop", "epoch", "log", "upload")
        self.snapshots = self._counter(
            "snapshots", "Attempts to take a snapshot.", reason=reasons, outcome=("saved", "failed")
        )
        self.proofs = self._counter("proofs", "Snapshots that were verified.", outcome=("proven", "failed"))
        self.restore_files = self._counter("restore_files", "Attempts to export a file.", outcome=("made", "failed"))
        self.early_deletions = Counter(
            "backup_early_deletions", "Snapshots that were deleted early to free space.", registry=self.registry
        )
        work_kinds = ("snapshot", "log", "upload", "retention", "volume", "offsite", "offsite_log")
        self.failures = self._counter("failures", "Times that an operation started to fail.", what=work_kinds)

    def add_offsite(self, age: Callable[[], float], reason: Callable[[], str]) -> None:
        """Add the metrics that exist only when a bucket is configured."""
        description = "Time since the bucket was last up to date, or since startup if that has not happened yet."
        self._gauge("offsite_age_seconds", description).set_function(age)
        self.registry.register(_OffsiteProblem(reason))

    def _gauge(self, name: str, description: str) -> Gauge:
        gauge = Gauge(f"backup_{name}", description, registry=self.registry)
        gauge.set(math.nan)
        return gauge

    def _counter(self, name: str, description: str, /, **labels: Iterable[str]) -> Counter:
        counter = Counter(f"backup_{name}", description, [*labels], registry=self.registry)
        # Initialize each series to 0. Otherwise Prometheus would not see the first event as an increase.
        for values in product(*labels.values()):
            counter.labels(*values)
        return counter


class _OffsiteProblem(Collector):
    """A single series whose `reason` label changes, so that an alert can show the reason."""

    def __init__(self, reason: Callable[[], str]) -> None:
        self._reason = reason

    def collect(self) -> Iterator[GaugeMetricFamily]:
        description = "Always 1. The `reason` label says why the bucket's copy is out of date, or is `none`."
        family = GaugeMetricFamily("backup_offsite_problem", description, labels=["reason"])
        family.add_metric([self._reason()], 1)
        yield family
