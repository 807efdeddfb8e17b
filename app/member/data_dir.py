"""The data dirs on a member's volume. Each has etcd's data, and a marker file that names the epoch of the data.

etcd runs in `data`. The previous data dir is kept as `data.old`. A new data dir is built as `data.new`, and renamed
when it is complete. So `data` and `data.old` are never incomplete, no matter when the member is killed.

Only the database of `data.old` is ever used again, so its Raft log is emptied. The log can be larger than the database.
"""

import errno
import json
import os
import shutil
from contextlib import suppress
from functools import cache
from pathlib import Path

from member.standalone_etcd import revision_of
from service import files

_MARKER = "marker"

# Suffixes of files and folders that a killed member or an earlier release may have left.
_LEFTOVERS = ("new", "file", "journal", "gone", "saved", "copy", "starts", "replaced")

# etcd needs this much free space to continue: one segment of its Raft log.
_MIN_FREE_BYTES = 64 << 20

# The size of a Raft log segment. A new log has two: the current one, and the next one, which etcd allocates in advance.
# A running member keeps the previous one, too, until its next Raft snapshot (`--max-wals` in `command.py`).
_SEGMENT_BYTES = 64_000_000

# Bytes that a file may take beyond its size, for the file system's own records.
_DOWNLOAD_MARGIN = 8 << 20


class DataDir:
    """A member's data dir, and its previous data dir (`aside`). All methods may raise OSError."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.aside = self.sibling("old")

    def sibling(self, suffix: str) -> Path:
        return self.path.with_name(f"{self.path.name}.{suffix}")

    def remove_leftovers(self) -> None:
        """Remove temporary files and folders that a killed member has left behind."""
        for path in [*map(self.sibling, _LEFTOVERS), *_raft_log_in(self.path).glob("*.tmp")]:
            if path.is_dir():
                shutil.rmtree(path)
            path.unlink(missing_ok=True)
        self._empty_old_raft_log()

    def make_new(self) -> Path:
        """Create an empty `data.new`, which `activate_new` activates later, and return its path."""
        self.remove_leftovers()
        new = self.sibling("new")
        # etcd logs a warning if other users may read its data dir.
        new.mkdir(mode=0o700, parents=True)
        return new

    def activate_new(self, epoch: int) -> None:
        """Replace the data dir with `data.new`, and mark its data as belonging to `epoch`."""
        new = self.sibling("new")
        # The marker is written last, and synced, so a data dir that has one is complete.
        files.write(new / _MARKER, [json.dumps({"epoch": epoch}).encode()])
        self.set_aside()
        new.rename(self.path)
        files.sync_folder(self.path.parent)

    def set_aside(self) -> None:
        """Rename the data dir to `aside`, so that etcd can't start on it. If the dir has no data, remove it instead."""
        if epoch_of(self.path) is None:
            self._remove(self.path)
        else:
            self._remove(self.aside)
            self.path.rename(self.aside)
            files.sync_folder(self.path.parent)
            self._empty_old_raft_log()

    def discard(self) -> None:
        """Remove the data dir, and keep `aside`."""
        self._remove(self.path)

    def make_space_for_download(self, size: int) -> None:
        """Ensure that a file of this size fits, and can be restored. Keeps `aside` if the file fits beside it."""
        self._require_space(2 * size + 2 * _SEGMENT_BYTES, may_remove_aside=True)
        if self.free_bytes() < size + _DOWNLOAD_MARGIN:
            self._remove(self.aside)

    def make_space_for_restore(self, size: int, *, may_remove_aside: bool) -> None:
        """Ensure that `size` bytes and a new Raft log fit. Removes `aside` only if that is necessary, and enough."""
        needed = size + 2 * _SEGMENT_BYTES
        self._require_space(needed, may_remove_aside=may_remove_aside)
        if self.free_bytes() < needed:
            self._remove(self.aside)

    def make_space_for_etcd(self, quota: int) -> None:
        """Remove `aside` if etcd may need its space.

        etcd has its database twice while it defragments, and while it receives a Raft snapshot.
        """
        if self.is_full() or self.free_bytes() + _size_of(self.path) < 2 * quota + 3 * _SEGMENT_BYTES:
            self._remove(self.aside)

    def is_full(self) -> bool:
        """Return whether etcd would fail because the volume is full."""
        return self.free_bytes() < _MIN_FREE_BYTES

    def free_bytes(self) -> int:
        return shutil.disk_usage(self.path.parent).free

    def _require_space(self, needed: int, *, may_remove_aside: bool) -> None:
        available = self.free_bytes() + (_size_of(self.aside) if may_remove_aside else 0)
        if available < needed:
            raise OSError(errno.ENOSPC, f"the restore needs {needed >> 20} MiB, but only {available >> 20} are free")

    def _empty_old_raft_log(self) -> None:
        """Empty the Raft log files in `aside`, but keep them, because all releases recognize a data dir by them."""
        for segment in _raft_log_in(self.aside).glob("*"):
            os.truncate(segment, 0)

    def _remove(self, folder: Path) -> None:
        """Remove a folder. It is renamed first, so that a partly removed folder is never mistaken for a data dir."""
        if files.exists(folder):
            trash = self.sibling("gone")
            if files.exists(trash):
                shutil.rmtree(trash)
            folder.rename(trash)
            shutil.rmtree(trash)


def revision_in(data_dir: Path) -> int:
    """Return the newest revision in a data dir, or 0 if it has no database yet. Raises like `revision_of`."""
    database = database_in(data_dir)
    return _cached_revision(database, database.stat().st_ino) if files.exists(database) else 0


@cache
def _cached_revision(database: Path, _inode: int) -> int:
    """Read the revision of each database only once. A new database has a new inode."""
    return revision_of(database)


def database_in(data_dir: Path) -> Path:
    return data_dir / "member" / "snap" / "db"


def _raft_log_in(data_dir: Path) -> Path:
    return data_dir / "member" / "wal"


def _size_of(folder: Path) -> int:
    return sum(path.stat().st_size for path in folder.rglob("*"))


def epoch_of(data_dir: Path) -> int | None:
    """Return the epoch of the data in a data dir, or None if it has no data. Raises OSError."""
    wal_files: list[Path] = []
    with suppress(FileNotFoundError):
        # On a failing disk, `glob` would not raise an error, but find no files.
        wal_files = [*_raft_log_in(data_dir).iterdir()]
    if not any(path.suffix == ".wal" for path in wal_files):
        return None
    with suppress(FileNotFoundError, ValueError, KeyError):
        return int(json.loads((data_dir / _MARKER).read_text(encoding="utf-8"))["epoch"])
    return 0  # without a valid marker, the data counts as older than any other data
