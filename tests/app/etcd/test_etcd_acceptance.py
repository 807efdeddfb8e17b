import pytest

from etcd import keys
from etcd.acceptance import read_acceptance, replace_acceptance
from etcd.errors import EtcdUnavailableError
from service.epochs import Epoch
from service.holds import Acceptance

EPOCH = Epoch(1, 70)


@pytest.mark.parametrize(("key", "value"), [(keys.RESUMED, b"80 70 manual"), (keys.EPOCH, b"2 90 00")])
def test_decision_from_outdated_read_is_not_written(store, key, value):
    store.put(keys.EPOCH, EPOCH.encode())
    stored = read_acceptance(store.transact, EPOCH)
    store.put(key, value)
    before = store.values

    with pytest.raises(EtcdUnavailableError, match="has changed meanwhile"):
        replace_acceptance(store.transact, EPOCH, stored, Acceptance(85, 70))

    assert store.values == before
