"""The way back from the bucket: its best data are put on backup's volume, as a snapshot and a file of the journal.

The controller and the members then find them there, like any others.
"""

import base64
import logging
import shutil
import threading
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from backup import import_export, member_snapshot
from backup.count_at_revision import CountAtRevision
from backup.journal import add_file, last_revision
from backup.offsite.bucket import BEGINNING, Bucket, OffsiteError, Reason, StoredPiece, StoredSnapshot
from backup.settings import Settings
from backup.snapshots import Snapshot, Snapshots
from etcd import keys
from member import journal
from member.journal import Changes
from member.messages import DataVersion
from member.standalone_etcd import BadDataError
from service import files
from service.epochs import Epoch, View

_log = logging.getLogger(__name__)

# The log shows the progress after so many pieces. An hour has up to 1,200.
_PIECES_PER_REPORT = 100


class Downloader:
    """Fills backup's volume from the bucket. For use by one thread.

    Attributes:
        last_epoch: The epoch of the newest piece of the journal that was seen, or 0.
    """

    def __init__(self, settings: Settings, bucket: Bucket, snapshots: Snapshots, write_lock: threading.Lock) -> None:
        """`write_lock` is held while files are added to the volume, but never while the bucket is called."""
        self.last_epoch = 0
        self._identity = settings.identity
        self._scratch = settings.scratch_dir / "offsite"
        self._bucket = bucket
        self._snapshots = snapshots
        self._write_lock = write_lock
        self._damaged: set[str] = set()

    def fill_volume(self, stored_snapshots: Sequence[StoredSnapshot]) -> None:
        """Add what the bucket has beyond the volume's data. `stored_snapshots` are the bucket's, the newest first.

        Raises FAILURES, also if the bucket has data, but the volume is left without a snapshot.
        """
        self._scratch.mkdir(exist_ok=True)
        try:
            file, own = self._scratch / "snapshot.db", self._snapshots.newest()
            if content := self._download_newer_snapshot(stored_snapshots, file):
                # The journal comes first. Without it, the snapshot would pass for all that there is.
                self._add_journal(content.cluster, DataVersion(content.epoch, content.revision))
                with self._write_lock:
                    self._snapshots.add(file, "offsite", content)
            elif own is not None:
                end = last_revision(self._snapshots.folder, own.cluster, own.revision)
                self._add_journal(own.cluster, DataVersion(own.epoch, end))
            elif stored_snapshots or any(self._bucket.pieces(BEGINNING)):
                detail = f"all {len(stored_snapshots)} are damaged" if stored_snapshots else "it has only a journal"
                raise OffsiteError(Reason.DAMAGED, f"{self._bucket.url}: {detail}")
        finally:
            shutil.rmtree(self._scratch, ignore_errors=True)

    def _download_newer_snapshot(
        self, stored_snapshots: Sequence[StoredSnapshot], file: Path
    ) -> CountAtRevision | None:
        """Download the newest valid snapshot, and return its content, or None if the volume has one that is as new."""
        own = self._snapshots.newest()
        for stored in stored_snapshots:
            if own is not None and not _is_newer(stored, own):
                return None
            if stored.name in self._damaged:
                continue
            _log.info("downloading %s/%s", self._bucket.url, stored.name)
            try:
                member_snapshot.write_verified(self._bucket.read(stored.name), file)
                content = import_export.verify(file, self._scratch, self._identity)
            except BadDataError as error:
                _log.warning("can't use %s/%s: %s", self._bucket.url, stored.name, error)
                self._damaged.add(stored.name)
            else:
                return replace(content, epoch=stored.version.epoch, cluster=stored.cluster, as_of=stored.time)
        return None

    def _add_journal(self, cluster: int, after: DataVersion) -> None:
        """Add all changes after a version of this cluster's data to the volume's journal, even those after a gap.

        A line has whole totals, not differences. So the lines after a gap are right, and so are those of later epochs.
        """
        clusters = {after.epoch: cluster}  # two deployments may have begun an epoch with the same number
        pieces = [
            piece
            for piece in self._bucket.pieces(after)
            if clusters.setdefault(piece.version.epoch, piece.cluster) == piece.cluster
        ]
        if pieces:
            self.last_epoch, file = pieces[-1].version.epoch, self._scratch / "journal"
            files.write(file, _encode_as_incomplete(self._read_changes(pieces, after.revision), self.last_epoch))
            with self._write_lock:
                add_file(self._snapshots.folder, cluster, after.revision, file)

    def _read_changes(self, pieces: Sequence[StoredPiece], revision: int) -> Iterator[tuple[int, Changes]]:
        """Yield the changes after a revision. Pieces overlap if an upload was repeated."""
        for index, piece in enumerate(pieces):
            if index % _PIECES_PER_REPORT == 0:
                _log.info("downloading the journal: piece %d of %d", index + 1, len(pieces))
            for number, changes in journal.decode(b"".join(self._bucket.read(piece.name)).splitlines()):
                if number > revision:
                    _report_missing(range(revision + 1, number))
                    revision = number
                    yield number, changes
        _report_missing(range(revision + 1, pieces[-1].version.revision + 1))


def _is_newer(stored: StoredSnapshot, own: Snapshot) -> bool:
    """Return whether a snapshot is newer. Revisions of different clusters can't be compared."""
    return stored.version.revision > own.revision if stored.cluster == own.cluster else stored.version.epoch > own.epoch


def _report_missing(revisions: range) -> None:
    if revisions:
        _log.warning(
            "the bucket's journal lacks the revisions %d to %d: counters that changed last in these go back",
            revisions[0],
            revisions[-1],
        )


def _encode_as_incomplete(revisions: Iterator[tuple[int, Changes]], epoch: int) -> Iterator[bytes]:
    """Yield a line for each revision. The last one also says that the count has to be recovered from unknown data.

    Otherwise, replicas would merge only what is newer than the last line, and keep their count epoch in spite of a gap.
    """
    previous = next(revisions, None)
    if previous is None:
        return
    for current in revisions:
        yield journal.encode(*previous)
        previous = current
    revision, changes = previous
    key, value = (base64.b64encode(each).decode() for each in (keys.EPOCH, Epoch(epoch, 0, View()).encode()))
    yield journal.encode(revision, {**changes, key: value})
