from types import SimpleNamespace

import pytest

from counter.room import Room

SIZE = 100 * 1024**2
MAX_COUNTERS = 1000


@pytest.fixture
def clock(monkeypatch):
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr("counter.room.time", SimpleNamespace(monotonic=lambda: clock.now))
    return clock


def room_with(in_use, counters=0):
    room = Room(SIZE, MAX_COUNTERS)
    room.update(in_use, counters)
    return room


def admitted(room, clock, seconds, **rates):
    """Return how many requests are admitted for each client. `rates` has each client's requests per second."""
    counts = dict.fromkeys(rates, 0)
    for _ in range(seconds):
        clock.now += 1
        for client, rate in rates.items():
            counts[client] += sum(room.admits(client) for _ in range(rate))
    return counts


def test_everybody_is_admitted_until_capacity_is_used_up(clock):
    assert admitted(room_with(SIZE), clock, 10, fast=1000) == {"fast": 10_000}


@pytest.mark.slow
def test_only_slow_client_keeps_using_the_reserve(clock):
    assert admitted(room_with(SIZE + 1), clock, 3600, fast=1000, slow=1) == {"fast": 600, "slow": 3600}


def test_repaired_client_is_slow_after_ten_minutes(clock):
    room = room_with(SIZE + 1)
    admitted(room, clock, 60, shop=1000)
    clock.now += 601
    assert room.admits("shop")


def test_reserve_ends_a_quarter_above_the_capacity():
    assert [room_with(SIZE * 5 // 4 + excess).admits("slow") for excess in (0, 1)] == [True, False]


def test_nobody_uses_the_reserve_without_tokens():
    assert not room_with(SIZE + 1).admits("")


def test_too_many_counters_refuse_only_new_counters():
    room = room_with(0, MAX_COUNTERS + 1)
    assert (room.admits(""), room.admits("", is_new_counter=True), room.used_share) == (True, False, 1.001)


def test_counters_have_a_reserve_too():
    assert [room_with(0, counters).admits("slow", is_new_counter=True) for counters in (1250, 1251)] == [True, False]
