"""The etcd transaction that adds increments to their counters, and that is safe to retry.

A *batch* is a group of increments from one replica, its *owner*. If `orders` is at 10, a batch of three increments
writes the total 13. It also writes `orders=10` into the owner's *receipt*, which is an etcd key with a lease. For each
increment with an idempotency key, it stores the value as that key's *result*.

An owner builds its next batch only when it knows the outcome of the previous one. If the owner dies or hangs, the lease
expires, and its batch can no longer be counted. One transaction can count the batches of several owners:

    IF the totals and the owners' receipts still have the expected revisions, and no idempotency key has a result,
    THEN write the new totals, receipts and results.

If the condition fails, a second request reads the compared keys, which show the outcome of each batch (`_outcome_of`).

A receipt changes when, and only when, one of its owner's batches is counted. So an unchanged batch is counted only
once, no matter which replica sends it or how often. The receipt's value holds the totals before the batch, from which
the owner computes the values of all its increments.

An increment may skip numbers because of its `above`, and leaves the total unchanged if it would exceed its `limit`. The
sending replica and the owner both call `apply_increments` with the same totals, so they agree on all values.
"""

from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from aetcd.rpc import KeyValue, RequestOp, TxnRequest

from counter.protocol import receipts
from counter.protocol.epoch_state import EpochState, Total, total_in
from etcd import keys
from etcd.operations import get, put, unchanged

# The maximum number of etcd operations for one batch. Members and replicas of all releases accept this many.
MAX_OPERATIONS = 126

# The maximum number of operations in a transaction with several batches. `member/command.py` configures members to
# accept this many. If a member of an earlier release refuses the transaction, each batch is committed separately.
MAX_TRANSACTION_OPERATIONS = 500


class Increment:
    """One increment of a counter.

    Attributes:
        name: The counter's name.
        by: The amount to add to the counter.
        result_key: The etcd key that stores the result, or None if the increment has no Idempotency-Key.
        limit: The largest total that the increment may lead to, or None if any total is allowed.
        above: If the counter's total is smaller than this number, the increment counts from this number instead.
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

    total: int  # the counter's total when the increment was refused


ValueOrOverLimit = int | OverLimit


@dataclass(frozen=True)
class Batch:
    """Increments of one replica that are counted together.

    Attributes:
        receipt: The key of the owner's receipt.
        receipt_revision: The revision that last wrote the receipt, as far as the owner knows.
        counted: How many numbers the owner had issued with this receipt before this batch.
        increments: The increments. No two have the same `result_key`.
    """

    receipt: str
    receipt_revision: int
    counted: int
    increments: Sequence[Increment]

    @cached_property
    def result_keys(self) -> Sequence[bytes]:
        """The etcd keys that store the results of the increments with an Idempotency-Key."""
        return [each.result_key for each in self.increments if each.result_key is not None]

    @cached_property
    def exclusive_keys(self) -> frozenset[bytes]:
        """The etcd keys that this batch writes, and that no other batch in the same transaction may write."""
        return frozenset((self.receipt.encode(), *self.result_keys))

    @cached_property
    def counter_names(self) -> Set[str]:
        """The names of the counters that the batch increments."""
        # A frozenset's order differs between processes, so a run of the model could not be reproduced.
        return dict.fromkeys(each.name for each in self.increments).keys()


@dataclass(frozen=True)
class Counted:
    """The batch was counted, by this attempt or by an earlier one.

    Attributes:
        revision: The revision that counted the batch, and wrote its receipt.
        previous_totals: The totals of the batch's counters before the batch was counted.
        is_only_batch: Whether the transaction is known to have contained no other batch.
    """

    revision: int
    previous_totals: Mapping[str, int]
    is_only_batch: bool = False


@dataclass(frozen=True)
class Blocked:
    """The batch was not counted, and can't be counted unless the blocking increments are removed.

    Attributes:
        blocking_keys: The etcd keys that block the batch, with their values. Each is either a result that already
            exists, or a total that was overwritten with an invalid value.
    """

    blocking_keys: Mapping[bytes, bytes]


@dataclass(frozen=True)
class ReceiptGone:
    """The receipt no longer exists, or shows another batch.

    The batch can no longer be counted, but an earlier attempt may have counted it.
    """


BatchOutcome = Counted | Blocked | ReceiptGone


def commit(state: EpochState, batches: Sequence[Batch]) -> dict[str, BatchOutcome]:
    """Count batches that fit into one transaction. Returns their outcomes, by receipt key.

    Raises ReceiptLostError or EtcdUnavailableError if the outcomes are unknown. Also raises EtcdRefusedError.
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
    """Read a batch's outcome without trying to count it, or return None if the batch can still be counted.

    Raises the same errors as `commit`.
    """
    return _Transaction(state, [batch]).read_outcomes().get(batch.receipt)


class _Transaction:
    """One attempt to count batches, based on the totals that the replica currently knows."""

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
        # Don't create an etcd key for a new counter whose total is still 0 because all increments exceeded their
        # limits.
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
        """Return the revision that each etcd key must still have. Revision 0 means that the key must not exist."""
        receipt_revisions = {batch.receipt.encode(): batch.receipt_revision for batch in self._batches}
        # Include increments that exceed their limits, because a retry must get its stored result if there is one.
        absent_results = {key: 0 for batch in self._batches for key in batch.result_keys}
        total_revisions = {keys.total_key(name): total.mod_revision for name, total in self._known_totals.items()}
        return receipt_revisions | absent_results | total_revisions

    def apply_success(self, revision: int) -> dict[str, BatchOutcome]:
        """Update the state with what was written at this revision, and return the outcomes of all batches."""
        totals = {
            name: Total(total, self._known_totals[name].first_seen or revision, revision, revision)
            for name, total in self._new_totals.items()
        }
        self._state.update(totals, self._results, revision)
        is_only_batch = len(self._batches) == 1
        return {receipt: Counted(revision, each, is_only_batch) for receipt, each in self._previous_totals.items()}

    def read_outcomes(self) -> dict[str, BatchOutcome]:
        """Read the compared keys, update the state with them, and return the batch outcomes that they show.

        A batch without an outcome can be retried unchanged, because only other batches made its transaction fail.
        """
        # Use a separate request, because few transactions fail, and a failure branch would make each one 50 % larger.
        response = self._state.cluster.transact(TxnRequest(success=[get(key) for key in self._known_revisions()]))
        pairs = {pair.key: pair for part in response.responses for pair in part.response_range.kvs}
        totals = {name: total_in(pairs.get(keys.total_key(name))) for name in self._known_totals}
        results = {key: pair.value for key, pair in pairs.items() if key.startswith(keys.RESULT_PREFIX)}
        self._state.update(totals, results, int(response.header.revision))
        return {batch.receipt: outcome for batch in self._batches if (outcome := _outcome_of(batch, pairs))}


def _outcome_of(batch: Batch, pairs: Mapping[bytes, KeyValue]) -> BatchOutcome | None:
    """Return the outcome that etcd's current keys show, or None if the batch can still be counted."""
    receipt = pairs.get(batch.receipt.encode())
    if receipt is None:
        return ReceiptGone()
    if receipt.mod_revision != batch.receipt_revision:
        if not _is_written_by(batch, receipt.value):
            return ReceiptGone()
        return Counted(int(receipt.mod_revision), receipts.previous_totals_in(receipt.value))
    batch_keys = batch.exclusive_keys | {keys.total_key(name) for name in batch.counter_names}
    blocking_keys = {key: pair.value for key, pair in pairs.items() if key in batch_keys and _is_blocking(pair)}
    return Blocked(blocking_keys) if blocking_keys else None


def _is_written_by(batch: Batch, receipt_value: bytes) -> bool:
    """Return whether an earlier attempt to count this batch has written the receipt.

    Another revision alone does not prove that. If the members' data have diverged, each has its own revision for the
    same receipt, whose totals would then give the values of an earlier batch again.
    """
    try:
        values = apply_increments(batch.increments, receipts.previous_totals_in(receipt_value))
        return receipts.counted_in(receipt_value) == batch.counted + numbers_taken(batch.increments, values)
    except KeyError, ValueError:  # the receipt is for other counters, or is damaged
        return False


def apply_increments(increments: Iterable[Increment], totals: dict[str, int]) -> list[ValueOrOverLimit]:
    """Apply increments to `totals` in order. Returns each increment's value, or OverLimit."""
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
    """Return the results to store, by etcd key. An increment over its limit stores none, so a retry can still count."""
    return {
        each.result_key: keys.encode_result(value, each.by)
        for each, value in zip(increments, values, strict=True)
        if each.result_key is not None and isinstance(value, int)
    }


def numbers_taken(increments: Sequence[Increment], values: Sequence[ValueOrOverLimit]) -> int:
    """Return how many numbers the increments received. Skipped numbers are excluded, or they would look like load."""
    return sum(each.by for each, value in zip(increments, values, strict=True) if isinstance(value, int))


def _put_receipt(batch: Batch, previous_totals: Mapping[str, int], counted: int) -> RequestOp:
    value = receipts.encode(previous_totals, counted)
    return RequestOp(request_put={"key": batch.receipt.encode(), "value": value, "ignore_lease": True})


def _is_blocking(pair: KeyValue) -> bool:
    """Return whether this etcd key blocks batches, because it holds a result or an invalid total."""
    if pair.key.startswith(keys.TOTAL_PREFIX):
        return total_in(pair) is None
    return bool(pair.key.startswith(keys.RESULT_PREFIX))
