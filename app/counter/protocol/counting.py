"""The loop that counts each increment exactly once, despite failures. `docs/internals.md` explains why it is correct.

Each counter is one etcd key, which holds its total. A replica counts all waiting increments as one batch, and an
increment's value is the total after that increment. Each batch also updates the replica's receipt, an etcd key with a
lease. As long as the receipt exists, it shows whether a batch was counted. So the replica can safely retry the same
batch until it learns the outcome.

`tests/app/counter/protocol/test_counting_model.py` runs this code in many random interleavings.
"""

import logging
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress

from aetcd.rpc import RangeRequest

from counter.metrics import Metrics
from counter.protocol.cluster import ReceiptLostError
from counter.protocol.commit import (
    Batch,
    BatchOutcome,
    Blocked,
    Counted,
    ReceiptGone,
    apply_increments,
    commit,
    numbers_taken,
    read_outcome,
    results_of,
)
from counter.protocol.epoch_joiner import EpochJoiner, OwnReceipt
from counter.protocol.epoch_state import Total
from counter.protocol.inbox import Inbox, IncrementFailure, IncrementOutcome, PendingIncrement
from counter.protocol.pacing import Pacer
from counter.protocol.queries import read_totals, total_query
from counter.protocol.write_back import write_back_totals
from etcd import keys
from etcd.errors import EtcdError, EtcdRefusedError
from service.holds import Hold

_log = logging.getLogger(__name__)

# After a blocked batch, more are likely. So the replica checks this many further batches with a read before it sends
# them. A blocked batch fails its whole transaction, which delays the clients of all replicas more than a read does.
_CHECKED_BATCHES = 10

# Sends a batch to the committer, and returns its outcome. Returns None if the batch was not sent, so that this replica
# has to commit it itself. Raises EtcdUnavailableError if the outcome is unknown.
SendBatch = Callable[[Batch], BatchOutcome | None]


class CountingLoop:
    """Gets a receipt and counts with it. When the receipt is lost, the loop gets a new one.

    For use by one thread; others may read `receipt`.

    Attributes:
        pacer: Waits for the right moment to call `step`.
        receipt: The receipt with which this replica counts, or None if it can't count.
    """

    def __init__(
        self, joiner: EpochJoiner, inbox: Inbox, send: SendBatch, wait_to_retry: Callable[[], None], metrics: Metrics
    ) -> None:
        """`wait_to_retry` is called before each retry. It may raise an exception to stop the retries."""
        self._joiner = joiner
        self._inbox = inbox
        self._send = send
        self._wait_to_retry = wait_to_retry
        self._metrics = metrics
        self._commits_directly = False  # skip the committer, which only adds latency while no other replica counts
        self._batches_to_check = 0
        self.pacer = Pacer(inbox)
        self.receipt: OwnReceipt | None = None

    def step(self) -> None:
        """Get a receipt, count, or check that the receipt still exists. If this raises EtcdError, call it again."""
        try:
            if self.receipt is None:
                self.receipt = self._joiner.step(self._inbox.keys_in_doubt())
                return
            if self._joiner.epoch_state.lowered_totals:
                write_back_totals(self._joiner.epoch_state, self.receipt)
            has_work = len(self._inbox) > 0
            # On hold, no commit would notice that an operator has resumed counting, which deletes the receipt.
            if self._joiner.hold or not has_work:
                self._check_receipt(self.receipt)
            if has_work:
                self._count(self.receipt)
        except ReceiptLostError:
            self.receipt = None

    def _check_receipt(self, receipt: OwnReceipt) -> None:
        if not self._joiner.epoch_state.cluster.read(RangeRequest(key=receipt.key.encode())).kvs:
            raise ReceiptLostError

    def _count(self, receipt: OwnReceipt) -> None:
        """Count everything in the inbox: this replica's increments, and other replicas' batches."""
        increments = [] if self._inbox.has_displaced_batches else self._inbox.take_increments()
        if hold := self._joiner.hold:
            increments = _refuse_on_hold(increments, hold)
        if increments and self._batches_to_check:
            increments = self._check_batch(increments, receipt)
        if not increments:
            self._commit_with_peers(None)
        # Count the rest of a blocked batch without adding new increments. Otherwise, a client that keeps retrying old
        # idempotency keys would block every attempt.
        while increments:
            increments = self._count_batch(increments, receipt)

    def _check_batch(self, increments: list[PendingIncrement], receipt: OwnReceipt) -> list[PendingIncrement]:
        """Settle the increments that would block a batch, and return the others. This is only an optimization."""
        self._batches_to_check -= 1
        try:
            outcome = read_outcome(self._joiner.epoch_state, _batch_of(increments, receipt))
        except EtcdError, ReceiptLostError:
            return increments
        return self._settle_blocking(increments, outcome, receipt) if isinstance(outcome, Blocked) else increments

    def _count_batch(self, increments: list[PendingIncrement], receipt: OwnReceipt) -> list[PendingIncrement]:
        """Count increments as one batch. If the batch is blocked, return the increments that still need counting."""
        try:
            outcome = self._resolve_batch(_batch_of(increments, receipt))
        except ReceiptLostError:
            self._mark_in_doubt(increments)
            raise
        except EtcdRefusedError as error:
            _log.error("etcd refused a batch of %d increments: %s", len(increments), error)
            for increment in increments:
                increment.refuse()
            return []
        match outcome:
            case Counted():
                self._settle_counted(increments, outcome, receipt)
                return []
            case Blocked():
                return self._settle_blocking(increments, outcome, receipt)
            case ReceiptGone():
                self._inbox.put_back(increments)
                raise ReceiptLostError

    def _settle_counted(self, increments: Sequence[PendingIncrement], outcome: Counted, receipt: OwnReceipt) -> None:
        """Store the new totals in the state first, and only then give each increment its value."""
        revision = outcome.revision
        self._commits_directly = outcome.is_only_batch and revision == receipt.revision + 1
        self._metrics.batches.observe(len(increments))
        totals = dict(outcome.previous_totals)
        values = apply_increments(increments, totals)
        receipt.revision = revision
        receipt.counted += numbers_taken(increments, values)
        # Other batches in the same transaction may have raised the totals further. In that case, store an outdated
        # revision on purpose, so that the next commit fails its comparison and rereads the totals.
        mod_revision = revision if outcome.is_only_batch else revision - 1
        new_totals = {name: Total(total, revision, revision, mod_revision) for name, total in totals.items() if total}
        self._joiner.epoch_state.update(new_totals, results_of(increments, values), revision)
        for increment, value in zip(increments, values, strict=True):
            increment.settle(value)

    def _resolve_batch(self, batch: Batch) -> BatchOutcome:
        """Retry a batch until its outcome is known. The batch must not change between attempts.

        Returns ReceiptGone only after the first attempt, so that outcome means that the batch was not counted.

        Raises ReceiptLostError if the outcome can no longer be determined, and EtcdRefusedError if etcd refuses the
        batch.
        """
        try:
            return self._send_or_commit(batch)
        except EtcdRefusedError:
            raise
        except EtcdError:
            return self._resolve_doubt(batch)

    def _send_or_commit(self, batch: Batch) -> BatchOutcome:
        """Make the first attempt to count a batch: send it to the committer, or else commit it directly."""
        cluster = self._joiner.epoch_state.cluster
        min_revision = cluster.known_revision
        if self._commits_directly or (outcome := self._send(batch)) is None:
            return self._commit(batch)
        if isinstance(outcome, Counted):
            cluster.check_revision(outcome.revision, min_revision)  # the committer may call another member
        self.pacer.count_clients(len(batch.increments))
        return outcome

    def _resolve_doubt(self, batch: Batch) -> BatchOutcome:
        """Retry the commit until the batch's outcome is known.

        A refused retry is not a final outcome, because an earlier attempt may still be counted.
        """
        self._metrics.doubts.inc()
        outcome = None
        while outcome is None:
            self._wait_to_retry()
            with suppress(EtcdError):
                outcome = self._commit(batch)
        if isinstance(outcome, ReceiptGone):
            raise ReceiptLostError
        self._metrics.doubts_resolved.inc()
        return outcome

    def _commit(self, own_batch: Batch) -> BatchOutcome:
        return self._commit_with_peers(own_batch)[own_batch.receipt]

    def _commit_with_peers(self, own_batch: Batch | None) -> dict[str, BatchOutcome]:
        """Commit other replicas' batches, together with `own_batch` if given. Raises the same errors as `commit`."""
        peer_batches = self._inbox.take_peer_batches(own_batch)
        # Put this replica's batch last, so that it is known not to be counted if etcd refuses any of the batches.
        batches = [*(each.batch for each in peer_batches), *([own_batch] if own_batch else [])]
        try:
            outcomes = self._commit_together_or_alone(batches)
            self.pacer.count_clients(len(peer_batches) + (len(own_batch.increments) if own_batch else 0))
        except Exception as error:
            for each in peer_batches:
                each.outcome.set_exception(error)
            raise
        for each in peer_batches:
            each.outcome.set_result(outcomes[each.batch.receipt])
        return outcomes

    def _commit_together_or_alone(self, batches: Sequence[Batch]) -> dict[str, BatchOutcome]:
        """Commit batches in one transaction. If etcd refuses it, commit them one after the other.

        During an update, a member of an earlier release may refuse a transaction of this size. If this raises
        EtcdRefusedError, the last batch was not counted, but earlier ones may have been.
        """
        state = self._joiner.epoch_state
        try:
            return commit(state, batches)
        except EtcdRefusedError:
            if len(batches) == 1:
                raise
            return {receipt: outcome for each in batches for receipt, outcome in commit(state, [each]).items()}

    def _settle_blocking(
        self, increments: Sequence[PendingIncrement], outcome: Blocked, receipt: OwnReceipt
    ) -> list[PendingIncrement]:
        """Settle the increments that blocked their batch, and return the others."""
        self._batches_to_check = _CHECKED_BATCHES
        results = {
            each: outcome.blocking_keys[each.result_key]
            for each in increments
            if each.result_key is not None and each.result_key in outcome.blocking_keys
        }
        try:
            totals = self._totals_since(results, receipt)
        except EtcdError, ReceiptLostError:
            self._inbox.put_back(increments)
            raise
        remaining = []
        for increment in increments:
            if increment in results:
                increment.settle_retry(outcome_from_result(results[increment], increment.by, totals[increment.name]))
            elif (total := outcome.blocking_keys.get(keys.total_key(increment.name))) is not None:
                _log.error("can't increment %r: its total in etcd is %r. /status has the remedy", increment.name, total)
                increment.settle(IncrementFailure.INVALID_TOTAL)
            else:
                remaining.append(increment)
        return remaining

    def _totals_since(self, results: Mapping[PendingIncrement, bytes], receipt: OwnReceipt) -> dict[str, int | None]:
        """Return each increment's counter total, at least as recent as the increment's result. Invalid totals are None.

        The cached totals are usually recent enough. A cached total that is below a result may be stale, so it is read
        from etcd.
        """
        state = self._joiner.epoch_state
        totals: dict[str, int | None] = {each.name: state.total_of(each.name).value for each in results}
        doubtful = {
            each.name for each, result in results.items() if keys.first_number(result) > (totals[each.name] or 0)
        }
        current = read_totals(state, receipt.key, [total_query(name) for name in sorted(doubtful)])
        return totals | {name: current[total_query(name)].get(name, 0) for name in doubtful}

    def _mark_in_doubt(self, increments: Sequence[PendingIncrement]) -> None:
        """Mark increments as in doubt, because it can no longer be determined whether they were counted.

        Increments with an idempotency key are queued again. This is safe, because a key is counted only once. It is
        also necessary, because their clients may retry them, too.
        """
        for increment in increments:
            increment.is_in_doubt = True
            if increment.result_key is None:
                increment.settle(IncrementFailure.UNKNOWN)
        self._inbox.put_back(increment for increment in increments if increment.result_key is not None)


def _refuse_on_hold(increments: Sequence[PendingIncrement], hold: Hold) -> list[PendingIncrement]:
    """Settle the clients' increments, and return those with which an operator raises counters."""
    for increment in increments:
        if not increment.is_raise:
            increment.settle(hold)
    return [increment for increment in increments if increment.is_raise]


def _batch_of(increments: Sequence[PendingIncrement], receipt: OwnReceipt) -> Batch:
    return Batch(receipt.key, receipt.revision, receipt.counted, increments)


def outcome_from_result(result: bytes, by: int, total: int | None) -> IncrementOutcome:
    """Return the outcome of an increment whose idempotency key already has a result.

    `by` is the amount that the increment adds. `total` is the counter's total, or None if the total is invalid.
    """
    if result == keys.UNKNOWN_RESULT:
        return IncrementFailure.VALUE_LOST
    value, _, counted_by = result.partition(b" ")
    if total is not None and int(value) > total:
        return IncrementFailure.COUNTER_DELETED
    return int(value) if int(counted_by or 1) == by else IncrementFailure.OTHER_BY
