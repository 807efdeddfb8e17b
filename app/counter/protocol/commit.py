"""The transaction that counts batches. Each batch comes from one replica, its owner.

An owner has one batch at a time: it makes the next one when it knows the outcome of the last. It also has a receipt,
which is a key on a lease. If the owner dies or hangs, the lease ends, and its batch can't be counted any more.

    IF the totals and the owners' receipts still have the revisions that are known, and no key has a result,
    THEN write all of them.

If the condition does not hold, another request reads them, and they show what became of each batch (`_outcome_of`).

A receipt changes when, and only when, a batch of its owner is counted. So each batch is counted once, whoever sends it,
and however often, as long as the batch itself stays the same. The receipt's value has the totals before the batch, from
which the owner knows the values of all its increments.

An increment may skip numbers to get above its `above`, and raises nothing if it would exceed its limit. The committer
and the batch's owner both call `apply_increments` with the same totals, so they agree on all values.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from aetcd.rpc import KeyValue, RequestOp, TxnRequest

from counter.protocol import receipts
from counter.protocol.epoch_state import EpochState, Total, total_in
from etcd import keys
from etcd.operations import get, put, unchanged

# The most operations that one batch takes. All members and replicas accept these, also those of earlier releases.
MAX_OPERATIONS = 126

# The most operations in a transaction that counts several batches. `member/command.py` makes members accept as many. A
# member of an earlier release may refuse them, and then each batch gets a transaction of its own.
MAX_TRANSACTION_OPERATIONS = 500


class Increment:
    """One increment of a counter.

    Attributes:
        name: The counter's name.
        by: By how much the counter is raised.
        result_key: The key in etcd that gets the result, or None if the increment has no Idempotency-Key.
        limit: The largest total that the increment may lead to, or None if any total is allowed.
        above: The total from which the increment counts, if the counter's own is smaller.
    """

    __slots__ = ("above", "by", "limit", "name", "result_key")

    def __init__(
        self, name: str = "", by: int = 1, result_key: bytes | None = None, limit: int | None = None, above: int = 0
    ) -> None:
        self.name = name
        self.by = by
        self.result_key = result_key
        self.limit = limit
        self.above = above


class OverLimit(NamedTuple):
    """The outcome of an increment that is not counted, because it would exceed its limit."""

    total: int  # of the counter at that time


ValueOrOverLimit = int | OverLimit


@dataclass(frozen=True)
class Batch:
    """Increments of one replica that are counted together.

    Attributes:
        receipt: The key of the owner's receipt.
        receipt_revision: The revision that last wrote the receipt, as far as the owner knows.
        counted: How many numbers the owner has taken with this receipt before the batch.
        increments: The increments. No two have the same `result_key`.
    """

    receipt: str
    receipt_revision: int
    counted: int
    increments: Sequence[Increment]

    @cached_property
    def result_keys(self) -> Sequence[bytes]:
        """The keys that get the results of the increments with an Idempotency-Key."""
        return [each.result_key for each in self.increments if each.result_key is not None]

    @cached_property
    def exclusive_keys(self) -> frozenset[bytes]:
        """The keys that this batch writes, and no other batch in the same transaction may write."""
        return frozenset((self.receipt.encode(), *self.result_keys))

    @cached_property
    def counter_names(self) -> frozenset[str]:
        """The names of the counters that the batch raises."""
        return frozenset(each.name for each in self.increments)


@dataclass(frozen=True)
class Counted:
    """The batch was counted, by this attempt or by an earlier one.

    Attributes:
        revision: The revision that counted the batch, and wrote its receipt.
        previous_totals: The totals of the batch's counters before it.
        is_only_batch: Whether its transaction is known to have had no other batches.
    """

    revision: int
    previous_totals: Mapping[str, int]
    is_only_batch: bool = False


@dataclass(frozen=True)
class Blocked:
    """The batch was not counted, and never will be as it is.

    Attributes:
        blocking_keys: The keys that prevent it, with their values. These are results that existed already, and totals
            that a person has made invalid.
    """

    blocking_keys: Mapping[bytes, bytes]


@dataclass(frozen=True)
class ReceiptGone:
    """The receipt no longer exists. The batch can't be counted any more, and nothing shows whether it was before."""


BatchOutcome = Counted | Blocked | ReceiptGone


def commit(state: EpochState, batches: Sequence[Batch]) -> dict[str, BatchOutcome]:
    """Count batches that fit into one transaction. Returns their outcomes, by the keys of their receipts.

    Raises ReceiptLostError and EtcdUnavailableError if the outcomes are unknown, and EtcdRefusedError.
    """
    outcomes: dict[str, BatchOutcome] = {}
    while remaining := [batch for batch in batches if batch.receipt not in outcomes]:
        transaction = _Transaction(state, remaining)
        response = state.cluster.transact(transaction.request())
        if response.succeeded:
            outcomes |= transaction.apply_success(int(response.header.revision))
        else:
            outcomes |= transaction.read_outcomes()
    return outcomes


def read_outcome(state: EpochState, batch: Batch) -> BatchOutcome | None:
    """Return a batch's outcome without trying to count it, or None if it can be counted. Raises what `commit` does."""
    return _Transaction(state, [batch]).read_outcomes().get(batch.receipt)


class _Transaction:
    """One attempt to count batches, beginning with the totals that the replica knows."""

    def __init__(self, state: EpochState, batches: Sequence[Batch]) -> None:
        self._state, self._batches = state, batches
        self._known_totals = {name: state.total_of(name) for batch in batches for name in batch.counter_names}
        self._previous_totals: dict[str, dict[str, int]] = {}  # by receipt
        self._receipts: list[RequestOp] = []
        self._results: dict[bytes, bytes] = {}
        totals = {name: total.value for name, total in self._known_totals.items()}
        for batch in batches:
            previous = self._previous_totals[batch.receipt] = {name: totals[name] for name in batch.counter_names}
            values = apply_increments(batch.increments, totals)
            self._results |= results_of(batch.increments, values)
            self._receipts.append(
                _put_receipt(batch, previous, batch.counted + numbers_taken(batch.increments, values))
            )
        # A new counter whose increments all exceed their limits still has the total 0, and gets no key.
        self._new_totals = {name: total for name, total in totals.items() if total}

    def request(self) -> TxnRequest:
        return TxnRequest(
            compare=[unchanged(key, revision) for key, revision in self._known_revisions().items()],
            success=[
                *self._receipts,
                *(put(keys.total_key(name), b"%d" % total) for name, total in self._new_totals.items()),
                *(put(key, result) for key, result in self._results.items()),
            ],
        )

    def _known_revisions(self) -> dict[bytes, int]:
        """Return the revision that each key must still have. With 0, the key must not exist."""
        receipt_revisions = {batch.receipt.encode(): batch.receipt_revision for batch in self._batches}
        # Also those of increments over their limits, because a repeat has to get the result that it may have already.
        absent_results = {key: 0 for batch in self._batches for key in batch.result_keys}
        total_revisions = {keys.total_key(name): total.mod_revision for name, total in self._known_totals.items()}
        return receipt_revisions | absent_results | total_revisions

    def apply_success(self, revision: int) -> dict[str, BatchOutcome]:
        """Note what was written at this revision, and return the outcomes of all batches."""
        totals = {
            name: Total(total, self._known_totals[name].first_seen or revision, revision, revision)
            for name, total in self._new_totals.items()
        }
        self._state.update(totals, self._results, revision)
        is_only_batch = len(self._batches) == 1
        return {receipt: Counted(revision, each, is_only_batch) for receipt, each in self._previous_totals.items()}

    def read_outcomes(self) -> dict[str, BatchOutcome]:
        """Read and note the compared keys, and return the outcomes that they show.

        Batches without an outcome can be counted as they are. If they failed, that was only because of others.
        """
        # Few transactions fail. If each of them listed these reads for that case, it would be half as large again.
        response = self._state.cluster.transact(TxnRequest(success=[get(key) for key in self._known_revisions()]))
        pairs = {pair.key: pair for part in response.responses for pair in part.response_range.kvs}
        totals = {name: total_in(pairs.get(keys.total_key(name))) for name in self._known_totals}
        results = {key: pair.value for key, pair in pairs.items() if key.startswith(keys.RESULT_PREFIX)}
        self._state.update(totals, results, int(response.header.revision))
        return {batch.receipt: outcome for batch in self._batches if (outcome := _outcome_of(batch, pairs))}


def _outcome_of(batch: Batch, pairs: Mapping[bytes, KeyValue]) -> BatchOutcome | None:
    """Return the outcome that etcd's present keys show, or None if the batch can still be counted."""
    receipt = pairs.get(batch.receipt.encode())
    if receipt is None:
        return ReceiptGone()
    if receipt.mod_revision != batch.receipt_revision:  # an earlier attempt was applied
        return Counted(int(receipt.mod_revision), receipts.previous_totals_in(receipt.value))
    batch_keys = batch.exclusive_keys | {keys.total_key(name) for name in batch.counter_names}
    blocking_keys = {key: pair.value for key, pair in pairs.items() if key in batch_keys and _is_blocking(pair)}
    return Blocked(blocking_keys) if blocking_keys else None


def apply_increments(increments: Iterable[Increment], totals: dict[str, int]) -> list[ValueOrOverLimit]:
    """Apply increments to `totals`, one after the other. Returns the value of each, or OverLimit."""
    values: list[ValueOrOverLimit] = []
    for increment in increments:
        total = totals[increment.name]
        value = (total if total > increment.above else increment.above) + increment.by  # faster than `max`
        if increment.limit is None or value <= increment.limit:
            totals[increment.name] = value
            values.append(value)
        else:
            values.append(OverLimit(total))
    return values


def results_of(increments: Sequence[Increment], values: Sequence[ValueOrOverLimit]) -> dict[bytes, bytes]:
    """Return the results to store, by their keys. An increment over its limit gets none, so it can be counted later."""
    return {
        each.result_key: keys.encode_result(value, each.by)
        for each, value in zip(increments, values, strict=True)
        if each.result_key is not None and isinstance(value, int)
    }


def numbers_taken(increments: Sequence[Increment], values: Sequence[ValueOrOverLimit]) -> int:
    """Return how many numbers the increments have got. Skipped numbers are left out, or they would look like load."""
    return sum(each.by for each, value in zip(increments, values, strict=True) if isinstance(value, int))


def _put_receipt(batch: Batch, previous_totals: Mapping[str, int], counted: int) -> RequestOp:
    value = receipts.encode(previous_totals, counted)
    return RequestOp(request_put={"key": batch.receipt.encode(), "value": value, "ignore_lease": True})


def _is_blocking(pair: KeyValue) -> bool:
    """Return whether this key keeps batches from being counted, because it has a result or an invalid total."""
    if pair.key.startswith(keys.TOTAL_PREFIX):
        return total_in(pair) is None
    return bool(pair.key.startswith(keys.RESULT_PREFIX))
