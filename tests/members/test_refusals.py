"""Requests that etcd refuses: retries of a committed batch, compacted revisions, and writes to a full database."""

from contextlib import closing
from dataclasses import replace

import pytest
from aetcd.rpc import TxnRequest

from counter.protocol.cluster import Cluster as CountingCluster
from counter.protocol.commit import Batch, Increment, ReceiptGone, commit
from counter.protocol.epoch_state import EpochState
from etcd import operations
from etcd.client import EtcdClient
from etcd.errors import CompactedError, EtcdUnavailableError
from tests.members.cluster import wait_until
from tests.members.counting import counting
from tests.members.load import retry


@pytest.fixture
def etcd(cluster, long_call_timeout):
    with closing(EtcdClient(cluster.endpoints)) as client:
        retry(client.members)
        yield client
    cluster.etcdctl("del", "--prefix", "test/")


def put(key, value=b""):
    return operations.put(f"test/{key}".encode(), value)


def test_retried_batch_is_counted_once(etcd):
    receipt = "w/test:1/id"
    lease = etcd.grant_lease(60)
    created = etcd.transact(TxnRequest(success=[operations.put(receipt.encode(), b"", lease)]))
    cluster = CountingCluster(etcd, created.header.cluster_id)
    state = EpochState(cluster)
    batch = Batch(receipt, created.header.revision, 0, [Increment("test", 2)])
    first = commit(state, [batch])
    assert first[receipt].previous_totals == {"test": 0}
    assert commit(EpochState(cluster), [batch]) == {receipt: replace(first[receipt], is_only_batch=False)}
    etcd.revoke_lease(lease)  # the commit has kept the receipt on its lease, so this deletes the receipt
    assert commit(state, [batch]) == {receipt: ReceiptGone()}


def test_watch_of_compacted_revisions_is_refused(cluster, etcd):
    first, last = (etcd.transact(TxnRequest(success=[put("compacted")])).header for _ in range(2))
    cluster.etcdctl("compaction", str(last.revision))
    with pytest.raises(CompactedError):
        next(iter(etcd.watch(first.revision, first.cluster_id)))
    with pytest.raises(EtcdUnavailableError, match="another cluster"):
        next(iter(etcd.watch(last.revision, 1)))


def is_large_value_refused(etcd):
    """Write a large value, and return whether etcd has no space for it."""
    try:
        etcd.transact(TxnRequest(success=[put("fill", bytes(500_000))]))
    except EtcdUnavailableError as error:
        return "space exceeded" in str(error)
    return False


def test_full_database_stops_counting_until_space_is_free(start_cluster):
    cluster = start_cluster(f"--quota-backend-bytes={4_000_000}")
    with counting(cluster) as (_, load):
        with closing(EtcdClient(cluster.endpoints)) as etcd:
            # etcd updates its database's size only every 0.1 s, so the number of values that it accepts varies.
            wait_until(lambda: is_large_value_refused(etcd), "the database is full")
        wait_until(lambda: sum(not answer.value for answer in load.history.answers) >= 6, "nobody gets a value")
        cluster.etcdctl("del", "--prefix", "test/")
        cluster.etcdctl("compaction", str(cluster.revision()), "--physical")
        cluster.etcdctl("defrag")
        cluster.etcdctl("alarm", "disarm")
        load.wait_for_progress()
