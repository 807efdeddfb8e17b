from contextlib import closing

import pytest

from counter.metrics import Metrics
from counter.replica import Replica
from etcd import keys
from service.epochs import Epoch
from tests.app.counter.replica_settings import SETTINGS


@pytest.fixture(autouse=True)
def quick_close(monkeypatch):
    monkeypatch.setattr("counter.protocol.peers._CLOSE_CHECK_INTERVAL", 0.01)


@pytest.fixture
def store(store):
    """etcd in its first epoch, before anything is counted."""
    store.put(keys.EPOCH, Epoch(1, 1).encode())
    return store


@pytest.fixture
def replica_timeout():
    """The seconds for which the replica's clients wait."""
    return 0.2


@pytest.fixture
def replica(store, replica_timeout):
    with closing(Replica(store, SETTINGS, Metrics(), timeout=replica_timeout)) as replica:
        yield replica
        store.is_down = store.is_full = store.loses_replies = False  # otherwise, closing the replica would take long
