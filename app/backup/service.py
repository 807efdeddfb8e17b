"""The backup service, which takes scheduled snapshots and handles client requests."""

import logging
import shutil
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from datetime import timedelta
from itertools import starmap
from pathlib import Path
from typing import Any

from backup import import_export, legacy_log, member_snapshot
from backup.backlog import Backlog
from backup.follower import Follower
from backup.journal import Journal, changes_after, totals_after
from backup.metrics import Metrics
from backup.offsite.offsite import Offsite
from backup.overview import Overview
from backup.problems import FAILURES, Problems, SnapshotError, UnknownSnapshotError
from backup.settings import Settings
from backup.snapshots import MIN_FREE_SHARE, Snapshot, Snapshots
from backup.volume_check import report_hanging_volume
from member.journal import encode
from member.standalone_etcd import DataOperationError
from service import files

_log = logging.getLogger(__name__)

# Seconds between iterations of the snapshot thread's loop.
_LOOP_INTERVAL = 1.0

# Seconds between cleanups. It is also the delay before a failed snapshot is retried.
CLEANUP_INTERVAL = 60.0

# The journal is kept for this many of the newest snapshots, because one of them may turn out to be damaged.
_SNAPSHOTS_WITH_JOURNAL = 3

# A journal of fewer bytes is no reason for an early snapshot. It takes seconds to replay.
_MIN_LONG_JOURNAL = 16 << 20

# If the newest snapshot is older than this when an upload to the bucket is due, take a new snapshot first.
_MAX_AGE_FOR_BUCKET = timedelta(minutes=10)


class Backup:
    """Takes snapshots in a background thread. Thread-safe.

    Methods raise SnapshotError if they fail, or if the volume has not been read yet.

    Attributes:
        exported: The path of the last exported file, by the file's name.
        max_upload_bytes: The size of the largest file that a member can restore.
        summary: The state of snapshots and journal.
    """

    def __init__(self, settings: Settings, metrics: Metrics) -> None:
        self._settings = settings
        self._metrics = metrics
        self._problems = Problems(metrics)
        self._snapshots = Snapshots(settings.snapshots_dir)
        backlog = Backlog() if settings.offsite_url else None
        self._journal = Journal(settings.snapshots_dir, backlog)
        self._follower = Follower(settings.etcd_endpoints, metrics, self._journal, self._problems)
        self._is_loaded = threading.Event()
        self._write_lock = threading.Lock()
        self._stopping = threading.Event()
        settings.scratch_dir.mkdir(parents=True, exist_ok=True)
        self.exported: Mapping[str, Path] = {}
        self.max_upload_bytes = settings.max_upload_bytes
        self._offsite: Offsite | None = None
        if backlog is not None:
            self._offsite = Offsite(
                settings,
                self._snapshots,
                self._write_lock,
                self._recent_snapshot,
                self._follower,
                backlog,
                self._problems,
            )
        self.summary = Overview(self._snapshots, self._journal, self._follower, self._problems, self._offsite)
        self.summary.set_gauges(metrics)
        metrics.snapshot_interval.set(settings.snapshot_interval)
        self._snapshot_thread = threading.Thread(target=self._maintain_snapshots, name="snapshots", daemon=True)
        self._snapshot_thread.start()
        threading.Thread(
            target=report_hanging_volume,
            args=(settings.snapshots_dir, self._problems, self._stopping),
            name="volume",
            daemon=True,
        ).start()

    def close(self) -> None:
        self._stopping.set()
        self._follower.close()
        self._snapshot_thread.join(2 * _LOOP_INTERVAL)

    # Client requests

    def note_record(self, cluster: int, epoch: int) -> None:
        """Remember the cluster ID and epoch from the controller's record. Call this before sending the overview."""
        self._require_loaded()
        if self._offsite is not None:
            self._offsite.note_record(cluster, epoch)

    def overview(self, needed: str = "") -> dict[str, Any]:
        """Return the snapshot and journal status. Keep the snapshot `needed` until a later call names another one."""
        self._require_loaded()
        self._snapshots.needed = needed or self._snapshots.needed
        if self._offsite is not None and self._offsite.is_filling_volume:
            progress = self._offsite.status()["problem"] or "see its log for the progress"
            raise SnapshotError(f"the backup service is checking its bucket for newer data: {progress}")
        return self.summary.describe_all()

    def is_leader(self, member: str) -> bool:
        """Return whether this member is the leader. Raises EtcdError."""
        return any(member_snapshot.is_leader(one) for one in self._settings.etcd_endpoints if one.host == member)

    def take_snapshot(self, reason: str) -> Snapshot:
        """Take a snapshot, and return it once it is saved and verified."""
        self._require_loaded()
        try:
            with self._write_lock, self._scratch_file() as local:
                # Start a new journal file, so that the earlier files can be deleted once they are no longer needed.
                self._journal.rotate()
                content = member_snapshot.download(self._settings.etcd_endpoints, local)
                snapshot = self._snapshots.add(local, reason, content)
        except FAILURES as error:
            self._metrics.snapshots.labels(reason, "failed").inc()
            self._problems.begin("snapshot", error)
            raise SnapshotError(files.explain_error(error)) from error
        self._metrics.snapshots.labels(reason, "saved").inc()
        self._metrics.proofs.labels("proven").inc()
        self._problems.end("snapshot")
        counts = f"count {snapshot.count}, {snapshot.named_counters} named counters with a sum of {snapshot.named_sum}"
        _log.info("snapshot %s (%s): revision %d, %s", snapshot.name, reason, snapshot.revision, counts)
        return snapshot

    def find_snapshot(self, name: str) -> Snapshot:
        """Return the snapshot with this name, or the newest one for "latest"."""
        self._require_loaded()
        snapshot = self._snapshots.newest() if name == "latest" else self._snapshots.usable.get(name)
        if snapshot is None:
            names = ", ".join(self._snapshots.usable) or "none"
            raise UnknownSnapshotError(f"There is no snapshot {name[:80]!r}. Available snapshots: {names}.")
        return snapshot

    def verified_file(self, snapshot: Snapshot) -> Path:
        """Verify a snapshot, and return the path of its file. Also raises OSError."""
        try:
            self._snapshots.verify(snapshot)
        except ValueError as error:
            self._snapshots.mark_unusable(snapshot.name, str(error))
            self._metrics.proofs.labels("failed").inc()
            _log.warning("can't use snapshot %s: %s", snapshot.name, error)
            raise SnapshotError(f"{snapshot.name}: {error}") from None
        return self._snapshots.path(snapshot.name)

    def journal_after(self, snapshot: Snapshot) -> Iterator[bytes]:
        """Yield the journal lines that follow a snapshot. An uploaded snapshot has none. Raises OSError."""
        return starmap(encode, changes_after(self._settings.snapshots_dir, snapshot.cluster, snapshot.revision))

    def totals_in(self, name: str) -> dict[str, int | None]:
        """Return a snapshot's totals, keyed by counter name. With "latest", also apply the journal's later changes.

        Also raises OSError.
        """
        snapshot, settings = self.find_snapshot(name), self._settings
        file = self.verified_file(snapshot)
        try:
            with self._write_lock:
                totals = import_export.totals_in(file, settings.scratch_dir, settings.identity)
        except DataOperationError as error:
            raise SnapshotError(f"{snapshot.name}: {error}") from error
        if name != "latest":
            return totals
        return totals_after(totals, changes_after(settings.snapshots_dir, snapshot.cluster, snapshot.revision))

    def totals_in_bucket(self) -> dict[str, int | None]:
        """Return the bucket's current totals, keyed by counter name. Raises FAILURES."""
        if self._offsite is None:
            raise SnapshotError("the backup service has no bucket: offsiteUrl is not set")
        return self._offsite.read_totals()

    def export(self, name: str) -> dict[str, Any]:
        """Create a file to restore a deployment from. With "latest", also apply the journal's later changes.

        Also raises OSError.
        """
        snapshot, settings = self.find_snapshot(name), self._settings
        file = self.verified_file(snapshot)
        lines: Iterable[bytes] = ()
        if name == "latest":
            with suppress(*FAILURES):  # if etcd is unreachable, export the journal as it is
                self._follower.catch_up()
            lines = self.journal_after(snapshot)
        try:
            with self._write_lock:
                self.exported = {}
                target = settings.scratch_dir / "exported.db"
                content = import_export.export(file, lines, target, settings.scratch_dir, settings.identity)
                sha256, size = files.sha256(target), target.stat().st_size
                export_name = f"export-{sha256[:12]}"
                self.exported = {export_name: target}
        except DataOperationError as error:
            self._metrics.restore_files.labels("failed").inc()
            raise SnapshotError(f"{snapshot.name}: {error}") from error
        self._metrics.restore_files.labels("made").inc()
        counts = {"count": content.count, "named_counters": content.named_counters, "named_sum": content.named_sum}
        return {"name": export_name, "sha256": sha256, "size": size, "source": snapshot.name, **counts}

    def upload(self, parts: Iterator[bytes]) -> Snapshot:
        """Save a snapshot that was taken elsewhere.

        Raises DataOperationError if etcd can't start from it, and OSError.
        """
        self._require_loaded()
        try:
            with self._write_lock, self._scratch_file() as local:
                member_snapshot.write_verified(parts, local)
                content = import_export.verify(local, self._settings.scratch_dir, self._settings.identity)
                return self._snapshots.add(local, "upload", content)
        except DataOperationError:
            self._metrics.failures.labels("upload").inc()
            raise

    @contextmanager
    def _scratch_file(self) -> Iterator[Path]:
        """Yield a path for a new snapshot, and delete the file afterwards. The caller must hold the write lock."""
        path = self._settings.scratch_dir / "new.db"
        try:
            yield path
        finally:
            path.unlink(missing_ok=True)

    def _recent_snapshot(self, backlog: Backlog) -> Snapshot | None:
        """Return a recent, verified snapshot from which the backlog continues, taking a new snapshot if necessary.

        Returns None if `_maintain_snapshots` is about to take a snapshot.
        """
        snapshot = self._snapshots.newest()
        if snapshot is None or not self._journal.cluster or self._snapshot_reason():
            return None
        if snapshot.age > _MAX_AGE_FOR_BUCKET or not backlog.continues(snapshot.cluster, snapshot.revision):
            snapshot = self.take_snapshot("schedule")
        self.verified_file(snapshot)
        return snapshot

    # The thread that takes snapshots

    def _maintain_snapshots(self) -> None:
        """Take snapshots when they are due, and delete old ones, until the service stops."""
        while not self._attempt("volume", self._load_volume):
            if self._stopping.wait(_LOOP_INTERVAL):
                return
        self._is_loaded.set()
        self._follower.start()
        if self._offsite is not None:
            self._offsite.start(self._stopping)
        next_snapshot, failed_reason = time.monotonic() + self._settings.snapshot_interval, ""
        # Delay the first cleanup, so that the controller has time to name the snapshot that it needs.
        next_cleanup = time.monotonic() + CLEANUP_INTERVAL
        while not self._stopping.wait(_LOOP_INTERVAL):
            # If the journal has no base snapshot, take one immediately. Each attempt reads all of etcd's data, so after
            # a failure, wait before retrying for the same reason.
            reason = self._snapshot_reason() or "schedule"
            is_due = time.monotonic() >= next_snapshot or self._is_journal_long()
            if is_due or reason not in ("schedule", failed_reason):
                next_snapshot, failed_reason = time.monotonic() + CLEANUP_INTERVAL, reason
                with suppress(SnapshotError):  # `take_snapshot` has already logged the error
                    self.take_snapshot(reason)
                    next_snapshot, failed_reason = time.monotonic() + self._settings.snapshot_interval, ""
            if time.monotonic() >= next_cleanup:
                self._attempt("retention", self._clean_up)
                # Measure even if the cleanup has failed, because that is when the volume fills up.
                with suppress(OSError):  # the snapshots and the journal then fail, too, and report it
                    self._measure_volume()
                next_cleanup = time.monotonic() + CLEANUP_INTERVAL
            self._verify_next()

    def _attempt(self, kind: str, work: Callable[[], None]) -> bool:
        """Run `work`, record the outcome in `_problems` under `kind`, and return whether it succeeded."""
        try:
            work()
        except FAILURES as error:
            self._problems.begin(kind, error)
            return False
        self._problems.end(kind)
        return True

    def _snapshot_reason(self) -> str:
        """Return the reason for taking a base snapshot for the journal, or "" if none is needed."""
        cluster, start_revision = self._journal.cluster, self._journal.start_revision
        snapshot_revisions = self._snapshots.revisions_of(cluster)
        if not cluster or (snapshot_revisions and snapshot_revisions[-1] >= start_revision):
            return ""
        return "log" if snapshot_revisions else "epoch"

    def _is_journal_long(self) -> bool:
        """Return whether the journal has outgrown the last snapshot.

        Replaying it would make a restore slow, and its revisions could overflow the members' volumes.
        """
        newest = self._snapshots.newest()
        return newest is not None and self._journal.file_size > max(newest.size // 4, _MIN_LONG_JOURNAL)

    def _verify_next(self) -> None:
        """Verify one snapshot from before this process started. Verifying all of them at once would take a minute."""
        unverified = [one for one in self._snapshots.usable.values() if one.name not in self._snapshots.verified]
        if unverified:
            with suppress(SnapshotError, OSError):
                self.verified_file(unverified[-1])

    def _load_volume(self) -> None:
        """Load the snapshot list from the volume, and log the unusable snapshots."""
        legacy_log.migrate(self._settings.snapshots_dir)
        self._snapshots.reload()
        for name, reason in self._snapshots.unusable.items():
            _log.warning("can't use snapshot %s: %s", name, reason)

    def _clean_up(self) -> None:
        """Delete old snapshots and journal files."""
        with self._write_lock:
            self._snapshots.reload()
            for name in self._snapshots.remove_old():
                self._metrics.early_deletions.inc()
                limit = f"{1 - MIN_FREE_SHARE:.0%}"
                _log.warning(
                    "retention is shortened, because the snapshot volume is over %s full: deleted %s", limit, name
                )
        cluster = self._journal.cluster
        if cluster and (revisions := self._snapshots.revisions_of(cluster)):
            self._metrics.log_bytes.set(self._journal.remove_old(cluster, revisions[-_SNAPSHOTS_WITH_JOURNAL:][0]))

    def _measure_volume(self) -> None:
        volume = shutil.disk_usage(self._settings.snapshots_dir)
        self._metrics.volume_size.set(volume.total)
        self._metrics.volume_free.set(volume.free)

    def _require_loaded(self) -> None:
        if not self._is_loaded.is_set():
            raise SnapshotError(
                "the backup service has not read its volume yet: "
                f"{self._problems.of('volume') or 'try again in a few seconds'}"
            )
