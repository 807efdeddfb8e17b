"""An in-memory buffer of journal lines awaiting upload to the bucket. Rereading the volume would cost much more."""

import threading
from collections import deque

# Above this size, the oldest lines are dropped, and a new snapshot has to be uploaded instead.
MAX_BYTES = 16 << 20


class Backlog:
    """The newest journal lines of one cluster, held in memory. Thread-safe."""

    def __init__(self) -> None:
        self._cluster = self._start_revision = self._synced_revision = self._bytes = 0
        self._lines: deque[tuple[int, bytes]] = deque()
        self._lock = threading.Lock()

    def begin(self, cluster: int, after: int) -> None:
        """Drop all lines, and start collecting the changes of `cluster` that follow revision `after`."""
        with self._lock:
            self._cluster, self._bytes = cluster, 0
            self._start_revision = self._synced_revision = after
            self._lines.clear()

    def add(self, revision: int, line: bytes) -> None:
        with self._lock:
            self._lines.append((revision, line))
            self._bytes += len(line)
            while self._bytes > MAX_BYTES:
                self._start_revision = self._remove_oldest()

    def note_synced(self, revision: int) -> None:
        """Allow the upload of the lines up to this revision, which are on the snapshot volume now.

        If the bucket got ahead of the volume, a restore would need its journal, and so begin a new count epoch.
        """
        with self._lock:
            self._synced_revision = revision

    def continues(self, cluster: int, revision: int) -> bool:
        """Return whether the backlog continues from this cluster's revision, with no lines missed or dropped."""
        with self._lock:
            return cluster == self._cluster and revision >= self._start_revision

    def lines(self, cluster: int) -> list[tuple[int, bytes]]:
        """Return a cluster's lines that may be uploaded, each with its revision."""
        with self._lock:
            lines = self._lines if cluster == self._cluster else ()
            return [(revision, line) for revision, line in lines if revision <= self._synced_revision]

    def remove(self, cluster: int, last_revision: int) -> None:
        """Remove a cluster's lines up to `last_revision`, once they have been uploaded."""
        with self._lock:
            while cluster == self._cluster and self._lines and self._lines[0][0] <= last_revision:
                self._remove_oldest()

    def _remove_oldest(self) -> int:
        """Remove the oldest line, and return its revision."""
        revision, line = self._lines.popleft()
        self._bytes -= len(line)
        return revision
