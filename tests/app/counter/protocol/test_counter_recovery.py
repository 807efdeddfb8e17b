"""Cases that the model does not cover: timeouts, and epoch numbers that restart at 1 when only a replica survives."""

import itertools
from contextlib import suppress

from aetcd.rpc import KeyValue

from counter.protocol import holding, recovery
from counter.protocol.cluster import Cluster
from counter.protocol.epoch_joiner import LEASE_TTL, EpochJoiner
from counter.protocol.epoch_state import MAX_OWN_RECEIPTS, EpochState, Total
from counter.protocol.recovery import Recovery, encode_view, has_all_values, parse_view
from etcd import keys
from etcd.errors import EtcdUnavailableError
from service.epochs import Epoch, View, parse_epoch
from tests.app.counter.in_memory_etcd import InMemoryEtcd
from tests.waiting import wait_until


class LateEtcd(InMemoryEtcd):
    """Calls `event` just before the recovery ends."""

    def __init__(self, event):
        super().__init__()
        self.event = event

    def transact(self, request):
        if any(each.request_put.key == keys.EPOCH for each in request.success):
            event, self.event = self.event, lambda: None
            event()
        return super().transact(request)


def test_recovery_waits_for_a_hanging_replica(store, clock, monkeypatch):
    monkeypatch.setattr("time.monotonic", clock)
    receipts = ["w/quick", "w/hangs"]
    epoch = Epoch(2, 1, View(1, 1, at=70, living=frozenset(receipts)))
    store.put(keys.EPOCH, epoch.encode())
    store.put(b"n/", b"9" * 5000)  # an invalid total, as after a mistaken manual write
    replicas = []
    for total, receipt in enumerate(receipts, 41):
        state = EpochState(Cluster(store, store.cluster), Epoch(1, 1), own_receipts={receipt})
        state.reset(70, [KeyValue(key=each.encode()) for each in receipts])
        state.update({"": Total(total, first_seen=1, last_seen=total + 40)}, {}, total + 40)
        replicas.append(Recovery(state.cluster, epoch, epoch.restored_view, state))
    quick, hanging = replicas
    for _ in range(LEASE_TTL - 1):
        quick.step([])
        clock.advance(1)
    hanging.step([])
    while parse_epoch(store.values[keys.EPOCH]).restored_view is not None:
        quick.step([])
        clock.advance(1)
    assert parse_epoch(store.values[keys.EPOCH]) == Epoch(2, 1)
    assert store.values[b"n/"] == b"42"


def test_view_stays_small_after_many_resumes(store):
    store.put(keys.EPOCH, Epoch(1, 1).encode())
    joiner = EpochJoiner(store, "address/pod/node")
    receipt = joiner.step([])
    state = joiner.epoch_state
    for _ in range(2 * MAX_OWN_RECEIPTS):
        holding.resume(state, holding.read(state))
        receipt = joiner.step([])
    wait_until(lambda: state.watched_revision == receipt.revision)
    state.close()

    view = parse_view(encode_view(state))

    assert (len(view.own), view.living) == (MAX_OWN_RECEIPTS, {receipt.key})
    assert has_all_values(2, View(1, 1, at=view.since), [view])


def test_late_merge_does_not_reuse_a_count_epoch(monkeypatch):
    now = 0.0
    monkeypatch.setattr(recovery.time, "monotonic", lambda: now)
    monkeypatch.setattr(recovery.time, "time", lambda: 3.0)  # this node's clock is behind
    etcd = LateEtcd(lambda: late.step([]))
    first_epoch = Epoch(1, 0, View())
    etcd.put(keys.EPOCH, first_epoch.encode())
    cluster = Cluster(etcd, etcd.cluster)
    previous_state = EpochState(cluster, Epoch(5, 5))
    previous_state.reset(70, [KeyValue(key=b"n/", value=b"42", mod_revision=70)])
    late = Recovery(cluster, first_epoch, first_epoch.restored_view, previous_state)
    new = Recovery(cluster, first_epoch, first_epoch.restored_view, EpochState(cluster))
    while parse_epoch(etcd.values[keys.EPOCH]).restored_view is not None:
        new.step([])
        now += recovery.HUNG_REPLICA_TIMEOUT
    assert parse_epoch(etcd.values[keys.EPOCH]) == Epoch(1, 6)
    assert etcd.values[b"n/"] == b"42"


def test_merge_continues_after_each_timeout(store, monkeypatch):
    """A merge that started over would never finish, because it needs more calls than succeed in a row."""
    epoch = Epoch(2, 0, View())
    store.put(keys.EPOCH, epoch.encode())
    state = EpochState(Cluster(store, store.cluster), Epoch(1, 1))
    state.update({f"user-{number}": Total(7, 1, 1, 1) for number in range(1000)}, {}, 1)
    replica, calls, transact = Recovery(state.cluster, epoch, View(), state), itertools.count(1), store.transact

    def fail_now_and_then(request):
        store.is_down = next(calls) % 6 == 0
        return transact(request)

    monkeypatch.setattr(store, "transact", fail_now_and_then)
    for _ in range(10):
        with suppress(EtcdUnavailableError):
            replica.step([])
    assert replica.has_merged
    assert sum(key.startswith(keys.TOTAL_PREFIX) for key in store.values) == 1000
