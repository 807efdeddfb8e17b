"""Backup's work on the bucket. While etcd answers, it uploads. While etcd does not, it looks for newer data there."""

import threading
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

from backup.backlog import Backlog
from backup.count_at_revision import CountAtRevision
from backup.follower import Follower
from backup.metrics import Metrics
from backup.offsite.bucket import BEGINNING, Bucket, OffsiteError, Reason, StoredSnapshot
from backup.offsite.download import Downloader
from backup.problems import FAILURES, Problems
from backup.settings import Settings
from backup.snapshots import Snapshot, Snapshots
from etcd.errors import EtcdError
from member.messages import DataVersion

# Seconds between two passes of each thread. So much, and the time of one upload, is lost with the cluster.
INTERVAL = 3.0

# Seconds between two looks at the bucket's newest snapshot, which may be another deployment's. It is also the time
# between two attempts to upload a snapshot, which may be large.
CHECK_INTERVAL = 60.0

# The age at which the bucket's newest snapshot gets a successor, even if nothing was counted. So a rule that deletes
# objects by age always leaves one.
SNAPSHOT_LIFETIME = timedelta(hours=1)

# Seconds after the start for which a new epoch waits for a bucket that can't be read, although there are other data.
# These may be old copies, and a NetworkPolicy does not let a new pod out at once.
MAX_STARTUP_WAIT = 20.0

# The kinds of work, for `Problems`.
_SNAPSHOTS, _JOURNAL = "offsite", "offsite_log"

# Returns a recent, verified snapshot that the backlog continues, or None if backup is about to take one.
RecentSnapshot = Callable[[Backlog], Snapshot | None]


class Offsite:
    """Keeps the bucket up to date, in two threads of its own, so that a large snapshot does not delay the journal."""

    def __init__(
        self,
        settings: Settings,
        snapshots: Snapshots,
        write_lock: threading.Lock,
        recent_snapshot: RecentSnapshot,
        follower: Follower,
        backlog: Backlog,
        problems: Problems,
    ) -> None:
        self._bucket = Bucket(settings)
        self._downloader = Downloader(settings, self._bucket, snapshots, write_lock)
        self._owner, self._former_owner = settings.offsite_owner, settings.offsite_former_owner
        self._snapshots = snapshots
        self._recent_snapshot = recent_snapshot
        self._follower = follower
        self._backlog = backlog
        self._problems = problems
        self._started_at = time.monotonic()
        self._next_check = self._next_upload = 0.0
        self._newest: StoredSnapshot | None = None  # in the bucket, when it was last listed
        self._allowed_cluster = 0  # the cluster that may write to the bucket
        self._complete_at: datetime | None = None  # when the bucket last had everything
        self._may_have_count = self._may_have_newer_data = True
        self._is_downloading = False

    def start(self, stopping: threading.Event) -> None:
        """Start the threads, once the volume has been read."""
        self._started_at = time.monotonic()
        for kind, work in ((_SNAPSHOTS, self._exchange_snapshots), (_JOURNAL, self._upload_journal)):
            threading.Thread(target=self._run_repeatedly, args=(kind, work, stopping), name=kind, daemon=True).start()

    @property
    def is_filling_volume(self) -> bool:
        """Whether the volume may be about to get newer data, so that no epoch should begin from it yet."""
        is_early = time.monotonic() - self._started_at < MAX_STARTUP_WAIT
        return self._is_downloading or (self._may_have_newer_data and is_early)

    def status(self) -> dict[str, Any]:
        """Return the state of the bucket, from memory. The controller needs `last_epoch` and `may_have_count`."""
        return {
            "url": self._bucket.url,
            "age": self._age(),
            "problem": self._problem(),
            "last_epoch": max(self._newest.version.epoch if self._newest else 0, self._downloader.last_epoch),
            "may_have_count": self._may_have_count,
        }

    def set_gauges(self, metrics: Metrics) -> None:
        metrics.add_offsite(
            age=lambda: time.monotonic() - self._started_at if (age := self._age()) is None else age,
            reason=lambda: (self._problem() or "none").partition(":")[0],
        )

    def _age(self) -> float | None:
        return (datetime.now(UTC) - self._complete_at).total_seconds() if self._complete_at else None

    def _problem(self) -> str | None:
        """Return why the bucket can't be used, or else why there is nothing new to upload."""
        reason_for = self._problems.of
        if problem := reason_for(_JOURNAL) or reason_for(_SNAPSHOTS):
            return problem
        local_problem = reason_for("volume") or reason_for("log")
        return f"{Reason.LOCAL}: {local_problem}" if local_problem and self._allowed_cluster else None

    def _run_repeatedly(self, kind: str, work: Callable[[], bool], stopping: threading.Event) -> None:
        """Call `work` until backup stops. It returns whether it has succeeded, so that an earlier problem is over."""
        while not stopping.is_set():
            try:
                if work():
                    self._problems.end(kind)
            except OffsiteError as error:
                self._problems.begin(kind, error)
            except FAILURES as error:
                self._problems.begin(kind, OffsiteError(Reason.LOCAL, str(error)))
            stopping.wait(INTERVAL)

    # The thread for snapshots

    def _exchange_snapshots(self) -> bool:
        try:
            current = self._follower.read_count()
        except EtcdError:
            return self._fill_volume()
        self._may_have_count, self._may_have_newer_data = True, False
        if current.cluster != self._allowed_cluster or time.monotonic() >= self._next_check:
            self._check_bucket(current)
        return self._upload_snapshot_if_due(current.cluster)

    def _fill_volume(self) -> bool:
        if not self._may_have_newer_data and self._snapshots.newest() is not None:
            return False
        try:
            stored_snapshots = self._list_snapshots(since=BEGINNING)
            self._is_downloading = bool(stored_snapshots)
            self._downloader.fill_volume(stored_snapshots)
            self._may_have_count, self._may_have_newer_data = bool(stored_snapshots), False
        except FAILURES:
            self._may_have_count = True
            raise
        finally:
            self._is_downloading = False
        return True

    def _check_bucket(self, current: CountAtRevision) -> None:
        """Allow the running cluster to write to the bucket, or raise OffsiteError."""
        self._list_snapshots(since=self._newest.version if self._newest else BEGINNING)
        if self._newest and self._newest.cluster != current.cluster and self._newest.version.epoch >= current.epoch:
            self._allowed_cluster = 0
            raise OffsiteError(
                Reason.OTHER_DEPLOYMENT,
                f"{self._bucket.url} has its epoch {self._newest.version.epoch} from {self._newest.time:%F %R} UTC, "
                f"while this deployment is in epoch {current.epoch}, and uploads nothing. Destroy one of the two. If "
                "you keep this one, run `ha-counter restore latest` in it",
            )
        self._allowed_cluster, self._next_check = current.cluster, time.monotonic() + CHECK_INTERVAL

    def _list_snapshots(self, since: DataVersion) -> list[StoredSnapshot]:
        """Return the bucket's snapshots, and note the newest. Raises OffsiteError if that one is another stack's."""
        stored_snapshots = self._bucket.snapshots(since)
        self._newest = next(iter(stored_snapshots), None)
        if self._newest and self._newest.owner not in (self._owner, self._former_owner):
            self._allowed_cluster = 0
            raise OffsiteError(
                Reason.OTHER_STACK,
                f"{self._bucket.url} has the count of {self._newest.owner}, not of {self._owner}. Give this stack "
                "another offsiteUrl. Only to take that count over, stop the other stack, and run "
                f"`pulumi config set offsiteFormerOwner {self._newest.owner}`",
            )
        return stored_snapshots

    def _upload_snapshot_if_due(self, cluster: int) -> bool:
        newest = self._newest
        if (
            newest is not None
            and (newest.cluster, newest.owner) == (cluster, self._owner)
            and self._backlog.continues(cluster, newest.version.revision)
            and datetime.now(UTC) - newest.time < SNAPSHOT_LIFETIME
        ):
            return True
        # While even the journal can't be uploaded, each new snapshot would be taken in vain.
        if time.monotonic() < self._next_upload or self._problems.of(_JOURNAL):
            return False
        try:
            if (snapshot := self._recent_snapshot(self._backlog)) is None or snapshot.cluster != cluster:
                return False
            self._newest = self._bucket.add_snapshot(snapshot, self._snapshots.path(snapshot.name))
        except FAILURES:
            self._next_upload = time.monotonic() + CHECK_INTERVAL
            raise
        return True

    # The thread for the journal

    def _upload_journal(self) -> bool:
        complete = self._follower.last_complete  # first, so that the backlog has all lines up to it
        if complete is None or complete.cluster != self._allowed_cluster:
            return True
        if lines := self._backlog.lines(complete.cluster):
            last_revision = lines[-1][0]
            content = b"".join(line for _, line in lines)
            self._bucket.add_piece(DataVersion(complete.epoch, last_revision), complete.cluster, content)
            self._backlog.remove(complete.cluster, last_revision)
        newest = self._newest
        if newest and self._backlog.continues(newest.cluster, newest.version.revision):
            self._complete_at = complete.as_of
        return True
