"""Synchronization with the bucket.

While etcd is reachable, the backup service uploads to the bucket. Otherwise it checks the bucket for newer data.

Of two deployments with one bucket, only one counts. A deployment takes the bucket over only once an operator has
run `resume`, and the other deployment then puts itself on hold (`takeover.py`).
"""

import math
import threading
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

from backup.backlog import Backlog
from backup.count_at_revision import CountAtRevision
from backup.follower import Follower
from backup.metrics import Metrics
from backup.offsite.bucket import BEGINNING, Bucket, StoredObject, StoredSnapshot
from backup.offsite.download import Downloader
from backup.offsite.errors import OffsiteError, Reason
from backup.offsite.history import History
from backup.offsite.hold import hold_for_other_history
from backup.offsite.takeover import Takeover
from backup.problems import FAILURES, Problems
from backup.settings import Settings
from backup.snapshots import Snapshot, Snapshots
from etcd.errors import EtcdError
from member.messages import DataVersion
from service import files
from service.advice import add_flags

# Seconds between iterations of each thread. If the whole cluster is lost, so are the changes of this interval plus the
# duration of one upload.
INTERVAL = 3.0

# Seconds between checks of the bucket's newest objects, which another deployment may have uploaded.
CHECK_INTERVAL = 10.0

# Seconds that another deployment needs to stop: until its next check is due, until its thread's next iteration, for
# one retry of its last upload, and for its requests to the bucket and to etcd.
STOP_TIME = CHECK_INTERVAL + 2 * INTERVAL + 5.0

# Seconds before a failed snapshot upload is retried. It is long, because snapshots can be large.
RETRY_INTERVAL = 60.0

# Upload a new snapshot when the bucket's newest one reaches this age, even if nothing was counted. That way, a
# lifecycle rule that expires old objects always leaves a snapshot.
SNAPSHOT_LIFETIME = timedelta(hours=1)

# For this many seconds after startup, the controller waits for an unreadable bucket even if other data is available.
# The other data may be stale, and a NetworkPolicy takes a moment to allow a new pod's egress traffic.
MAX_STARTUP_WAIT = 20.0

# The kinds of work, for `Problems`.
_SNAPSHOTS, _JOURNAL = "offsite", "offsite_log"

# Returns a recent, verified snapshot from which the backlog continues, or None if a snapshot is about to be taken.
RecentSnapshot = Callable[[Backlog], Snapshot | None]


class Offsite:
    """Keeps the bucket up to date. Uses two threads, so that a large snapshot does not delay the journal upload."""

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
        self._is_read_only = settings.offsite_read_only
        self._holds_after_loss = settings.holds_after_loss
        self._namespace, self._rendered_namespace = settings.namespace, settings.offsite_namespace
        self._history = History(snapshots)
        self._snapshots = snapshots
        self._recent_snapshot = recent_snapshot
        self._follower = follower
        self._backlog = backlog
        self._problems = problems
        self._started_at = self._uploads_due_at = time.monotonic()
        self._awaits_resume = False
        self._takeover: Takeover | None = None
        self._next_check = self._next_upload = 0.0
        self._newest: StoredSnapshot | None = None  # the bucket's newest snapshot, as of the last listing
        self._newest_object: StoredObject | None = None  # `_newest`, or a journal piece from a later epoch
        self._is_readable = False  # whether the last attempt to read the bucket has succeeded
        self._allowed_cluster = 0  # the cluster that may write to the bucket
        self._last_writer = 0  # the cluster that last wrote to the bucket, until its last increments are uploaded
        self._complete_at: datetime | None = None  # when the bucket was last up to date
        self._may_have_count = self._may_have_newer_data = True

    def start(self, stopping: threading.Event) -> None:
        """Start the threads. Call this only after the volume has been read."""
        self._started_at = self._uploads_due_at = time.monotonic()
        for kind, work in ((_SNAPSHOTS, self._exchange_snapshots), (_JOURNAL, self._exchange_journal)):
            threading.Thread(target=self._run_repeatedly, args=(kind, work, stopping), name=kind, daemon=True).start()

    def note_record(self, cluster: int, epoch: int) -> None:
        """Remember the cluster ID and epoch from the controller's record, before the controller gets the status.

        Epoch 0 means that the record has no cluster.
        """
        # A rehearsal never reports another history to its controller, so its next epoch must not count as a merge.
        self._history.note_record(cluster, epoch, None if self._is_read_only else self._newest_object)

    @property
    def is_filling_volume(self) -> bool:
        """Whether newer data may still be downloaded. If so, no epoch should start from the volume yet."""
        return self._may_have_newer_data and self._is_readable and not self._other_history()

    def status(self) -> dict[str, Any]:
        """Return the bucket's cached status. The controller's `BucketFacts` documents the last five fields."""
        is_early = time.monotonic() - self._started_at < MAX_STARTUP_WAIT
        return {
            "url": self._bucket.url,
            "age": self._age(),
            "problem": self._problem(),
            "read_only": self._is_read_only,
            "awaits_resume": self._awaits_resume,
            "is_writer": bool(self._allowed_cluster),
            "takeover": self._takeover and self._takeover.status,
            "last_epoch": self._newest_object.version.epoch if self._newest_object else 0,
            "may_have_count": self._may_have_count,
            "has_other_history": self._other_history() is not None,
            "is_readable": self._is_readable,
            "is_awaited": (is_early and not self._is_readable) or self.is_filling_volume,
        }

    def read_totals(self) -> dict[str, int | None]:
        """Return the bucket's current totals, keyed by counter name. Raises FAILURES."""
        self._check_namespace()
        stored_snapshots = self._bucket.snapshots(since=BEGINNING)
        self._check_owner(next(iter(stored_snapshots), None))
        return self._downloader.read_totals(stored_snapshots)

    def set_gauges(self, metrics: Metrics) -> None:
        def age() -> float:
            if self._is_read_only or self._awaits_resume:
                return math.nan
            return time.monotonic() - self._uploads_due_at if (seconds := self._age()) is None else seconds

        metrics.add_offsite(age, reason=lambda: (self._problem() or "none").partition(":")[0])

    def _other_history(self) -> StoredObject | None:
        """Return the bucket's newest object if it belongs to another history, or else None.

        Always returns None in a rehearsal, where another history is expected.
        """
        newest = self._newest_object
        return newest if newest and not self._is_read_only and self._history.is_other(newest) else None

    def _age(self) -> float | None:
        return (datetime.now(UTC) - self._complete_at).total_seconds() if self._complete_at else None

    def _problem(self) -> str | None:
        """Return the bucket's problem, or else the local problem that leaves nothing new to upload, or None."""
        reason_for = self._problems.of
        if problem := reason_for(_JOURNAL) or reason_for(_SNAPSHOTS):
            return problem
        local_problem = reason_for("volume") or reason_for("log")
        return f"{Reason.LOCAL}: {local_problem}" if local_problem and self._allowed_cluster else None

    def _run_repeatedly(self, kind: str, work: Callable[[], bool], stopping: threading.Event) -> None:
        """Call `work` in a loop until `stopping` is set. `work` returns True on success, which clears the problem."""
        while not stopping.is_set():
            try:
                if work():
                    self._problems.end(kind)
            except OffsiteError as error:
                self._problems.begin(kind, error)
            except FAILURES as error:
                self._problems.begin(kind, OffsiteError(Reason.LOCAL, files.explain_error(error)))
            stopping.wait(INTERVAL)

    # The thread for snapshots

    def _exchange_snapshots(self) -> bool:
        try:
            current = self._follower.read_count()
        except EtcdError:
            return self._fill_volume()
        self._may_have_count, self._may_have_newer_data = True, False
        self._history.note_running(current)
        is_new_writer = not self._is_read_only and current.cluster != self._allowed_cluster
        if is_new_writer or time.monotonic() >= self._next_check:
            self._check_bucket_or_hold(current.cluster)
            self._next_check = time.monotonic() + CHECK_INTERVAL
        if self._is_read_only:
            return True
        self._awaits_resume = self._needs_resume(current)
        if self._awaits_resume:
            self._complete_at, self._uploads_due_at = None, time.monotonic()
            return True
        # Record the cluster on the volume before uploading. Otherwise its objects would later be mistaken for another
        # history.
        self._snapshots.add_cluster(current.cluster, current.epoch)
        self._allowed_cluster = self._last_writer = current.cluster
        return self._upload_snapshot_if_due(current.cluster)

    def _check_bucket_or_hold(self, cluster: int) -> None:
        """Call `_check_bucket`. If that finds another history of this stack, put counting on hold."""
        try:
            self._check_bucket()
        except OffsiteError:
            # Only a snapshot names its owner, so a journal alone may be another stack's.
            if self._holds_after_loss and self._is_readable and self._newest and self._other_history():
                self._awaits_resume = False  # a resume is refused now
                hold_for_other_history(self._follower.etcd, cluster)
                if self._last_writer == cluster:
                    self._upload_last_increments(cluster)
            raise

    def _upload_last_increments(self, cluster: int) -> None:
        """Upload what was counted just before the hold. It may be all that the new writer has to learn about."""
        if self._follower.catch_up() and (complete := self._follower.last_complete) and complete.cluster == cluster:
            self._upload_backlog(complete)
            self._last_writer = 0

    def _needs_resume(self, current: CountAtRevision) -> bool:
        """Return whether uploads have to wait for an operator, because they could stop another deployment.

        The snapshot volume can't show that this deployment has been the writer, because it may be a copy, too.
        """
        newest = self._newest_object
        is_writer = bool(self._allowed_cluster) or (newest is not None and newest.cluster == current.cluster)
        return self._holds_after_loss and not current.is_accepted and not is_writer

    def _fill_volume(self) -> bool:
        try:
            self._check_bucket()
        except OffsiteError:
            self._may_have_count = True
            raise
        newest, is_empty = self._newest_object, self._snapshots.newest() is None
        self._may_have_count = newest is not None
        # A rehearsal downloads from the bucket only once, because it has its own history from then on.
        if newest is not None and (is_empty or (self._may_have_newer_data and not self._is_read_only)):
            self._may_have_newer_data = True
            # Check the history again, because the controller may have reported its cluster since `_check_bucket` ran.
            if not self._history.is_known or self._other_history():
                return True
            self._download(newest)
        self._may_have_newer_data = False
        return True

    def _download(self, newest: StoredObject) -> None:
        try:
            if not self._is_read_only:
                self._history.adopt(newest)
            self._downloader.fill_volume(self._bucket.snapshots(since=BEGINNING))
        except FAILURES:
            self._is_readable = False
            raise

    def _check_bucket(self) -> None:
        """Look up the bucket's newest objects. Raises OSError and OffsiteError.

        OffsiteError is also raised if those objects belong to another history.
        """
        self._check_namespace()
        try:
            # An operator or a lifecycle rule may have deleted the snapshot that was the newest at the last check.
            stored_snapshots = self._newest and self._bucket.snapshots(since=self._newest.version)
            self._newest = next(iter(stored_snapshots or self._bucket.snapshots(since=BEGINNING)), None)
            self._newest_object = self._bucket.newest_object(self._newest)
            self._check_owner(self._newest)
        except OffsiteError:
            self._is_readable = False
            raise
        if self._is_read_only and self._newest_object:
            self._history.branch_off(self._newest_object)
        self._is_readable = True
        if other := self._other_history():
            self._allowed_cluster = 0
            advice = (
                f"{self._bucket.url} has another history of the count, in epoch {other.version.epoch}, so this "
                "deployment uploads nothing. To continue here, put the other deployment on hold, and run "
                "`ha-counter restore latest` in this one. Each counter then continues from the larger of its two "
                "totals. To keep the other deployment instead, see docs/recovery.md#merge-two-deployments"
            )
            raise OffsiteError(Reason.OTHER_DEPLOYMENT, add_flags(advice, {"--namespace": self._namespace}))

    def _check_namespace(self) -> None:
        """Raise OffsiteError in a copy of another namespace's manifests, which would pass for the bucket's owner."""
        if self._rendered_namespace not in ("", self._namespace):
            raise OffsiteError(
                Reason.OTHER_STACK,
                f"these manifests were rendered for {self._owner} in the namespace {self._rendered_namespace}, but run "
                f"in {self._namespace}, so they neither read nor write {self._bucket.url}. For another environment, "
                f"render a stack of its own, with `namespace` {self._namespace} and another offsiteUrl. If this is the "
                f"stack's only deployment, set its `namespace` to {self._namespace}, and render it again",
            )

    def _check_owner(self, newest: StoredSnapshot | None) -> None:
        """Raise OffsiteError if this stack must not use the bucket, judging by the owner of its newest snapshot."""
        url, stack = self._bucket.url, self._owner.partition("/")[2]
        if self._is_read_only:
            # A rehearsal with the owner's stack name would take over the bucket as soon as offsiteReadOnly is removed.
            if newest is None or newest.owner == self._owner:
                raise OffsiteError(
                    Reason.READ_ONLY,
                    f"{url} gets no uploads, and has {'the count of this stack' if newest else 'no count'}. A "
                    "rehearsal needs its own stack, and production's offsiteUrl. If this stack is production, "
                    f"run `pulumi config rm offsiteReadOnly --stack {stack}` (with HaCounter, remove the argument "
                    "offsite_read_only), and deploy again",
                )
        elif newest and newest.owner not in (self._owner, self._former_owner):
            self._allowed_cluster = 0
            raise OffsiteError(
                Reason.OTHER_STACK,
                f"{url} has the count of {newest.owner}, not of {self._owner}. Give this stack another offsiteUrl, or "
                "set offsiteReadOnly for a rehearsal. If you have renamed that stack to this one, or have stopped it "
                f"to take over its count, run `pulumi config set offsiteFormerOwner {newest.owner} --stack {stack}` "
                "(with HaCounter, set the argument offsite_former_owner). Then deploy again",
            )

    def _upload_snapshot_if_due(self, cluster: int) -> bool:
        newest = self._newest
        if (
            newest is not None
            and (newest.cluster, newest.owner) == (cluster, self._owner)
            and self._backlog.continues(cluster, newest.version.revision)
            and datetime.now(UTC) - newest.time < SNAPSHOT_LIFETIME
        ):
            return True
        # While journal uploads are failing, a snapshot upload would fail too, so don't take a snapshot for it.
        if time.monotonic() < self._next_upload or self._problems.of(_JOURNAL):
            return False
        try:
            if (snapshot := self._recent_snapshot(self._backlog)) is None or snapshot.cluster != cluster:
                return False
            file = self._snapshots.path(snapshot.name)
            self._newest = self._newest_object = self._bucket.add_snapshot(snapshot, file)
        except FAILURES:
            self._next_upload = time.monotonic() + RETRY_INTERVAL
            raise
        return True

    # The thread for the journal

    def _exchange_journal(self) -> bool:
        complete = self._follower.last_complete  # read before the backlog, so that its lines reach this revision
        if complete is None:
            return True
        is_writer = complete.cluster == self._allowed_cluster
        if is_writer:
            self._upload_backlog(complete)
            newest = self._newest
            if newest and self._backlog.continues(newest.cluster, newest.version.revision):
                self._complete_at = complete.as_of
        if complete.count_epoch and (complete.is_taking_over if is_writer else self._awaits_resume):
            self._check_takeover(complete)
        return True

    def _check_takeover(self, current: CountAtRevision) -> None:
        if self._takeover is None or self._takeover.count_epoch != current.count_epoch:
            self._takeover = Takeover(self._bucket, self._downloader, self._follower.etcd, current, STOP_TIME)
        self._takeover.check(current, self._newest_object)

    def _upload_backlog(self, complete: CountAtRevision) -> None:
        if lines := self._backlog.lines(complete.cluster):
            last_revision = lines[-1][0]
            content = b"".join(line for _, line in lines)
            self._bucket.add_piece(DataVersion(complete.epoch, last_revision), complete.cluster, content)
            self._backlog.remove(complete.cluster, last_revision)
