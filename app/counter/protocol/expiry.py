"""Deletes old results. A result is the etcd key that stores the value for one Idempotency-Key.

The results have no leases, because a lease would double the memory that each result takes in a member. Instead, one
replica continuously scans all results, a slice at a time, and deletes the old ones. The replica derives a result's age
from its revision, using the etcd key `ages`, which maps times to revisions. Because that map is in etcd, another
replica can continue the work, even after a restore.

A node's clock may be wrong by days, so each pass ages the results by at most MAX_AGING. They don't age on hold, when no
retry can get its value.
"""

import math
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from itertools import batched, pairwise

from aetcd.rpc import RangeRequest, TxnRequest

from counter.protocol.cluster import Cluster
from counter.protocol.commit import MAX_OPERATIONS
from etcd import keys
from etcd.errors import EtcdUnavailableError
from etcd.operations import delete, put, unchanged

# Seconds that one pass through all results takes.
PASS_DURATION = 600.0

# One pass ages the results by at most this many seconds, which limits how early a wrong clock can delete them.
MAX_AGING = int(2 * PASS_DURATION)

# The approximate maximum number of pairs in the `ages` key, for any retention. The key must stay small, because each
# pass rewrites it, and members keep thousands of writes in memory. As a result, a retention of more than a day can be
# exceeded by up to 1/150.
_MAX_AGES = 150

# Each deletion adds a tombstone of this many bytes (measured), which etcd keeps for up to ten minutes. The tombstones
# of one pass may take a quarter of the capacity, which fits into etcd's quota even if the reserve is used up.
_TOMBSTONE_BYTES = 59
_TOMBSTONE_SHARE = 0.25

# The start key of each slice, followed by the end of the last slice. With the default capacity, each of the 1024 slices
# has up to two thousand results, which etcd reads in milliseconds.
_BOUNDS = [
    *(keys.RESULT_PREFIX + bytes([first, second]) for first in range(256) for second in range(0, 256, 64)),
    bytes([keys.RESULT_PREFIX[0] + 1]),
]


def delete_old_results(
    cluster: Cluster, retention: float, capacity: int, wait: Callable[[float], bool], resumed_at: int | None = 0
) -> None:
    """Scan all results once, and delete those that are older than `retention` seconds.

    `capacity`, in bytes, limits the number of deletions. Later passes delete the remaining results.
    `wait` is called after each slice, with the seconds to wait, and returns whether to stop.
    `resumed_at` is the Unix time at which the last hold ended, or None if counting is on hold.

    Raises ReceiptLostError and EtcdError.
    """
    ages = cluster.read(RangeRequest(key=keys.AGES))
    # Pairs of a Unix time and the newest revision at that time, oldest first.
    _, *numbers = keys.parse_numbers(keys.AGES, ages.kvs[0].value) if ages.kvs else [0]
    now = int(time.time())
    dated_revisions = [
        *_without_jump([*zip(numbers[::2], numbers[1::2], strict=False)], now, _max_aging(now, resumed_at)),
        (now, ages.header.revision),
    ]
    old_revisions = [revision for timestamp, revision in dated_revisions if timestamp <= now - retention]
    slices = deque(pairwise(_BOUNDS))
    max_per_slice = math.ceil(capacity * _TOMBSTONE_SHARE / _TOMBSTONE_BYTES / len(slices))
    while slices:
        # Retry a slice after a timeout. If the pass started over, one timeout every ten minutes would keep it from ever
        # recording the ages, and no result would expire.
        with suppress(EtcdUnavailableError):
            _delete_in_slice(cluster, *slices[0], max(old_revisions, default=1), max_per_slice)
            slices.popleft()
        if wait(PASS_DURATION / (len(_BOUNDS) - 1)):
            return
    # Of the pairs that are older than the retention, only the latest is still needed. The stored value starts with a
    # dummy 0, because earlier releases expect one number before the pairs.
    needed_revisions = dated_revisions[max(len(old_revisions) - 1, 0) :]
    if len(needed_revisions) > _MAX_AGES:
        needed_revisions = _thinned(needed_revisions, retention / _MAX_AGES)
    value = " ".join(["0", *(f"{timestamp} {revision}" for timestamp, revision in needed_revisions)]).encode()
    mod_revision = ages.kvs[0].mod_revision if ages.kvs else 0
    cluster.transact(TxnRequest(compare=[unchanged(keys.AGES, mod_revision)], success=[put(keys.AGES, value)]))


def _delete_in_slice(cluster: Cluster, start: bytes, end: bytes, max_revision: int, max_deletions: int) -> None:
    old = cluster.read(RangeRequest(key=start, range_end=end, keys_only=True, max_mod_revision=max_revision)).kvs
    for chunk in batched(old[:max_deletions], MAX_OPERATIONS, strict=False):
        # Another replica may have deleted a result meanwhile, and its key may have been counted again.
        compare = [unchanged(pair.key, pair.mod_revision) for pair in chunk]
        cluster.transact(TxnRequest(compare=compare, success=[delete(pair.key) for pair in chunk]))


def _thinned(dated_revisions: list[tuple[int, int]], min_interval: float) -> list[tuple[int, int]]:
    """Drop each pair that is less than `min_interval` seconds after the previous kept pair, but keep the last pair."""
    kept: list[tuple[int, int]] = []
    for timestamp, revision in dated_revisions[:-1]:
        if not kept or timestamp - kept[-1][0] >= min_interval:
            kept.append((timestamp, revision))
    return [*kept, dated_revisions[-1]]


def _max_aging(now: int, resumed_at: int | None) -> int:
    """Return by how many seconds this pass may age the results."""
    if resumed_at is None:
        return 0
    # A time in the future comes from a wrong clock, and must not stop the aging.
    return min(now - resumed_at, MAX_AGING) if resumed_at <= now else MAX_AGING


def _without_jump(dated_revisions: list[tuple[int, int]], now: int, max_aging: int) -> list[tuple[int, int]]:
    """Skip a hold or a clock jump: shift all times equally, so that the last is 0 to `max_aging` seconds ago."""
    if not dated_revisions:
        return []
    elapsed = now - dated_revisions[-1][0]
    jump = elapsed - min(max(elapsed, 0), max_aging)
    # Clamp at 0, because a clock that was reset to 1970 would make some times negative.
    return [(max(timestamp + jump, 0), revision) for timestamp, revision in dated_revisions]
