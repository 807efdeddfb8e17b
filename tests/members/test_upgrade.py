"""An upgrade from data format 1. The count continues, and idempotency keys keep their results."""

from contextlib import closing

from aetcd.rpc import TxnRequest

from backup.count_at_revision import read_count
from etcd.client import EtcdClient
from etcd.keys import result_key
from etcd.operations import put
from tests.members.load import all_keys, increment, retry, running_replicas, total_of

# The data that the first release's replicas and controller wrote.
FORMAT_1_DATA = {
    b"c/base": b"40",
    b"c/s/0a1b": b"2 9",
    result_key("", "a"): b"7",
    b"count-epoch": b"3 0 0",
    b"epoch": b"5",
}


def test_counting_continues_with_format_1_data(start_cluster):
    cluster = start_cluster()
    with closing(EtcdClient(cluster.endpoints)) as etcd:
        owner = put(b"o/0a1b", b"127.0.0.1:8081", retry(lambda: etcd.grant_lease(60)))  # left by a hanging replica
        etcd.transact(TxnRequest(success=[owner, *(put(key, value) for key, value in FORMAT_1_DATA.items())]))
        assert read_count(etcd).count == 42, "backup can read the count before the migration"
    with running_replicas(cluster.endpoints, timeout=30) as running:
        assert [increment(one.replica).value for one in running] == [43, 44, 45]
        assert {increment(one.replica, key="a").value for one in running} == {7}
        assert {one.replica.count_epoch for one in running} == {3}
    assert total_of(cluster.endpoints) == 45
    pairs = {pair.key: pair.value for pair in all_keys(cluster.endpoints)}
    assert [key for key in pairs if key.startswith((b"c/", b"o/"))] == [b"c/base"], "it stops old replicas"
    assert pairs[b"c/base"] == b"taken over"
