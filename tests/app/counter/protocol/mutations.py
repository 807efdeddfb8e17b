"""Mutations that each remove one rule from the protocol. The model must detect a violation for each mutation.

Three more rules have dedicated tests instead. One matters only if a node's clock is behind
(`test_counter_recovery.py`), and one only if three replicas share a transaction (`test_counter_counting.py`). The third
rule, that a read compares the receipt, matters in too few schedules (`test_counter_replica.py`).
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import replace
from unittest.mock import patch

from aetcd.rpc import TxnRequest

from counter.protocol import commit, counting, epoch_joiner, peers, queries, recovery
from counter.protocol.cluster import Cluster, ReceiptLostError
from counter.protocol.commit import Batch, Increment, ReceiptGone, apply_increments
from counter.protocol.counting import CountingLoop
from counter.protocol.epoch_joiner import EpochJoiner
from counter.protocol.epoch_state import EpochState, Total
from counter.protocol.inbox import Inbox
from counter.protocol.recovery import Recovery
from etcd import acceptance, keys
from etcd.errors import EtcdUnavailableError
from etcd.operations import put
from service.epochs import View
from service.holds import Acceptance
from tests.app.counter.protocol import world
from tests.app.counter.protocol.world import World

Mutation = Callable[[], AbstractContextManager]


def _without_comparisons(kind: str, *prefixes: bytes) -> Mutation:
    """Leave out comparisons of keys with these prefixes, in transactions of one kind: "commit", "merge" or "other"."""

    def mutate(request: TxnRequest) -> TxnRequest:
        if _transaction_kind(request) != kind:
            return request
        compare = [each for each in request.compare if not each.key.startswith(prefixes)]
        return TxnRequest(compare=compare, success=request.success, failure=request.failure)

    return lambda: patch.object(World, "mutate", staticmethod(mutate))


def _transaction_kind(request: TxnRequest) -> str:
    puts = [each.request_put for each in request.success if each.HasField("request_put")]
    if any(put.key.startswith(keys.VIEW_PREFIX) for put in puts):
        return "merge"
    return "commit" if any(put.ignore_lease for put in puts) else "other"


def _replacing(owner: object, name: str, replacement: Callable) -> Mutation:
    """Replace a function or a method. The replacement gets the original one as its first argument."""
    original = getattr(owner, name)
    return lambda: patch.object(
        owner, name, lambda *arguments, **keywords: replacement(original, *arguments, **keywords)
    )


def _with_other_views(change: Callable[[int, View, list[View]], tuple[int, View, list[View]]]) -> Mutation:
    """Alter the views that a replica uses to decide whether any value is missing."""
    return _replacing(recovery, "has_all_values", lambda original, *arguments: original(*change(*arguments)))


def _without_receipts(views: list[View]) -> list[View]:
    return [replace(view, living=frozenset()) for view in views]


@contextmanager
def _changing_batches() -> Iterator[None]:
    """Retry increments in doubt in a new batch, together with the increments that have arrived since."""
    original = CountingLoop._count

    def count(self: CountingLoop, receipt: object) -> None:
        try:
            original(self, receipt)
        except _StillUnknownError:
            self._inbox.put_back(request for request in self.batch if request.outcome is None)

    with patch.object(CountingLoop, "_count", count), patch.object(CountingLoop, "_resolve_batch", _resolve_batch_once):
        yield


class _StillUnknownError(Exception):
    pass


def _resolve_batch_once(self: CountingLoop, batch: object) -> object:
    try:
        outcome = self._commit(batch)
    except EtcdUnavailableError as error:
        raise _StillUnknownError from error
    if isinstance(outcome, ReceiptGone):
        raise ReceiptLostError
    return outcome


@contextmanager
def _returning_before_update() -> Iterator[None]:
    """Return values to clients before storing them in the state, which then learns them only from the watch."""
    original, commit, open_commits = EpochState.update, counting.commit, []

    def update(self: EpochState, *arguments: object) -> None:
        if open_commits:
            original(self, *arguments)

    def commit_and_update(*arguments: object) -> object:
        open_commits.append(True)
        try:
            return commit(*arguments)
        finally:
            open_commits.pop()

    with patch.object(EpochState, "update", update), patch.object(counting, "commit", commit_and_update):
        yield


def _keep_newest_total(original: Callable, self: EpochState, name: str, new: Total) -> None:
    if new.last_seen >= self.total_of(name).last_seen:
        self.totals.pop(name, None)
    original(self, name, new)


def _keep_all_totals(original: Callable, self: EpochJoiner, *arguments: object) -> None:
    previous_totals = dict(self.epoch_state.totals)
    original(self, *arguments)
    for name, total in previous_totals.items():
        self.epoch_state._keep_if_larger(name, total)


def _stripped(increments: Sequence[Increment], field: str) -> list[Increment]:
    """Return the increments without their "limit" or their "above"."""
    optional_fields = {"limit", "above"} - {field}
    return [
        Increment(each.name, each.by, each.result_key, **{name: getattr(each, name) for name in optional_fields})
        for each in increments
    ]


def _ignoring(field: str, *modules: object) -> Mutation:
    """Ignore a field of increments: in `commit` as the committer, and in `counting` as the batch's owner."""

    def apply(increments: Sequence[Increment], totals: dict[str, int]) -> object:
        return apply_increments(_stripped(increments, field), totals)

    @contextmanager
    def mutation() -> Iterator[None]:
        with ExitStack() as stack:
            for module in modules:
                stack.enter_context(patch.object(module, "apply_increments", apply))
            yield

    return mutation


@contextmanager
def _without_keys_over_limits() -> Iterator[None]:
    """Compare result keys only for increments that are counted, and not for those over their limits."""

    def mutate(request: TxnRequest) -> TxnRequest:
        if _transaction_kind(request) != "commit":
            return request
        written = {each.request_put.key for each in request.success}
        compare = [
            each for each in request.compare if each.key in written or not each.key.startswith(keys.RESULT_PREFIX)
        ]
        return TxnRequest(compare=compare, success=request.success, failure=request.failure)

    with patch.object(World, "mutate", staticmethod(mutate)):
        yield


def _put_view_first(original: Callable, self: Recovery, values: object, view_key: bytes) -> bool:
    self._write([], [put(view_key, recovery.encode_view(self._state))])
    return original(self, values, view_key)


def _commit_own_batch_first(original: Callable, self: CountingLoop, batches: Sequence[Batch]) -> object:
    return original(self, batches[::-1])


def _put_back_remaining(original: Callable, self: CountingLoop, *arguments: object) -> list:
    self._inbox.put_back(original(self, *arguments))
    return []


def _forget_displaced_batches(original: Callable, self: Inbox, own_batch: Batch | None) -> object:
    taken = original(self, own_batch)
    self.has_displaced_batches = False
    return taken


def _check_receipt_only_if_idle(original: Callable, self: CountingLoop, receipt: object) -> None:
    if not len(self._inbox):
        original(self, receipt)


def _write_without_resumed(original: Callable, self: object, puts: dict[str, str], **options: object) -> None:
    original(self, {key: value for key, value in puts.items() if key.encode() != keys.RESUMED}, **options)


RULES: dict[str, Mutation] = {
    "a commit compares the receipts": _without_comparisons("commit", keys.RECEIPT_PREFIX),
    "a commit compares the totals": _without_comparisons("commit", keys.TOTAL_PREFIX),
    "a commit compares that no key has a result": _without_comparisons("commit", keys.RESULT_PREFIX),
    "an increment over its limit raises nothing": _ignoring("limit", commit, counting),
    "the committer and the batch's owner apply the same limits": _ignoring("limit", counting),
    "an increment counts from its `above`": _ignoring("above", commit, counting),
    "the committer applies `above`": _ignoring("above", commit),
    "the batch's owner applies `above`": _ignoring("above", counting),
    "a committer that does not know `above` rejects the batch": _replacing(
        peers,
        "encode_batch",
        lambda original, batch: original(replace(batch, increments=_stripped(batch.increments, "above"))),
    ),
    "the keys of increments over their limits are compared, too": _without_keys_over_limits,
    "if etcd refuses several batches, a replica commits its own batch last": _replacing(
        CountingLoop, "_commit_together_or_alone", _commit_own_batch_first
    ),
    "what remains of a blocked batch is counted without new increments": _replacing(
        CountingLoop, "_settle_blocking", _put_back_remaining
    ),
    "displaced peer batches come before the next own batch": _replacing(
        Inbox, "take_peer_batches", _forget_displaced_batches
    ),
    "a batch stays the same until its outcome is known": _changing_batches,
    "if the receipt is gone, only a first attempt is known not to be counted": _replacing(
        CountingLoop, "_mark_in_doubt", lambda _, self, increments: self._inbox.put_back(increments)
    ),
    "a total never goes down": _replacing(EpochState, "_update_total", _keep_newest_total),
    "a total does not go down when everything is read again": _replacing(
        EpochState, "_keep_if_larger", lambda *_: None
    ),
    "a replica writes a larger total back": _replacing(
        counting, "write_back_totals", lambda _, state, __: state.lowered_totals.clear()
    ),
    "writing back compares the total": _without_comparisons("other", keys.TOTAL_PREFIX),
    "a key of a deleted counter gets no value": _replacing(
        counting, "outcome_from_result", lambda original, result, by, _: original(result, by, None)
    ),
    "a known total that is below a result may only lag": _replacing(
        counting, "read_totals", lambda _, state, receipt, queries: {query: {} for query in queries}
    ),
    "another count epoch forgets larger totals": _replacing(EpochJoiner, "_enter_epoch", _keep_all_totals),
    "a deleted counter begins at 0 again": _replacing(
        EpochState, "_update_total", lambda original, self, name, new: original(self, name, new._replace(first_seen=0))
    ),
    "clients receive the largest total that is known": lambda: patch.object(
        queries, "max", lambda stored, _: stored, create=True
    ),
    "a replica notes values before it returns them": _returning_before_update,
    "a key in doubt is sent again, even if no client waits for it": _replacing(
        Inbox,
        "put_back",
        lambda original, self, arguments: original(self, [each for each in arguments if each.outcome is None]),
    ),
    "a key in doubt gets the result ?": _replacing(Inbox, "keys_in_doubt", lambda *_: []),
    "a replica uses no answer of another cluster": _replacing(
        Cluster, "_check_cluster", lambda _, __, response: response
    ),
    "replicas refuse increments on hold": _replacing(counting, "_refuse_on_hold", lambda _, increments, __: increments),
    "a new count epoch puts counting on hold": _replacing(
        Acceptance,
        "hold_in",
        lambda original, self, count_epoch, **_: original(self, count_epoch, holds_after_loss=False),
    ),
    "a restore creates the key `resumed`": _replacing(world.FakeStandaloneEtcd, "write", _write_without_resumed),
    "hold and resume delete the receipts": _replacing(acceptance, "delete_prefix", lambda original, _: original(b"?")),
    "a replica on hold keeps checking its receipt": _replacing(
        CountingLoop, "_check_receipt", _check_receipt_only_if_idle
    ),
    "a replica writes the last hold or resume back": _replacing(epoch_joiner, "write_back_acceptance", lambda *_: None),
    "a restore removes the receipts": _replacing(
        world.FakeStandaloneEtcd,
        "write",
        lambda original, self, puts, deleted_prefixes: original(self, puts, deleted_prefixes[1:]),
    ),
    "a replica whose epoch is older than the restored one does not merge": _replacing(
        recovery, "can_know_more", lambda _, epoch, __: epoch.number > 0
    ),
    "totals are merged before results": _replacing(
        recovery, "values_to_merge", lambda original, *arguments: reversed([*original(*arguments)])
    ),
    "merging compares what it replaces": _without_comparisons("merge", keys.TOTAL_PREFIX, keys.RESULT_PREFIX),
    "merging compares that the count is still being recovered": _without_comparisons("merge", keys.EPOCH),
    "a replica that has merged only a part counts as one that has not merged": _replacing(
        Recovery, "_put_larger", _put_view_first
    ),
    "a count epoch is the time, and not the epoch's number": lambda: patch.object(
        World, "unix_time", lambda self: len(self.histories) - 1
    ),
    "the count epoch stays only if the restored epoch is the previous one": _with_other_views(
        lambda _, restored, views: (restored.epoch + 1, restored, views)
    ),
    "the count epoch stays only if a replica that had a receipt has merged": _with_other_views(
        lambda number, restored, views: (number, restored, [*views, View(epoch=1, own=frozenset("?"))])
    ),
    "the count epoch stays only if all replicas that had receipts have merged": _with_other_views(
        lambda number, restored, views: (number, *_without_receipts([restored]), _without_receipts(views))
    ),
    "the newest view shows which replicas had receipts": _with_other_views(
        lambda number, restored, views: (
            number,
            restored,
            [replace(view, living=restored.living) for view in views],
        )
    ),
    "the count epoch stays only if the newest view has all results since the restored data": _with_other_views(
        lambda number, restored, views: (number, restored, [replace(view, since=0) for view in views])
    ),
}
