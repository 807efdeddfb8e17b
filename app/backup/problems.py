"""The backup service's exceptions and current problems. The messages of both are shown to clients."""

import logging

from backup.metrics import Metrics
from etcd.errors import EtcdError
from member.standalone_etcd import DataOperationError
from service import files

_log = logging.getLogger(__name__)


class SnapshotError(Exception):
    """A snapshot could not be taken or used. The message says why."""


class UnknownSnapshotError(SnapshotError):
    """The requested snapshot does not exist. The message lists the existing snapshots."""


# The errors after which the backup service retries an operation.
FAILURES = (OSError, SnapshotError, DataOperationError, EtcdError)


# Readable names for log messages, keyed by metric label. Metrics call the journal "log".
_TITLES = {"log": "journal", "offsite": "bucket's snapshots", "offsite_log": "bucket's journal"}


class Problems:
    """Tracks which kinds of work are currently failing, such as snapshot, log (the journal), retention or volume.

    Each problem is logged once when it begins and once when it ends. Thread-safe.
    """

    def __init__(self, metrics: Metrics) -> None:
        self._metrics = metrics
        self._reasons: dict[str, str] = {}

    def of(self, work: str) -> str | None:
        """Return why this kind of work is failing, or None if it is not failing."""
        return self._reasons.get(work)

    def begin(self, work: str, error: Exception) -> None:
        reason = files.explain_error(error) or type(error).__name__
        if work not in self._reasons:
            self._metrics.failures.labels(work).inc()
            _log.warning("operation failed (%s), retrying: %s", _TITLES.get(work, work), reason)
        self._reasons[work] = reason

    def end(self, work: str) -> None:
        if self._reasons.pop(work, None) is not None:
            _log.info("operation recovered (%s)", _TITLES.get(work, work))
