"""Idempotency key results may fill etcd only up to a capacity limit.

Beyond that limit, increments without a key and increments from slow clients are still counted.
"""

from aetcd.rpc import TxnRequest

from counter.protocol.inbox import IncrementFailure
from etcd.operations import put
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.load import increment, retry, running_replicas, total_of

# The capacity that the tests leave for results, in bytes. It is less than a thousand results need.
FREE_BYTES = 50_000


def test_full_database_refuses_new_keys(cluster, monkeypatch):
    monkeypatch.setattr("counter.replica._KEEPALIVE_INTERVAL", 0.1)
    with running_replicas(cluster.endpoints, count=1) as [running]:
        max_database_bytes = retry(running.etcd.status).sizes.in_use + FREE_BYTES
    with running_replicas(cluster.endpoints, max_database_bytes=max_database_bytes) as running:
        accepted_keys = 0
        while accepted_keys < 5000 and increment(running[0].replica, key=f"room-{accepted_keys}").value:
            accepted_keys += 1
        assert 0 < accepted_keys < 5000
        # This keeps the database full.
        running[0].etcd.transact(TxnRequest(success=[put(b"test/room", bytes(2 * FREE_BYTES))]))
        for replica in [one.replica for one in running]:
            wait_until(lambda replica=replica: replica.room.used_share > 1, "each replica notices the full database")
            before = total_of(cluster.endpoints)
            assert increment(replica).value == before + 1
            assert increment(replica, name="new").failure == increment(replica, key="new").failure == "no room"
    cluster.etcdctl("del", "test/room")


def test_slow_client_counts_when_capacity_is_exhausted(cluster, monkeypatch):
    monkeypatch.setattr("counter.replica._KEEPALIVE_INTERVAL", 0.1)
    with running_replicas(cluster.endpoints, count=1) as [running]:
        first_value = running.replica.increment("tickets", key="first").result()
        max_database_bytes = retry(running.etcd.status).sizes.in_use + FREE_BYTES
    with running_replicas(cluster.endpoints, max_database_bytes=max_database_bytes, timeout=TIMEOUT) as running:
        refusals, orders = 0, []
        for turn in range(300):
            replica = running[turn % 3].replica
            flood = [replica.increment("tickets", key=f"{turn}-{number}", client="tickets") for number in range(200)]
            orders.append(replica.increment("orders", key=f"order-{turn}", client="shop").result())
            refusals += all(each.result() is IncrementFailure.NO_ROOM for each in flood)
            if refusals == 10:
                break
        assert refusals == 10
        assert orders == [*range(orders[0], orders[0] + len(orders))]
        assert replica.increment("tickets", key="first", client="tickets").result() == first_value
