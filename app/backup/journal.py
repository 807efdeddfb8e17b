"""The journal of all changes in etcd, with one line per revision (`member/journal.py` defines the line format).

Each file holds consecutive changes, starting after the revision in its name. A new file is started after each failure,
and with each snapshot so that old files can be deleted. If two backup pods run at once, each writes its own files.
"""

import base64
import os
import re
import secrets
import threading
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import BinaryIO

from aetcd.rpc import Event

from backup.backlog import Backlog
from etcd import keys
from member import journal
from member.journal import Changes
from service import files

_FILE_NAME = re.compile(r"journal-C(?P<cluster>[0-9a-f]{16})-A(?P<after>[0-9]{20})-[0-9a-z]+")


class Journal:
    """The journal of the running cluster. Thread-safe. All methods raise OSError.

    Attributes:
        cluster: The etcd cluster ID. It is 0 initially and after a failure, until `begin` is called.
        start_revision: The journal has all changes after this revision.
        revision: The newest revision that was written.
        synced_revision: The newest revision that is on the disk.
        file_size: The bytes in the current file.
    """

    def __init__(self, folder: Path, backlog: Backlog | None = None) -> None:
        """Store the journal in `folder`. If `backlog` is given, each line is also added to it."""
        self.cluster = self.start_revision = self.revision = self.synced_revision = self.file_size = 0
        self._folder = folder
        self._backlog = backlog
        self._file: BinaryIO | None = None
        self._lock = threading.Lock()

    def begin(self, cluster: int, after: int) -> None:
        """Start a cluster's journal with the first change that follows revision `after`."""
        self.rotate()
        if self._backlog is not None:
            self._backlog.begin(cluster, after)
        self.start_revision = self.revision = self.synced_revision = after
        self.cluster = cluster

    def rotate(self) -> None:
        """Close the file, so that a new one begins with the next revision."""
        with self._locked_file() as file:
            if file is not None:
                _sync(file)
                file.close()
            self._file, self.file_size = None, 0

    def write(self, revision: int, events: Iterable[Event]) -> None:
        """Append a revision's changes. Blocks while the volume hangs."""
        content = encode_revision(revision, events)
        with self._locked_file() as file:
            if not self.cluster:
                raise OSError("the journal was interrupted, and a new one has not begun yet")
            if file is None:
                file = self._file = (self._folder / _new_name(self.cluster, self.revision)).open("xb")
            self.file_size += file.write(content)
            if self._backlog is not None:
                self._backlog.add(revision, content)
            self.revision = revision

    def sync(self) -> None:
        with self._locked_file() as file:
            if file is not None:
                _sync(file)
            self.synced_revision = self.revision
            if self._backlog is not None and self.cluster:
                self._backlog.note_synced(self.revision)

    def remove_old(self, cluster: int, needed_after: int) -> int:
        """Delete other clusters' files, and files that aren't needed to replay the changes after `needed_after`.

        Returns the size of all remaining files in bytes.
        """
        # List the deletion candidates first, so that a file created during this cleanup is not deleted.
        journal_files = [path for path in self._folder.iterdir() if _FILE_NAME.fullmatch(path.name)]
        cluster_files = _cluster_files(self._folder, cluster)
        # The first needed change is in the last file that starts at or before `needed_after`. Two backup pods may each
        # have written such a file.
        first_needed = max((after for after, _ in cluster_files if after <= needed_after), default=0)
        kept = {path for after, path in cluster_files if after >= first_needed}
        for path in journal_files:
            if path not in kept:
                path.unlink(missing_ok=True)
        return sum(path.stat().st_size for path in kept)

    @contextmanager
    def _locked_file(self) -> Iterator[BinaryIO | None]:
        """Lock and yield the open file, or None. An OSError ends the journal, because the file's state is unknown."""
        with self._lock:
            try:
                yield self._file
            except OSError:
                self.cluster, self._file, self.file_size = 0, None, 0
                raise


def encode_revision(revision: int, events: Iterable[Event]) -> bytes:
    """Return the journal's line for a revision."""
    return journal.encode(
        revision,
        {
            _encode_base64(one.kv.key): None if one.type == Event.DELETE else _encode_base64(one.kv.value)
            for one in events
        },
    )


def changes_after(folder: Path, cluster: int, revision: int) -> Iterator[tuple[int, Changes]]:
    """Yield a cluster's changes after a revision, up to the first gap. Raises OSError."""
    for after, path in _cluster_files(folder, cluster):
        if after > revision:
            return
        # If a concurrent cleanup has deleted the file, it held no changes after this revision.
        with suppress(FileNotFoundError), path.open("rb") as file:
            for number, changes in journal.decode(file):
                if number > revision:
                    revision = number
                    yield number, changes


def totals_after(totals: Mapping[str, int | None], revisions: Iterable[tuple[int, Changes]]) -> dict[str, int | None]:
    """Apply the changes to `totals`, and return the result, keyed by counter name. An invalid total is None."""
    result = dict(totals)
    for name, value in changed_totals(revisions):
        if value is None:
            result.pop(name, None)
        else:
            result[name] = keys.parse_total(value)
    return result


def changed_totals(revisions: Iterable[tuple[int, Changes]]) -> Iterator[tuple[str, bytes | None]]:
    """Yield the counter's name and the etcd value for each change of a total. The value is None for a deletion."""
    for _, changes in revisions:
        for encoded_key, value in changes.items():
            if (key := base64.b64decode(encoded_key)).startswith(keys.TOTAL_PREFIX):
                yield keys.counter_name(key), None if value is None else base64.b64decode(value)


@cache
def last_revision(folder: Path, cluster: int, revision: int) -> int:
    """Return the last revision that the journal reaches from `revision` without a gap. Raises OSError.

    The result is cached, because reading the journal takes seconds.
    """
    return max([revision, *(number for number, _ in changes_after(folder, cluster, revision))])


def add_file(folder: Path, cluster: int, after: int, source: Path) -> None:
    """Copy `source`, which holds a cluster's changes since revision `after`, into the journal. Raises OSError."""
    files.write(folder / _new_name(cluster, after), files.read(source))
    last_revision.cache_clear()


def _new_name(cluster: int, after: int) -> str:
    return f"journal-C{cluster:016x}-A{after:020}-{secrets.token_hex(4)}"


def _cluster_files(folder: Path, cluster: int) -> list[tuple[int, Path]]:
    """Return a cluster's files, the oldest first, each with the revision after which it begins."""
    names = {path: match for path in folder.iterdir() if (match := _FILE_NAME.fullmatch(path.name))}
    return sorted((int(name["after"]), path) for path, name in names.items() if int(name["cluster"], 16) == cluster)


def _sync(file: BinaryIO) -> None:
    file.flush()
    os.fsync(file.fileno())


def _encode_base64(content: bytes) -> str:
    return base64.b64encode(content).decode()
