"""A real replica with its loopback port, on an in-memory etcd."""

from concurrent.futures import Future
from contextlib import closing, contextmanager
from dataclasses import replace
from types import SimpleNamespace

import requests

from counter.http.loopback_port import serve_loopback
from counter.metrics import Metrics
from counter.replica import Replica
from etcd import keys
from service.epochs import Epoch
from tests.app.counter.in_memory_etcd import InMemoryEtcd
from tests.app.counter.replica_settings import SETTINGS
from tests.ports import unused_port
from tests.waiting import TIMEOUT, wait_until

COUNT_EPOCH = 1_800_000_000


class InMemoryReplica:
    def __init__(self, store, replica):
        self.store, self.port, self._replica = store, unused_port(), replica
        status = Future()
        status.set_result(b'{"hold": null}')
        serve_loopback(self.port, SimpleNamespace(replica=replica, read_status=lambda: status))

    @property
    def reasons(self):
        """The reasons for the current hold."""
        hold = self.send("GET", "/hold").json()["hold"]
        return [hold["reason"], *hold.get("other_reasons", ())] if hold else []

    def send(self, method, path):
        return requests.request(method, f"http://127.0.0.1:{self.port}{path}", timeout=TIMEOUT)

    def put_on_hold(self, reason):
        """Begin a hold as a loss does, or with this mark."""
        value = {"loss": "0 1", "empty": "0 0 empty"}.get(reason, f"{COUNT_EPOCH} {COUNT_EPOCH} {reason}")
        with self.store.lock:
            self.store.put(keys.RESUMED, value.encode())
            for lease in [*self.store.leases]:
                self.store.expire(lease)

    def lose_increments(self):
        """Begin the next count epoch with the same data."""
        epoch = self._replica.epoch_state.epoch
        with self.store.lock:
            self.store.restore(self.store.snapshot())
            self.store.put(keys.EPOCH, Epoch(epoch.number + 1, epoch.count_epoch + 1).encode())
        wait_until(lambda: self._replica.count_epoch > epoch.count_epoch and self._replica.has_receipt)


@contextmanager
def in_memory_replica(kube, monkeypatch, **settings):
    """Run the deployment's only replica during the block."""
    monkeypatch.setattr("counter.protocol.peers._CLOSE_CHECK_INTERVAL", 0.01)
    monkeypatch.setattr("counter.replica._RECEIPT_CHECK_INTERVAL", 0.01)
    monkeypatch.setattr("counter.replica._RETRY_INTERVAL", 0.01)
    store = InMemoryEtcd()
    store.put(keys.EPOCH, Epoch(1, COUNT_EPOCH).encode())
    with closing(Replica(store, replace(SETTINGS, **settings), Metrics(), TIMEOUT)) as replica:
        served = InMemoryReplica(store, replica)
        kube.add_pod("counter", served.port)
        yield served
