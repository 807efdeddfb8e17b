"""The status of the snapshots and the journal, for clients and metrics.

The volume may hang, so only `_last_revision` reads from it. Everything else is served from memory.
"""

import math
from dataclasses import asdict
from datetime import UTC, datetime
from threading import Lock
from typing import Any

from backup.count_at_revision import CountAtRevision
from backup.follower import Follower
from backup.journal import Journal, last_revision
from backup.metrics import Metrics
from backup.offsite.offsite import Offsite
from backup.problems import Problems
from backup.snapshots import Snapshot, Snapshots


class Overview:
    """Describes the snapshots and the journal. Thread-safe."""

    def __init__(
        self, snapshots: Snapshots, journal: Journal, follower: Follower, problems: Problems, offsite: Offsite | None
    ) -> None:
        self._snapshots = snapshots
        self._journal = journal
        self._follower = follower
        self._problems = problems
        self._offsite = offsite
        self._read_lock = Lock()

    def describe_all(self) -> dict[str, Any]:
        """Return the state of all snapshots and of the journal.

        `end` is the epoch and the last revision that can be restored from the newest snapshot plus the journal.
        """
        complete, newest = self._last_complete(), self._snapshots.newest()
        return {
            "snapshots": [self.describe(one) for one in self._snapshots.usable.values()],
            "newest": newest.name if newest is not None else "",
            "end": (newest.epoch, self._last_revision(newest)) if newest is not None else None,
            "log": {
                "complete_to": complete.revision if complete is not None else 0,
                "complete_at": _format_time(complete.as_of) if complete is not None else None,
                "lag_seconds": self.journal_lag(),
                "problem": self._current_problem(),
            },
            "passed_over": [f"{name}: {reason}" for name, reason in self._snapshots.unusable.items()],
            "offsite": self._offsite and self._offsite.status(),
        }

    def describe(self, snapshot: Snapshot) -> dict[str, Any]:
        """Return a snapshot's API representation. For the newest snapshot, `log` says where the journal ends."""
        complete, log = self._last_complete(), ""
        if complete is not None and snapshot.cluster == complete.cluster and snapshot is self._base_snapshot():
            log = f"complete to {complete.revision} at {_format_time(complete.as_of)} ({complete.count})"
        proven = "yes" if snapshot.name in self._snapshots.verified else "not yet"
        derived = {"time": _format_time(snapshot.time), "is_state": snapshot.is_own, "proven": proven, "log": log}
        return asdict(snapshot) | derived

    def status(self) -> dict[str, Any]:
        """Return how current the backups are: snapshot age and journal lag in seconds, any problem, bucket status."""
        return {
            "snapshot_age": self.snapshot_age(),
            "log_lag": self.journal_lag(),
            "problem": self._current_problem(),
            "offsite": self._offsite and self._offsite.status(),
        }

    def snapshot_age(self) -> float | None:
        """Return the age of the newest snapshot in seconds, or None if there is none."""
        newest = self._snapshots.newest()
        return newest.age.total_seconds() if newest is not None else None

    def journal_lag(self) -> float | None:
        """Return the seconds since the snapshot plus the journal were last up to date, or None if unknown."""
        complete = self._last_complete()
        return (datetime.now(UTC) - complete.as_of).total_seconds() if complete is not None else None

    def set_gauges(self, metrics: Metrics) -> None:
        """Connect the Prometheus gauges to this overview's values."""
        newest = self._snapshots.newest
        metrics.snapshot_age.set_function(lambda: _or_nan(self.snapshot_age()))
        metrics.snapshot_bytes.set_function(lambda: snapshot.size if (snapshot := newest()) else math.nan)
        metrics.log_lag.set_function(lambda: _or_nan(self.journal_lag()))
        metrics.passed_over.set_function(lambda: len(self._snapshots.unusable))
        if self._offsite is not None:
            self._offsite.set_gauges(metrics)

    def _last_complete(self) -> CountAtRevision | None:
        """Return the count when the journal was last up to date, or None if the journal has no base snapshot."""
        return None if self._journal.cluster and not self._base_snapshot() else self._follower.last_complete

    def _current_problem(self) -> str | None:
        """Return why the journal has stopped or lacks a base snapshot, or None if there is no problem."""
        reason_for = self._problems.of
        return reason_for("volume") or reason_for("log") or (None if self._base_snapshot() else reason_for("snapshot"))

    def _last_revision(self, newest: Snapshot) -> int:
        """Return the last revision that can be restored from the newest snapshot plus the journal."""
        if newest is self._base_snapshot():
            return max(newest.revision, self._journal.synced_revision)
        with self._read_lock:  # reading takes seconds, so other threads wait and then use the cached result
            return last_revision(self._snapshots.folder, newest.cluster, newest.revision)

    def _base_snapshot(self) -> Snapshot | None:
        """Return the newest snapshot if the current journal continues from it without a gap, or else None."""
        newest, journal = self._snapshots.newest(), self._journal
        is_base = newest is not None and newest.cluster == journal.cluster and journal.start_revision <= newest.revision
        return newest if is_base else None


def _or_nan(value: float | None) -> float:
    return math.nan if value is None else value


def _format_time(moment: datetime) -> str:
    return moment.astimezone(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
