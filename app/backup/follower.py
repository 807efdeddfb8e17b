"""The follower, which writes etcd's changes to the journal and uses quorum reads to check that none is missing."""

import itertools
import threading
import time
from collections.abc import Callable, Sequence

from backup.count_at_revision import CountAtRevision, read_count
from backup.journal import Journal
from backup.metrics import Metrics
from backup.problems import FAILURES, Problems
from etcd.client import EtcdClient
from etcd.endpoints import Endpoint
from etcd.errors import CompactedError, EtcdUnavailableError
from etcd.member import MemberClient
from etcd.watch import Watch

# Seconds between checks that the journal is up to date.
_CATCH_UP_INTERVAL = 0.5

# Seconds to wait after a failure. There is no backoff if a member is unavailable, because the others keep counting.
_BACKOFF = 1.0

# Seconds that the watched member may lag behind the quorum before the follower switches to another member.
_MAX_LAG = 2.0


class Follower:
    """Writes etcd's changes to the journal, using two background threads.

    Attributes:
        etcd: The client for quorum reads.
        last_complete: The count at the last time that the journal had caught up with etcd, or None if it never has.
    """

    def __init__(self, endpoints: Sequence[Endpoint], metrics: Metrics, journal: Journal, problems: Problems) -> None:
        self.last_complete: CountAtRevision | None = None
        self._endpoints = itertools.cycle(endpoints)
        self.etcd = EtcdClient(endpoints, "backup", metrics.registry)
        self._journal = journal
        self._problems = problems
        self._watch: Watch | None = None
        self._stopping = threading.Event()

    def start(self) -> None:
        for work, interval in ((self._follow_member, 0.1), (self.catch_up, _CATCH_UP_INTERVAL)):
            threading.Thread(
                target=self._run_repeatedly, args=(work, interval), name=work.__name__, daemon=True
            ).start()

    def close(self) -> None:
        self._stopping.set()
        if self._watch is not None:
            self._watch.close()
        self.etcd.close()

    def read_count(self) -> CountAtRevision:
        """Return the current count from a quorum read. Raises EtcdError."""
        return read_count(self.etcd)

    def catch_up(self) -> bool:
        """Wait until the journal reaches etcd's current revision, and sync the journal to disk. Raises FAILURES.

        If the watched member does not deliver that revision within `_MAX_LAG` seconds, close the watch, and return
        False.
        """
        try:
            current = self.read_count()
            end = time.monotonic() + _MAX_LAG
            while not (
                is_caught_up := self._journal.cluster == current.cluster and self._journal.revision >= current.revision
            ):
                if time.monotonic() > end or self._stopping.wait(0.02):
                    break
        finally:  # sync even after an error, because the journal may hold the only copy of the last changes
            self._journal.sync()
        if is_caught_up:
            self.last_complete = current
            self._problems.end("log")
        elif self._watch is not None:
            self._watch.close()  # a partitioned member sends neither changes nor an error
        return is_caught_up

    def _run_repeatedly(self, work: Callable[[], object], interval: float) -> None:
        while not self._stopping.wait(interval):
            try:
                work()
            except FAILURES as error:
                if isinstance(error, CompactedError):
                    self._journal.cluster = 0  # etcd has compacted the next revision, so a new journal must begin
                if not self._stopping.is_set():
                    self._problems.begin("log", error)
                if not isinstance(error, EtcdUnavailableError):
                    self._stopping.wait(_BACKOFF)

    def _follow_member(self) -> None:
        """Watch one member and write its changes to the journal. Each call watches the next member in turn."""
        current = self.read_count()
        if current.cluster != self._journal.cluster:
            self._journal.begin(current.cluster, current.revision)
        with MemberClient(next(self._endpoints)) as member:
            self._watch = watch = member.watch(self._journal.revision + 1, current.cluster)
            for revision in watch:
                if revision.number > self._journal.revision:
                    self._journal.write(revision.number, revision.events)
