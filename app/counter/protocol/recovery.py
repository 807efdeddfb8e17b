"""Recovers the count after etcd has been restored from older data, from what the replicas remember.

Suppose that the restored etcd has `orders` at 10, one replica remembers 12, and another one 13. Each replica writes its
total unless etcd's is larger. Totals only grow, so the largest one, 13, is the count. The values of idempotency keys
are written after the totals, so that none exists without the total that includes its increment.

Finally, each replica writes its *view*: up to which revision it had followed the lost data, and which replicas were
running then. If one of those has not taken part, it may have returned 14. A new count epoch then begins, which
puts counting on hold. `docs/internals.md` has all rules.
"""

import itertools
import json
import logging
import time
import uuid
from collections.abc import Iterable, Iterator, Mapping, Sequence

from aetcd.rpc import Compare, RequestOp, TxnRequest

from counter.protocol.cluster import Cluster
from counter.protocol.commit import MAX_OPERATIONS
from counter.protocol.epoch_state import EpochState
from etcd import keys
from etcd.operations import delete_prefix, get, has_value, prefix_request, put, unchanged, unchanged_since
from service.epochs import FIRST_EPOCH, Epoch, View, new_count_epoch

_log = logging.getLogger(__name__)

# The recovery ends after MERGE_TIMEOUT seconds without a merge, because all running replicas have finished by then. If
# ending it would start a new count epoch, the replicas wait HUNG_REPLICA_TIMEOUT (the lease TTL) instead, in case the
# missing replica is only hanging.
MERGE_TIMEOUT = 3.0
HUNG_REPLICA_TIMEOUT = 15.0

# The maximum number of values per merge transaction. It leaves one operation for the view, and one comparison for the
# epoch.
MAX_MERGED_VALUES = MAX_OPERATIONS - 1


class Recovery:
    """One replica's part in the recovery of one cluster. For use by one thread.

    Attributes:
        has_merged: Whether this replica has merged all values that it knew.
    """

    def __init__(self, cluster: Cluster, epoch: Epoch, restored: View, state: EpochState) -> None:
        """`restored` is the view of the restored data. `state` is this replica's closed state of the last epoch."""
        self.cluster = cluster
        self.has_merged = False
        self._epoch = epoch
        self._epoch_unchanged = has_value(keys.EPOCH, epoch.encode())
        self._restored = restored
        self._state = state
        self._unmerged: Iterator[tuple[bytes, bytes]] | None = None
        self._chunk: dict[bytes, bytes] = {}
        self._newest_revision = -1
        self._last_merge_at = 0.0

    def step(self, keys_in_doubt: Iterable[bytes]) -> None:
        """Take the next step of the recovery. Call this again and again, until the count is complete.

        `keys_in_doubt` are the result keys of increments that may or may not have been counted.

        Raises ReceiptLostError if etcd has been restored again, and EtcdError.
        """
        if not self.has_merged:
            self._merge(keys_in_doubt)
            self.has_merged = True
        self._end_if_merged()

    def _merge(self, keys_in_doubt: Iterable[bytes]) -> None:
        """Merge all values that this replica knows into etcd, and then write its view.

        After an error, the next call continues with the same chunk. With a million totals, a merge that started over
        might never finish.
        """
        state = self._state
        if not can_know_more(state.epoch, self._restored):
            return
        view_key = keys.VIEW_PREFIX + uuid.uuid4().hex.encode()
        if self._unmerged is None:
            self._unmerged = values_to_merge(state, self._restored, [*keys_in_doubt])
        while chunk := self._chunk or dict(itertools.islice(self._unmerged, MAX_MERGED_VALUES)):
            self._chunk = chunk
            if self._put_larger(chunk, view_key):
                self._chunk = {}
        # A view of diverged revisions proves nothing. Without it, this replica counts as missing.
        if not state.cluster.has_diverged:
            self._write([], [put(view_key, encode_view(state))])

    def _put_larger(self, values: Mapping[bytes, bytes], view_key: bytes) -> bool:
        """Write each value that is larger than etcd's. Also touch `view_key` to show that the merge is in progress.

        Returns False if another replica has changed one of the values meanwhile. The caller must then retry.
        """
        response = self.cluster.transact(TxnRequest(compare=[self._epoch_unchanged], success=list(map(get, values))))
        if not response.succeeded:
            return True  # the count is complete, and nothing is merged any more
        current_pairs = {pair.key: pair for part in response.responses for pair in part.response_range.kvs}
        larger = {
            key: value
            for key, value in values.items()
            if key not in current_pairs or keys.first_number(value) > keys.first_number(current_pairs[key].value)
        }
        compare = [
            unchanged(key, int(current_pairs[key].mod_revision) if key in current_pairs else 0) for key in larger
        ]
        return self._write(compare, [put(view_key, b""), *(put(key, value) for key, value in larger.items())])

    def _end_if_merged(self) -> None:
        """End the recovery if no replica has merged anything for long enough."""
        pairs = self.cluster.read(prefix_request(keys.VIEW_PREFIX)).kvs
        newest_revision = max((int(pair.mod_revision) for pair in pairs), default=0)
        if newest_revision != self._newest_revision:
            self._newest_revision, self._last_merge_at = newest_revision, time.monotonic()
        views = [parse_view(pair.value) for pair in pairs if pair.value]
        # The first epoch also starts with a recovery, in case the replicas hold the only surviving copy of a count.
        # Usually, they have nothing to merge.
        is_new = self._epoch.number == FIRST_EPOCH and not views
        is_complete = is_new or has_all_values(self._epoch.number, self._restored, views)
        if time.monotonic() - self._last_merge_at < (MERGE_TIMEOUT if is_complete else HUNG_REPLICA_TIMEOUT):
            return
        count_epoch = self._epoch.count_epoch
        if is_new or not is_complete:
            count_epoch = new_count_epoch(count_epoch, *(view.count_epoch for view in views))
        recovered_epoch = Epoch(self._epoch.number, count_epoch)
        # This replica may have hung since it read the views, so the transaction checks that they are unchanged.
        operations = [put(keys.EPOCH, recovered_epoch.encode()), delete_prefix(keys.VIEW_PREFIX)]
        if self._write([unchanged_since(newest_revision, keys.VIEW_PREFIX)], operations):
            if is_new:
                _log.info("the first epoch has begun")
            elif is_complete:
                _log.warning("count recovered: no value is missing")
            else:
                _log.warning("count recovered: the last increments may be lost, so a new count epoch has begun")

    def _write(self, compare: Sequence[Compare], operations: Sequence[RequestOp]) -> bool:
        """Write if the recovery is still in progress and the comparisons hold. Returns whether the write happened."""
        request = TxnRequest(compare=[self._epoch_unchanged, *compare], success=operations)
        return bool(self.cluster.transact(request).succeeded)


def can_know_more(epoch: Epoch, restored: View) -> bool:
    """Return whether a replica whose last epoch was `epoch` can know values that the restored data lack."""
    return epoch.number > 0 and epoch.number >= restored.epoch


def values_to_merge(state: EpochState, restored: View, keys_in_doubt: Iterable[bytes]) -> Iterator[tuple[bytes, bytes]]:
    """Yield the keys and values that the restored data may lack, totals first."""
    # Up to this revision, the restored data have everything of their epoch.
    restored_revision = restored.at if state.epoch.number == restored.epoch and not state.cluster.has_diverged else 0
    for name, total in state.totals.items():
        if total.last_seen > restored_revision:
            yield keys.total_key(name), b"%d" % total.value
    results = {key: result for key, (result, revision) in state.results.items() if revision > restored_revision}
    yield from (dict.fromkeys(keys_in_doubt, keys.UNKNOWN_RESULT) | results).items()


def has_all_values(epoch: int, restored: View, views: Sequence[View]) -> bool:
    """Return whether the replicas' `views` prove that every value returned before `epoch` has been recovered."""
    newest = max([restored, *views], key=lambda view: (view.epoch, view.at))
    merged_receipts = frozenset(itertools.chain.from_iterable(view.own for view in views))
    return (
        restored.epoch == epoch - 1  # else clients may have received values in between, which no replica merges
        and bool(merged_receipts)  # else no replica knows what was counted since the restored revision
        and newest.living <= merged_receipts  # else the last values of another replica may be missing
        and newest.since <= restored.at  # else results may be missing
    )


def encode_view(state: EpochState) -> bytes:
    """Encode the view of a replica with this state. `parse_view` decodes it."""
    fields = {"epoch": state.epoch.number, "count_epoch": state.epoch.count_epoch, "at": state.watched_revision}
    return json.dumps(
        fields | {"since": state.results_since, "living": [*state.receipts], "own": sorted(state.own_receipts)}
    ).encode()


def parse_view(value: bytes) -> View:
    fields = json.loads(value)
    return View(**fields | {"living": frozenset(fields["living"]), "own": frozenset(fields["own"])})
