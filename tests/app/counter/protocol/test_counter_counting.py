"""Cases that the model's random schedules seldom produce."""

from unittest.mock import Mock

import pytest

from counter.metrics import Metrics
from counter.protocol import epoch_joiner
from counter.protocol.commit import Batch, Increment, commit
from counter.protocol.counting import CountingLoop
from counter.protocol.epoch_joiner import EpochJoiner
from counter.protocol.inbox import Inbox, PendingIncrement


def test_shared_transaction_does_not_hide_other_replicas_increments(store, monkeypatch):
    monkeypatch.setattr(epoch_joiner, "follow_in_background", lambda _: None)  # the watch is late
    committer = EpochJoiner(store, "committer")
    receipt = committer.step([])
    others = [Batch(receipt.key, receipt.revision, 0, [Increment()])]

    def send(batch):
        if not others:
            return None  # the committer is gone
        return commit(committer.epoch_state, [batch, others.pop()])[batch.receipt]

    inbox = Inbox()
    counting = CountingLoop(EpochJoiner(store, "other"), inbox, send, lambda: None, Metrics())
    counting.step()
    outcomes = []
    for _ in range(2):
        inbox.add(increment := PendingIncrement())
        counting.step()
        outcomes.append(increment.outcome)
    assert outcomes == [1, 3]


@pytest.mark.parametrize(("max_operations", "transactions"), [(500, 1), (128, 3)])
def test_member_that_refuses_batches_together_accepts_each_alone(store, monkeypatch, max_operations, transactions):
    """Members of earlier releases accept only 128 operations in a transaction."""
    monkeypatch.setattr(epoch_joiner, "follow_in_background", lambda _: None)
    monkeypatch.setattr(store, "max_operations", max_operations)
    inbox = Inbox()
    counting = CountingLoop(EpochJoiner(store, "committer"), inbox, Mock(return_value=None), lambda: None, Metrics())
    counting.step()
    others = [EpochJoiner(store, name).step([]) for name in ("a", "b")]
    outcomes = [inbox.submit_batch(Batch(each.key, each.revision, 0, _keyed_increments(each.key))) for each in others]
    for increment in (increments := _keyed_increments("committer")):
        inbox.add(increment)
    before = store.transactions
    counting.step()
    assert store.transactions - before == transactions
    assert sorted(next(iter(each.result().previous_totals.values())) for each in outcomes) == [0, 100]
    assert [each.outcome for each in increments] == [*range(201, 301)]


def _keyed_increments(prefix):
    return [PendingIncrement(result_key=f"k{prefix} {number}".encode()) for number in range(100)]
