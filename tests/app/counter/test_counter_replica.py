"""Real replicas with their threads, on an in-memory etcd. `protocol/test_counting_model.py` tests failures."""

import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import replace
from unittest.mock import Mock

import pytest

from counter import replica as replica_module
from counter.metrics import Metrics
from counter.protocol import expiry, holding, recovery
from counter.protocol.inbox import IncrementFailure
from counter.protocol.queries import page_query, total_query
from counter.replica import Replica
from etcd.errors import EtcdUnavailableError
from etcd.keys import EPOCH, result_key, total_key
from service.holds import Hold, HoldReason
from tests.app.counter.in_memory_etcd import Snapshot
from tests.app.counter.replica_settings import SETTINGS
from tests.waiting import wait_until


@pytest.fixture
def start(store):
    """A function that starts a replica and waits until it can count. All replicas are closed after the test."""
    with ExitStack() as replicas:

        def start(timeout=30, **settings):
            replica = Replica(store, replace(SETTINGS, **settings), Metrics(), timeout)
            replicas.enter_context(closing(replica))
            wait_until(lambda: replica.has_receipt or store.is_down)
            return replica

        yield start
        store.is_down = store.loses_replies = False


def value_of(increment):
    outcome = increment.result(timeout=60)
    assert isinstance(outcome, int), outcome
    return outcome


def total(replica, name=""):
    return replica.fetch(total_query(name)).result()[total_query(name)].get(name, 0)


def test_replica_cannot_count_while_etcd_is_down(start, store, monkeypatch):
    monkeypatch.setattr(replica_module, "CLIENT_TIMEOUT", 0.5)
    monkeypatch.setattr(replica_module, "_RECEIPT_CHECK_INTERVAL", 0.01)
    replica = start()
    wait_until(lambda: replica.can_count)
    store.is_down = True
    wait_until(lambda: not replica.can_count)
    assert replica.has_receipt
    store.is_down = False
    wait_until(lambda: replica.can_count)


def test_values_are_unique_and_replicas_share_transactions(start, store, monkeypatch):
    transact = store.transact

    def slow_transact(request):
        time.sleep(0.002)  # as long as a real transaction takes, so that other increments arrive in the meantime
        return transact(request)

    monkeypatch.setattr(store, "transact", slow_transact)
    replicas = [start() for _ in range(3)]
    values = []

    def client(number):
        return [value_of(replicas[(number + turn) % 3].increment()) for turn in range(10)]

    with ThreadPoolExecutor(12) as threads:
        for _ in range(5):
            values += [value for client_values in threads.map(client, range(12)) for value in client_values]
    assert sorted(values) == list(range(1, len(values) + 1))
    assert [total(replica) for replica in replicas] == [len(values)] * 3
    assert store.transactions < len(values)


def test_waiting_increments_are_counted_in_one_transaction(start, store):
    replica, previous_revision = start(), store.revision
    with store.lock:  # etcd hangs, and only the first batch is on its way
        increments = [replica.increment("ab"[number % 2]) for number in range(200)]
    assert [value_of(increment) for increment in increments] == [1 + number // 2 for number in range(200)]
    assert store.revision <= previous_revision + 2


def test_key_is_counted_once_across_replicas(start):
    replicas = [start() for _ in range(3)]
    at_once = [replicas[number % 3].increment(key="a") for number in range(12)]
    assert [value_of(increment) for increment in at_once] == [1] * 12
    assert value_of(replicas[0].increment()) == 2
    replicas[0].close()
    assert value_of(replicas[1].increment(key="a")) == 1
    assert value_of(replicas[1].increment("other", key="a")) == 1, "a key belongs to its counter"
    assert total(replicas[2]) == 2


def test_retry_with_known_result_needs_no_etcd(start, store):
    first, other = start(), start()
    assert value_of(first.increment(key="a")) == 1
    wait_until(lambda: other.epoch_state.result(result_key("", "a")))
    with store.lock:
        assert [value_of(replica.increment(key="a")) for replica in (first, other)] == [1, 1]


def test_key_with_another_by_is_rejected(start):
    replicas = start(), start()
    assert value_of(replicas[0].increment(by=2, key="a")) == 2
    for replica in replicas:
        assert replica.increment(by=3, key="a").result() is IncrementFailure.OTHER_BY
        assert value_of(replica.increment(by=2, key="a")) == 2


def test_key_counts_again_after_its_retention(start, monkeypatch):
    monkeypatch.setattr(replica_module, "_CLEANUP_INTERVAL", 0.01)
    monkeypatch.setattr(expiry, "PASS_DURATION", 0.1)
    replica = start(key_retention=0)
    assert value_of(replica.increment(key="a")) == 1
    wait_until(lambda: value_of(replica.increment(key="a")) == 2)


def test_full_database_rejects_only_new_keys_and_counters(start, store, monkeypatch, caplog):
    caplog.set_level("INFO")
    monkeypatch.setattr(replica_module, "_KEEPALIVE_INTERVAL", 0.01)
    replica = start()
    assert value_of(replica.increment("old", key="old")) == 1
    store.database_size = SETTINGS.max_database_bytes + 1
    wait_until(lambda: "are refused" in caplog.text)
    assert replica.increment("new").result() is IncrementFailure.NO_ROOM
    assert replica.increment("old", key="new").result() is IncrementFailure.NO_ROOM
    assert value_of(replica.increment("old")) == 2
    assert value_of(replica.increment("old", key="old")) == 1
    store.database_size = SETTINGS.max_database_bytes
    wait_until(lambda: "are accepted again" in caplog.text)
    assert value_of(replica.increment("new", key="new")) == 1


def put_on_hold(replica):
    holding.hold(replica.epoch_state, holding.read(replica.epoch_state))
    wait_until(lambda: replica.hold)


def test_metric_for_the_alert_follows_the_hold(store):
    metrics = Metrics()
    with closing(Replica(store, SETTINGS, metrics, 30)) as replica:
        value_of(replica.increment())
        assert metrics.registry.get_sample_value("counter_on_hold") == 0
        put_on_hold(replica)
        assert metrics.registry.get_sample_value("counter_on_hold") == 1


def test_full_deployment_is_raised_on_hold(start, monkeypatch):
    monkeypatch.setattr(replica_module, "_KEEPALIVE_INTERVAL", 600)  # it would update the room
    replica = start()

    def raise_missing(name):
        return replica.increment(name, limit=5, above=4, client="ha-counter raise", is_raise=True)

    replica.room.update(int(1.27 * SETTINGS.max_database_bytes), counters=0)  # the reserve is used up, too
    assert raise_missing("a").result(60) is IncrementFailure.NO_ROOM
    put_on_hold(replica)

    assert {each.result(60) for each in [raise_missing(f"a{number}") for number in range(700)]} == {5}
    replica.room.update(2 * SETTINGS.max_database_bytes, counters=0)
    assert raise_missing("b").result(60) is IncrementFailure.NO_ROOM
    holding.resume(replica.epoch_state, holding.read(replica.epoch_state))
    assert value_of(replica.increment("a0")) == 6


def test_key_outlasts_a_long_hold(start, store, clock, monkeypatch):
    monkeypatch.setattr(replica_module, "_CLEANUP_INTERVAL", 0.001)
    monkeypatch.setattr(expiry, "PASS_DURATION", 0)
    monkeypatch.setattr(expiry, "_BOUNDS", [expiry._BOUNDS[0], expiry._BOUNDS[-1]])
    for module in ("counter.protocol.expiry", "service.holds"):
        monkeypatch.setattr(f"{module}.time", Mock(time=clock))
    replica = start(key_retention=3600)

    def has_key_after(minutes):
        for _ in range(minutes // 10):
            clock.advance(600)
            wait_until(lambda: b"%d" % clock.now in store.values.get(b"ages", b"").split())
        return result_key("", "a") in store.values

    assert value_of(replica.increment(key="a")) == 1
    assert has_key_after(minutes=30)
    put_on_hold(replica)
    assert has_key_after(minutes=120)
    holding.resume(replica.epoch_state, holding.read(replica.epoch_state))
    assert value_of(replica.increment(key="a")) == 1
    assert (has_key_after(minutes=20), has_key_after(minutes=40)) == (True, False)


def test_retry_gets_its_value_at_full_capacity(start, store):
    assert value_of(start().increment(key="old")) == 1
    replica = start()
    assert replica.epoch_state.result(result_key("", "old")) is None
    replica.room.update(2 * SETTINGS.max_database_bytes, counters=0)
    revision = store.revision

    retry, new = replica.increment(key="old"), replica.increment(key="new")

    assert (retry.result(60), retry.is_replayed, new.result(60)) == (1, True, IncrementFailure.NO_ROOM)
    assert store.revision == revision, "refused increments must not fill the database with revisions"


def test_slow_page_does_not_delay_a_fetch(start, store, monkeypatch):
    replica, transact, page_may_end = start(), store.transact, threading.Event()

    def hang_at_pages(request):
        if any(each.request_range.range_end for each in request.success):
            page_may_end.wait(60)
        return transact(request)

    monkeypatch.setattr(store, "transact", hang_at_pages)
    page = replica.fetch_page([page_query("", "", 1000)])
    assert (total(replica), page.done()) == (0, False)
    page_may_end.set()


def test_hanging_peer_gets_only_one_batch(start, monkeypatch):
    committer, other = start(), start()
    batches = []
    monkeypatch.setattr(committer._peer_server, "submit_batch", lambda batch: batches.append(batch) or Future())
    assert [value_of(other.increment()) for _ in range(20)] == list(range(1, 21))
    assert len(batches) == 1


def test_increment_without_etcd_is_not_counted(start, store):
    store.is_down = True
    replica = start(timeout=0.05)
    assert replica.increment().result() is IncrementFailure.NOT_COUNTED
    assert replica.increment(key="a").result() is IncrementFailure.UNKNOWN, "another replica may have counted it"
    with pytest.raises(EtcdUnavailableError):
        total(replica)
    store.is_down = False
    assert value_of(start().increment()) == 1, "increments that timed out are not counted later"


def test_replica_gets_new_receipt_after_lease_expired(start, store, monkeypatch):
    monkeypatch.setattr(replica_module, "_RECEIPT_CHECK_INTERVAL", 0.01)
    replica = start()
    lost_receipt = replica._counting_loop.receipt
    store.expire(lost_receipt.lease)
    wait_until(lambda: replica.has_receipt and replica._counting_loop.receipt is not lost_receipt)
    assert value_of(replica.increment()) == 1


def test_increment_after_expired_lease_is_counted(start, store):
    replica = start()
    store.expire(replica._counting_loop.receipt.lease)
    assert value_of(replica.increment()) == 1


def test_total_is_not_read_after_lease_expired(start, store, monkeypatch):
    """A recovery does not wait for this replica, so it could lose a total that only this replica has returned."""
    replica = start(timeout=1)
    monkeypatch.setattr(store, "read", Mock(side_effect=EtcdUnavailableError))  # hides the expiry from the replica
    store.expire(replica._counting_loop.receipt.lease)
    with pytest.raises(EtcdUnavailableError, match="no receipt"):
        total(replica)


def test_total_never_decreases_unless_counter_is_deleted(start, store):
    replica = start()
    assert value_of(replica.increment(by=6)) == 6
    store.put(total_key(""), b"3")
    assert total(replica) == 6
    assert value_of(replica.increment()) == 7
    store.delete(total_key(""))
    assert total(replica) == 0
    assert value_of(replica.increment()) == 1


@pytest.mark.parametrize(("epoch", "value"), [(b"2 1 00", 7), (b"2 2 00", 4)])
def test_restored_total_decreases_only_in_new_count_epoch(start, store, monkeypatch, epoch, value):
    monkeypatch.setattr(replica_module, "_RECEIPT_CHECK_INTERVAL", 0.01)
    replica = start(holds_after_loss=False)
    assert value_of(replica.increment(by=6)) == 6
    store.put(total_key(""), b"3")
    with store.lock:
        store.restore(store.snapshot())
        store.put(EPOCH, epoch)
    wait_until(lambda: replica.has_receipt and replica.epoch_state.cluster.number == store.cluster)
    assert value_of(replica.increment()) == value


def test_skipped_numbers_are_not_shown_as_load(start):
    committer, other = start(), start()
    values = [value_of(replica.increment(by=2, above=41999)) for replica in (other, committer, other)]
    assert values == [42001, 42003, 42005]
    wait_until(lambda: sorted(each.counted for each in list(committer.epoch_state.receipts.values())) == [2, 4])


def test_count_survives_empty_etcd_if_replica_remembers(start, store, monkeypatch):
    """If the record and the stack's state are also lost, the controller treats this as a first deployment."""
    monkeypatch.setattr(replica_module, "_RECEIPT_CHECK_INTERVAL", 0.01)
    monkeypatch.setattr(recovery, "HUNG_REPLICA_TIMEOUT", 0.1)
    replica = start()
    assert value_of(replica.increment(by=6)) == 6
    with store.lock:
        store.restore(Snapshot(1, {}, frozenset()))
        store.put(EPOCH, b"1 0 0 0")
    wait_until(lambda: replica.count_epoch > 1)
    assert replica.increment().result(timeout=60) == Hold(replica.count_epoch, HoldReason.LOSS)
    holding.resume(replica.epoch_state, holding.read(replica.epoch_state))
    assert value_of(replica.increment()) == 7


def test_receipts_without_lease_are_not_remembered(start, store, monkeypatch):
    replica = start()
    refuse_lease = Mock(
        side_effect=EtcdUnavailableError("RESOURCE_EXHAUSTED: etcdserver: mvcc: database space exceeded")
    )
    monkeypatch.setattr(replica_module, "_RECEIPT_CHECK_INTERVAL", 0.01)
    monkeypatch.setattr(replica_module, "_RETRY_INTERVAL", 0.01)
    monkeypatch.setattr(store, "grant_lease", refuse_lease)
    receipt = replica._counting_loop.receipt
    store.expire(receipt.lease)
    wait_until(lambda: refuse_lease.call_count > 5)
    assert [*replica.epoch_state.own_receipts] == [receipt.key]


def test_closing_replica_counts_waiting_increments_and_deletes_receipt(start, store):
    replica = start()
    with ThreadPoolExecutor(1) as threads:
        with store.lock:
            increments = [replica.increment("a"), replica.increment("b", key="b")]
            closed = threads.submit(replica.close)
            wait_until(replica._stopping.is_set)
        closed.result()
    assert [value_of(increment) for increment in increments] == [1, 1]
    remaining = {total_key("a"): b"1", total_key("b"): b"1", result_key("b", "b"): b"1", b"epoch": b"1 1 00"}
    assert store.values == remaining


def test_replica_closes_in_time_without_etcd(start, store, monkeypatch):
    monkeypatch.setattr(replica_module, "_STOP_TIMEOUT", 0.05)
    replica = start()
    store.is_down = True
    increment = replica.increment()
    replica.close()
    assert increment.result(timeout=0) is IncrementFailure.UNKNOWN
    wait_until(lambda: not any(thread.is_alive() for thread in replica._threads))


@pytest.mark.parametrize("total", [b"many", b"1,000"])
def test_invalid_total_stops_only_its_own_counter(start, store, caplog, total):
    store.put(total_key("a"), total)
    replica = start()
    with store.lock:
        increments = [replica.increment(name) for name in "abab"]
    outcomes = [increment.result() for increment in increments]
    assert outcomes == [IncrementFailure.INVALID_TOTAL, 1, IncrementFailure.INVALID_TOTAL, 2]
    assert f"can't increment 'a': its total in etcd is {total!r}" in caplog.text
    wait_until(lambda: replica.epoch_state.invalid_totals == {"a"})
    store.put(total_key("a"), b"1000")
    assert value_of(replica.increment("a")) == 1001
    wait_until(lambda: not replica.epoch_state.invalid_totals)


@pytest.mark.parametrize("smaller", [b"7000", b"0", b" 12\n"])
def test_lowered_total_is_written_back(start, store, caplog, smaller):
    replica = start()
    store.put(total_key("invoices"), b"7000\n")
    assert [value_of(replica.increment("invoices")) for _ in range(3)] == [7001, 7002, 7003]

    store.put(total_key("invoices"), smaller)

    wait_until(lambda: "total written back" in caplog.text)
    assert store.values[total_key("invoices")] == b"7003"
    replica.close()
    assert value_of(start().increment("invoices")) == 7004


def test_key_of_deleted_counter_gets_no_value(start, store):
    replica = start()
    assert value_of(replica.increment("orders", 41999, "old-count")) == 41999

    store.delete(total_key("orders"))

    wait_until(lambda: not replica.epoch_state.totals)
    for each in (replica, start()):  # only the first one remembers the result
        assert each.increment("orders", 41999, "old-count").result(60) is IncrementFailure.COUNTER_DELETED
    assert value_of(replica.increment("orders", 41999, "another")) == 41999
