"""Downloads from the bucket, for restores, merges and takeovers.

The bucket's newest valid data is stored on the snapshot volume, as a snapshot and a journal file. The controller and
the members then use these files like any other backup. If the data belongs to another history, only its totals are
read, and nothing is stored.
"""

import base64
import logging
import shutil
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from itertools import takewhile
from pathlib import Path

from backup import import_export, member_snapshot
from backup.journal import add_file, last_revision, totals_after
from backup.offsite.bucket import BEGINNING, Bucket, StoredObject, StoredSnapshot
from backup.offsite.errors import OffsiteError, Reason
from backup.settings import Settings
from backup.snapshots import Snapshot, Snapshots
from etcd import keys
from member import journal
from member.journal import Changes
from member.messages import DataVersion
from member.standalone_etcd import BadDataError
from service import files
from service.epochs import Epoch, View
from service.tls import Identity

_log = logging.getLogger(__name__)

# Log the download progress once per this many journal pieces. One hour produces up to 1,200 pieces.
_PIECES_PER_REPORT = 100


class Downloader:
    """Downloads the bucket's data. Each `stored_snapshots` argument lists the bucket's snapshots, newest first."""

    def __init__(self, settings: Settings, bucket: Bucket, snapshots: Snapshots, write_lock: threading.Lock) -> None:
        """`write_lock` is held while files are added to the volume, but never during a request to the bucket."""
        self._identity = settings.identity
        self._scratch = settings.scratch_dir / "offsite"
        self._scratch_lock = threading.Lock()
        self._bucket = bucket
        self._snapshots = snapshots
        self._write_lock = write_lock
        self._damaged: set[str] = set()
        # Cache the last snapshot's totals, because a download may take minutes and a merge reads the totals twice: for
        # the confirmation prompt, and for the new epoch.
        self._last_read: tuple[StoredSnapshot, dict[str, int | None]] | None = None

    def fill_volume(self, stored_snapshots: Sequence[StoredSnapshot]) -> None:
        """Download any data that is newer than the volume's, and add it to the volume.

        Raises FAILURES if the download fails, or if the volume still has no snapshot afterwards.
        """
        own = self._snapshots.newest()
        newer_snapshots = takewhile(lambda stored: own is None or _is_newer(stored, own), stored_snapshots)
        with self._scratch_file() as file:
            if downloaded := self._download_first_valid(newer_snapshots, file, import_export.verify):
                stored, content = downloaded
                content = replace(content, epoch=stored.version.epoch, cluster=stored.cluster, as_of=stored.time)
                # Add the journal before the snapshot. Otherwise the snapshot alone could be mistaken for the newest
                # data.
                self._add_journal(content.cluster, DataVersion(content.epoch, content.revision))
                with self._write_lock:
                    self._snapshots.add(file, "offsite", content)
            elif own is not None:
                end = last_revision(self._snapshots.folder, own.cluster, own.revision)
                self._add_journal(own.cluster, DataVersion(own.epoch, end))
            else:
                detail = f"all {len(stored_snapshots)} are damaged" if stored_snapshots else "it has only a journal"
                raise OffsiteError(Reason.DAMAGED, f"{self._bucket.url}: {detail}")

    def read_totals(self, stored_snapshots: Sequence[StoredSnapshot]) -> dict[str, int | None]:
        """Return the bucket's newest totals, from the journal alone if no snapshot is valid. Raises FAILURES."""
        with self._scratch_file() as file:
            if self._last_read is None or self._last_read[0] not in stored_snapshots[:1]:
                self._last_read = self._download_first_valid(stored_snapshots, file, import_export.totals_in)
            stored, totals = self._last_read or (StoredObject("", BEGINNING, 0), {})
        pieces = self._pieces_after(stored.cluster, stored.version)
        return totals_after(totals, self._read_changes(pieces, stored.version.revision) if pieces else ())

    def read_snapshot(
        self, stored_snapshots: Sequence[StoredSnapshot]
    ) -> tuple[StoredSnapshot, dict[str, int | None]] | None:
        """Return the first valid snapshot with its totals, or None if no snapshot is valid. Raises FAILURES."""

        def totals_in(file: Path, scratch: Path, identity: Identity | None) -> dict[str, int | None]:
            # An export or an upload may run meanwhile, and the memory suffices for only one standalone etcd.
            with self._write_lock:
                return import_export.totals_in(file, scratch, identity)

        with self._scratch_file() as file:
            return self._download_first_valid(stored_snapshots, file, totals_in)

    @contextmanager
    def _scratch_file(self) -> Iterator[Path]:
        """Yield a path for a snapshot in a temporary folder, which is locked for this thread and deleted afterwards."""
        with self._scratch_lock:
            self._scratch.mkdir(exist_ok=True)
            try:
                yield self._scratch / "snapshot.db"
            finally:
                shutil.rmtree(self._scratch, ignore_errors=True)

    def _download_first_valid[Content](
        self,
        stored_snapshots: Iterable[StoredSnapshot],
        file: Path,
        read: Callable[[Path, Path, Identity | None], Content],
    ) -> tuple[StoredSnapshot, Content] | None:
        """Download the first valid snapshot. Return it with the result of `read`, or None if no snapshot is valid."""
        for stored in stored_snapshots:
            if stored.name in self._damaged:
                continue
            _log.info("downloading %s/%s", self._bucket.url, stored.name)
            try:
                member_snapshot.write_verified(self._bucket.read(stored.name), file)
                return stored, read(file, self._scratch, self._identity)
            except BadDataError as error:
                _log.warning("can't use %s/%s: %s", self._bucket.url, stored.name, error)
                self._damaged.add(stored.name)
        return None

    def _add_journal(self, cluster: int, after: DataVersion) -> None:
        """Download this cluster's changes since the version `after`, and add them to the volume's journal."""
        if pieces := self._pieces_after(cluster, after):
            file, changes = self._scratch / "journal", self._read_changes(pieces, after.revision)
            files.write(file, _encode_as_incomplete(changes, pieces[-1].version.epoch))
            with self._write_lock:
                add_file(self._snapshots.folder, cluster, after.revision, file)

    def _pieces_after(self, cluster: int, after: DataVersion) -> Sequence[StoredObject]:
        """Return the journal pieces that follow this cluster's version `after`, including pieces beyond a gap.

        Journal lines hold absolute totals, not deltas, so lines after a gap or from later epochs are still correct.
        """
        clusters = {after.epoch: cluster}  # two deployments may have begun an epoch with the same number
        return [
            piece
            for piece in self._bucket.pieces(after)
            if clusters.setdefault(piece.version.epoch, piece.cluster) == piece.cluster
        ]

    def _read_changes(self, pieces: Sequence[StoredObject], revision: int) -> Iterator[tuple[int, Changes]]:
        """Yield the changes after a revision. Pieces overlap if an upload was retried."""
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
    """Return whether `stored` is newer than `own`. Across clusters, only epochs are comparable, not revisions."""
    return stored.version.revision > own.revision if stored.cluster == own.cluster else stored.version.epoch > own.epoch


def _report_missing(revisions: range) -> None:
    if revisions:
        _log.warning(
            "the bucket's journal lacks the revisions %d to %d: counters last changed in them are rolled back",
            revisions[0],
            revisions[-1],
        )


def _encode_as_incomplete(revisions: Iterator[tuple[int, Changes]], epoch: int) -> Iterator[bytes]:
    """Yield a journal line for each revision. The last line also marks the count as being recovered from unknown data.

    Without that mark, replicas would merge only values newer than the last line, and would keep their count epoch even
    if the journal has a gap.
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
