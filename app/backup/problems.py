"""Backup's errors, and the problems that it has at the moment. Clients see the texts of both."""

import logging

from backup.metrics import Metrics
from etcd.errors import EtcdError
from member.standalone_etcd import DataOperationError

_log = logging.getLogger(__name__)


class SnapshotError(Exception):
    """No snapshot could be taken, or used. The text says why."""


class UnknownSnapshotError(SnapshotError):
    """There is no such snapshot. The text names the existing ones."""


# After one of these errors, backup tries the same work again.
FAILURES = (OSError, SnapshotError, DataOperationError, EtcdError)


# Metrics call the journal "log".
_TITLES = {"log": "journal", "offsite": "bucket's snapshots", "offsite_log": "bucket's journal"}


class Problems:
    """The kinds of work that fail at the moment, such as snapshot, log (the journal), retention or volume.

    Each problem is logged when it begins, and when it ends. Safe for use by many threads.
    """

    def __init__(self, metrics: Metrics) -> None:
        self._metrics = metrics
        self._reasons: dict[str, str] = {}

    def of(self, work: str) -> str | None:
        """Return why this work fails, or None if it does not."""
        return self._reasons.get(work)

    def begin(self, work: str, error: Exception) -> None:
        if work not in self._reasons:
            self._metrics.failures.labels(work).inc()
            _log.warning("work on the %s fails, trying again: %s", _TITLES.get(work, work), error)
        self._reasons[work] = str(error) or type(error).__name__

    def end(self, work: str) -> None:
        if self._reasons.pop(work, None) is not None:
            _log.info("work on the %s succeeds again", _TITLES.get(work, work))
