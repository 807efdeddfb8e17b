"""The backup service's reads and writes of the etcd key `resumed`."""

import pytest

from backup.count_at_revision import read_count
from backup.offsite.hold import hold_for_other_history
from etcd import keys
from service.holds import parse_acceptance


@pytest.mark.parametrize(
    ("epoch", "resumed", "is_accepted", "is_taking_over"),
    [
        (b"2 70 00", None, True, False),
        (b"2 70 00", b"80 70 manual", True, False),
        (b"2 70 00", b"80 70 takeover", True, True),
        (b"2 70 00", b"0 60", False, False),
        (b"2 70 00", b"65 60 takeover", False, False),
        (b"2 70 1 9", b"80 70 takeover", False, False),
    ],
)
def test_only_the_current_count_epoch_is_accepted(store, epoch, resumed, is_accepted, is_taking_over):
    store.put(keys.EPOCH, epoch)
    if resumed:
        store.put(keys.RESUMED, resumed)

    current = read_count(store)

    assert (current.is_accepted, current.is_taking_over) == (is_accepted, is_taking_over)


@pytest.mark.parametrize(
    ("resumed", "is_same_cluster", "reasons"),
    [(b"0 70", True, ("bucket",)), (b"80 70 manual", True, ("bucket", "manual")), (b"0 70", False, None)],
)
def test_other_history_adds_its_hold(store, resumed, is_same_cluster, reasons):
    store.put(keys.EPOCH, b"2 70 00")
    store.put(keys.RESUMED, resumed)

    hold_for_other_history(store, store.cluster if is_same_cluster else 0)

    hold = parse_acceptance(store.values[keys.RESUMED]).hold_in(70)
    assert (hold and hold.reasons) == reasons
