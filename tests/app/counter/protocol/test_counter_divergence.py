"""A replica returns no value from a response that contradicts earlier ones, and keeps its totals."""

from unittest.mock import Mock

import pytest

from counter.metrics import Metrics
from counter.protocol import epoch_joiner
from counter.protocol.commit import Counted
from counter.protocol.counting import CountingLoop
from counter.protocol.epoch_joiner import EpochJoiner
from counter.protocol.inbox import Inbox, PendingIncrement
from counter.protocol.queries import read_totals, total_query
from counter.protocol.recovery import values_to_merge
from etcd.errors import EtcdUnavailableError
from service.epochs import View


class SteppedReplica:
    """A replica without threads. `send` stands for the committer."""

    def __init__(self, store):
        self.inbox, self.joiner, self.send = Inbox(), EpochJoiner(store, "owner"), Mock(return_value=None)
        self.loop = CountingLoop(self.joiner, self.inbox, self.send, lambda: None, Metrics())
        self.loop.step()

    def increment(self, name):
        self.inbox.add(increment := PendingIncrement(name))
        for _ in range(3):  # enough to get a new receipt
            self.loop.step()
        return increment.outcome


@pytest.fixture
def replica(store, monkeypatch):
    monkeypatch.setattr(epoch_joiner, "follow_in_background", lambda _: None)
    return SteppedReplica(store)


@pytest.mark.parametrize("shift", [-1, 1])
@pytest.mark.parametrize(("name", "value"), [("orders", 2), ("tickets", 1)])
def test_receipt_of_earlier_batch_gives_no_value(store, replica, shift, name, value):
    assert replica.increment("orders") == 1
    store.pairs[replica.loop.receipt.key.encode()].mod_revision += shift
    assert replica.increment(name) == value


def test_outcome_from_committer_that_is_behind_is_ignored(store, replica):
    store.put(b"n/orders", b"7")
    assert replica.increment("orders") == 8
    replica.send.return_value = Counted(store.revision - 1, {"orders": 7})
    assert replica.increment("orders") == 9
    assert replica.send.call_count == 2


def test_member_that_is_behind_gives_no_total(store, replica):
    behind, state = store.snapshot(), replica.joiner.epoch_state
    assert replica.increment("orders") == 1
    store.revision, store.pairs = behind.revision, behind.pairs

    with pytest.raises(EtcdUnavailableError, match="contradict each other"):
        read_totals(state, replica.loop.receipt.key, [total_query("orders")])

    assert [*values_to_merge(state, View(epoch=1, at=1000), [])] == [(b"n/orders", b"1")]
