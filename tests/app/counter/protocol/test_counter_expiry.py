"""Old results are deleted, a slice at a time."""

import itertools

import pytest

from counter.protocol import expiry
from counter.protocol.cluster import Cluster
from counter.protocol.expiry import delete_old_results
from etcd.keys import result_key

DAY = 24 * 3600.0
CAPACITY = 160_000_000


@pytest.fixture
def delete_old(store, clock, monkeypatch):
    """Return a function that deletes all old results in one pass, without pausing between slices."""
    monkeypatch.setattr("time.time", clock)
    return lambda wait=lambda _: False: delete_old_results(Cluster(store, store.cluster), DAY, CAPACITY, wait)


def put(store, *names):
    for name in names:
        store.put(result_key("", name), b"1")


def count_results(store):
    return sum(key.startswith(b"k") for key in store.values)


@pytest.fixture
def wait(delete_old, clock, monkeypatch):
    """Return a function that lets time pass, with the passes that happen meanwhile."""
    monkeypatch.setattr(expiry, "_BOUNDS", [expiry._BOUNDS[0], expiry._BOUNDS[-1]])  # one slice is quicker

    def wait(seconds):
        for _ in range(int(seconds // expiry.PASS_DURATION)):
            clock.now += expiry.PASS_DURATION
            delete_old()

    return wait


def test_results_are_deleted_after_the_retention(store, delete_old, wait):
    put(store, "a", "b")
    delete_old()
    wait(DAY / 2)
    put(store, "c")
    delete_old()
    store.restore(store.snapshot())
    wait(DAY / 2 - expiry.PASS_DURATION)
    assert count_results(store) == 3
    wait(expiry.PASS_DURATION)
    assert [name for name in "abc" if result_key("", name) in store.values] == ["c"]
    wait(DAY / 2)
    assert count_results(store) == 0


def test_pass_deletes_in_all_slices(store):
    put(store, *map(str, range(300)))
    delete_old_results(Cluster(store, store.cluster), 0, CAPACITY, lambda _: False)
    assert count_results(store) == 0


def test_full_capacity_expires_over_several_passes(store, monkeypatch):
    """In etcd, a result takes 77 bytes, and its tombstone 59. All tombstones at once would exceed the quota."""
    monkeypatch.setattr(expiry, "_BOUNDS", [expiry._BOUNDS[0], expiry._BOUNDS[-1]])
    put(store, *map(str, range(300)))
    left = []
    for _ in range(4):
        delete_old_results(Cluster(store, store.cluster), 0, 300 * 77, lambda _: False)
        left.append(count_results(store))
    assert left == [202, 104, 6, 0]


@pytest.mark.parametrize("jump", [3 * DAY, -3 * DAY, 3650 * DAY])
def test_jump_of_the_clock_ages_results_little(store, delete_old, wait, clock, jump):
    clock.now = 20_000 * DAY
    put(store, "a")
    delete_old()
    for change in (jump, -jump):
        clock.now += change
        wait(3600)
    wait(DAY - 3 * 3600)
    assert count_results(store) == 1
    wait(2 * 3600)
    assert count_results(store) == 0


def test_results_do_not_age_on_hold(store, delete_old, wait, clock):
    def pass_after(seconds, resumed_at, retention=DAY):
        clock.now += seconds
        delete_old_results(Cluster(store, store.cluster), retention, CAPACITY, lambda _: False, resumed_at)
        return count_results(store)

    put(store, "old")
    delete_old()
    wait(DAY / 2)
    put(store, "new")
    wait(DAY / 2 - expiry.PASS_DURATION)
    assert {pass_after(expiry.PASS_DURATION, None) for _ in range(500)} == {2}

    resumed_at = int(clock.now + expiry.PASS_DURATION - 1)
    assert pass_after(expiry.PASS_DURATION, resumed_at) == 2
    assert pass_after(expiry.PASS_DURATION - 1, resumed_at) == 1
    assert pass_after(0, None, retention=3600) == 0, "a lower retention frees capacity, even on hold"


def test_resume_in_the_future_stops_no_aging(store, delete_old, wait, clock):
    put(store, "a")
    delete_old()
    wait(DAY - expiry.PASS_DURATION)
    clock.now += expiry.PASS_DURATION

    delete_old_results(Cluster(store, store.cluster), DAY, CAPACITY, lambda _: False, int(clock.now + DAY))

    assert count_results(store) == 0


def test_key_ages_stays_small(store, wait):
    wait(2.5 * DAY)
    assert len(store.values[b"ages"].split()) // 2 == pytest.approx(DAY / expiry.PASS_DURATION, abs=2)


def test_long_retention_needs_no_larger_key_ages(store, clock, wait):
    put(store, "a")
    ages_and_results = []
    for _ in range(int(11 * DAY / expiry.PASS_DURATION)):
        clock.now += expiry.PASS_DURATION
        delete_old_results(Cluster(store, store.cluster), 10 * DAY, CAPACITY, lambda _: False)
        ages_and_results.append((len(store.values[b"ages"].split()) // 2, count_results(store)))
    assert max(ages for ages, _ in ages_and_results) < 155
    assert 10 * DAY <= sum(results for _, results in ages_and_results) * expiry.PASS_DURATION < 10.1 * DAY


def test_pass_is_spread_out_and_can_be_stopped(store, delete_old):
    intervals = []
    delete_old(lambda seconds: bool(intervals.append(seconds)))
    assert sum(intervals) == pytest.approx(expiry.PASS_DURATION)
    before = dict(store.values)
    delete_old(lambda _: True)
    assert store.values == before


def test_pass_continues_after_a_timeout(store):
    """Otherwise no result would expire in a database that is slow once in each pass."""
    put(store, *map(str, range(300)))
    slices = itertools.count()

    def fail_now_and_then(_seconds):
        store.is_down = next(slices) % 100 == 0

    delete_old_results(Cluster(store, store.cluster), 0, CAPACITY, fail_now_and_then)
    assert count_results(store) == 0
