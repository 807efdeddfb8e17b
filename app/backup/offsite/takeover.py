"""The takeover of a bucket that another deployment may still write to.

The other deployment goes on hold when its next check finds this deployment's first object. Until then, it uploads what
it counts. So the bucket shows both whether it has counted, and when it has had time to stop. No decision depends on
the time of an object, because the clocks of the bucket and of the two deployments may differ.
"""

import heapq
import math
import time
from typing import Any

from backup.count_at_revision import CountAtRevision, read_totals
from backup.journal import changed_totals
from backup.offsite.bucket import BEGINNING, Bucket, StoredObject, StoredPiece
from backup.offsite.download import Downloader
from etcd import keys
from etcd.member import MemberClient
from member import journal
from member.messages import DataVersion

# The status names at most this many of the counters that are behind.
MAX_NAMED = 10


class Takeover:
    """Compares the bucket's earlier history with etcd during one count epoch.

    Attributes:
        status: The result of the last check, or None before the first one. Any thread may read it. `is_complete` says
            whether the other deployment has had time to stop. `counted_until` is the Unix time of its newest totals, or
            None if it has counted nothing after this deployment's data. `behind` has the bucket's totals of the first
            counters that are lower here, and `behind_count` the number of all of them.
    """

    def __init__(
        self, bucket: Bucket, downloader: Downloader, etcd: MemberClient, current: CountAtRevision, stop_time: float
    ) -> None:
        """`stop_time` is the seconds that another deployment needs to notice the takeover, and to go on hold."""
        self.count_epoch = current.count_epoch
        self.status: dict[str, Any] | None = None
        self._bucket = bucket
        self._downloader = downloader
        self._etcd = etcd
        self._epoch, self._cluster = current.epoch, current.cluster
        self._stop_time = stop_time
        self._snapshot_version = self._journal_version = BEGINNING  # how far the earlier history has been read
        self._behind: dict[str, int | None] = {}  # the bucket's totals that etcd is not known to have reached
        self._totals_at = 0.0  # the Unix time of the last object with totals
        self._has_counted = False
        self._waiting_since = math.inf

    def check(self, current: CountAtRevision, newest: StoredObject | None) -> None:
        """Read the objects that are new since the last call, and update `status`. Raises FAILURES.

        `newest` is the bucket's newest known object.
        """
        listed_at = time.monotonic()
        self._read_new_snapshot()
        pieces = list(self._bucket.pieces(after=self._journal_version))
        for piece in filter(self._is_earlier, pieces):
            self._read_piece(piece)
        self._forget_reached_totals()
        self._has_counted |= bool(self._behind)
        if any(stored and stored.cluster == current.cluster for stored in (newest, *pieces)):
            self._waiting_since = min(self._waiting_since, time.monotonic())
        self.status = {
            "count_epoch": self.count_epoch,
            "is_complete": listed_at - self._waiting_since >= self._stop_time,
            "counted_until": self._totals_at if self._has_counted else None,
            "behind": dict(heapq.nsmallest(MAX_NAMED, self._behind.items())),
            "behind_count": len(self._behind),
        }

    def _is_earlier(self, stored: StoredObject) -> bool:
        # Both deployments may have begun an epoch with the same number.
        return stored.version.epoch <= self._epoch and stored.cluster != self._cluster

    def _read_new_snapshot(self) -> None:
        """Read the newest valid snapshot, unless it is known. After a gap in the journal, only it has the totals."""
        known = self._snapshot_version
        unread = [each for each in self._bucket.snapshots(known) if each.version > known and self._is_earlier(each)]
        if unread and (downloaded := self._downloader.read_snapshot(unread)):
            snapshot, totals = downloaded
            # A snapshot may arrive after journal pieces that are newer.
            larger = {name: total for name, total in self._behind.items() if (total or 0) > (totals.get(name) or 0)}
            self._behind = totals | larger
            self._snapshot_version = snapshot.version
            self._journal_version = max(self._journal_version, snapshot.version)
            self._note_totals(snapshot.time.timestamp())

    def _read_piece(self, piece: StoredPiece) -> None:
        lines = b"".join(self._bucket.read(piece.name)).splitlines()
        unread = (
            (revision, changes)
            for revision, changes in journal.decode(lines)
            if DataVersion(piece.version.epoch, revision) > self._journal_version
        )
        if totals := {name: keys.parse_total(value or b"") for name, value in changed_totals(unread)}:
            self._behind |= totals
            # A raise may have covered these totals already, but a client is still counting there.
            self._has_counted |= self.status is not None
            self._note_totals(piece.uploaded_at)
        self._journal_version = piece.version

    def _note_totals(self, timestamp: float) -> None:
        self._totals_at = max(self._totals_at, timestamp)
        self._waiting_since = math.inf  # start over, because a large upload delays the other deployment's check

    def _forget_reached_totals(self) -> None:
        """Keep only the counters whose total in the bucket is higher than in etcd."""
        if not self._behind:
            return
        for name, total in read_totals(self._etcd, revision=0):
            if (total or 0) >= (self._behind.get(name) or 0):
                self._behind.pop(name, None)
        self._behind = {name: total for name, total in self._behind.items() if total}
