"""The takeover of a bucket that another deployment may still write to.

The other deployment goes on hold when its next check finds this deployment's first object. Until then, it uploads what
it counts. So the journal in the bucket shows both whether it has counted, and when it has had time to stop.
"""

import base64
import math
import time
from typing import Any

from aetcd.rpc import RangeRequest

from backup.count_at_revision import CountAtRevision
from backup.offsite.bucket import BEGINNING, Bucket, StoredObject, StoredPiece
from etcd import keys
from etcd.member import MemberClient
from member import journal


class Takeover:
    """Watches the bucket during one count epoch. All methods but `status` raise FAILURES, and are for one thread."""

    def __init__(self, bucket: Bucket, etcd: MemberClient, current: CountAtRevision, stop_time: float) -> None:
        """`stop_time` is the seconds that another deployment needs to notice the takeover, and to go on hold."""
        self.count_epoch = current.count_epoch
        self._bucket = bucket
        self._etcd = etcd
        self._stop_time = stop_time
        earlier_snapshots = (
            snapshot.version
            for snapshot in bucket.snapshots(since=BEGINNING)
            if snapshot.version.epoch < current.epoch and snapshot.time.timestamp() < current.count_epoch
        )
        self._position = next(earlier_snapshots, BEGINNING)  # the earlier epochs' journal is known up to here
        self._counted_until: float | None = None
        self._waiting_since = math.inf
        self._is_complete = False

    def status(self) -> dict[str, Any]:
        """Return the result so far.

        `counted_until` is the Unix time of the last upload with increments from elsewhere, or None if this deployment's
        data lack none. `is_complete` says whether the other deployment has had time to stop.
        """
        # Read `_is_complete` first, because `check` sets it last.
        return {"is_complete": self._is_complete, "counted_until": self._counted_until, "count_epoch": self.count_epoch}

    def check(self, current: CountAtRevision, newest: StoredObject | None) -> None:
        """Read the journal pieces that are new since the last call. `newest` is the bucket's newest known object."""
        listed_at, pieces = time.monotonic(), list(self._bucket.pieces(after=self._position))
        earlier_pieces = [piece for piece in pieces if piece.version.epoch < current.epoch]
        has_new_increments = self._find_last_increment(earlier_pieces)
        is_taken = any(stored and stored.cluster == current.cluster for stored in (newest, *pieces))
        # Start over after each increment, because a large upload delays the other deployment's check.
        if is_taken and (has_new_increments or self._waiting_since == math.inf):
            self._waiting_since = time.monotonic()
        self._is_complete = listed_at - self._waiting_since >= self._stop_time

    def _find_last_increment(self, pieces: list[StoredPiece]) -> bool:
        """Find the last increment in pieces of earlier epochs. Return whether it came after this deployment's data."""
        is_after_data = False
        for piece in reversed(pieces):
            if change := self._last_change_in(piece):
                # A raise may have covered the total already, but then the time of the upload shows the increment.
                if is_after_data := piece.uploaded_at > self.count_epoch or self._is_behind(*change):
                    self._counted_until = piece.uploaded_at
                break
        if pieces:
            self._position = pieces[-1].version
        return is_after_data

    def _last_change_in(self, piece: StoredPiece) -> tuple[bytes, int] | None:
        """Return the etcd key and the value of the last total that a piece changes, or None if it changes none."""
        lines = b"".join(self._bucket.read(piece.name)).splitlines()
        for _, changes in reversed(list(journal.decode(lines))):
            for encoded_key, value in changes.items():
                if (key := base64.b64decode(encoded_key)).startswith(keys.TOTAL_PREFIX):
                    return key, keys.first_number(base64.b64decode(value or ""))
        return None

    def _is_behind(self, key: bytes, total: int) -> bool:
        pairs = self._etcd.read(RangeRequest(key=key)).kvs
        return (keys.first_number(pairs[0].value) if pairs else 0) < total
