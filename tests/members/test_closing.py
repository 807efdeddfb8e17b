"""No thread of a stopped replica uses its etcd client, because gRPC can crash on a closed channel."""

import threading

import pytest

from counter.protocol.queries import total_query
from etcd.endpoints import Endpoint
from etcd.errors import EtcdUnavailableError
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.load import retry, running_replicas
from tests.ports import unused_port


def test_stopped_replica_retries_no_read():
    with running_replicas([Endpoint("127.0.0.1", unused_port())], count=1, timeout=TIMEOUT) as [running]:
        total = running.replica.fetch(total_query(""))

    assert isinstance(total.exception(timeout=0), EtcdUnavailableError)


def test_closed_client_ends_watch_on_earlier_channel(cluster):
    with running_replicas(cluster.endpoints, count=1) as [running]:
        status = retry(running.etcd.status)
        watch = running.etcd.watch(status.revision + 1, status.cluster, (b"unused", b""))
        watcher = threading.Thread(target=pytest.raises, args=(EtcdUnavailableError, list, watch), daemon=True)
        watcher.start()
        running.etcd._connect(1)

    wait_until(lambda: not watcher.is_alive(), "the watch ends")


def test_closed_client_does_not_reconnect(cluster):
    with running_replicas(cluster.endpoints, count=1) as [running]:
        retry(running.etcd.status)

    for _ in range(2):
        with pytest.raises(EtcdUnavailableError, match="closed"):
            running.etcd.status()
