"""Limits the capacity that idempotency keys and counters may use in etcd's database.

All members hold the same data, so they would run out of memory at the same moment. Therefore replicas refuse new keys
and counters when the capacity is used up. One buggy client can use it up, but must not block the other clients. So
there is a reserve on top of the capacity, which only slow clients may use.

Each replica keeps all totals in its memory, too, so the number of counters has a limit of its own.
"""

import logging
import time

_log = logging.getLogger(__name__)

# The reserve is a quarter of the capacity, but at least as many bytes as a fast client adds before the replicas notice
# that the capacity is used up. `database_capacity` in infra/ha_counter/config/sizing.py leaves space for the reserve.
_RESERVE_SHARE = 0.25
_MIN_RESERVE = 8 * 1024**2

# On hold, an operator may raise missing counters even if the reserve is used up, because no key gets older meanwhile.
# They get this further share of the capacity.
_RAISE_SHARE = 0.05

# A client is slow if it adds at most one key or counter per second on this replica, with bursts of up to 600.
_SLOW_RATE = 1.0
_SLOW_BURST = 600


class _Limit:
    """A limit with its reserve, and the fraction of the limit that is in use."""

    def __init__(self, what: str, unit: str, size: int, min_reserve: int = 0) -> None:
        """`what` names what is refused above the limit, and `unit` what `size` counts."""
        self._what, self._unit, self._size = what, unit, size
        self._size_with_reserve = size + max(size * _RESERVE_SHARE, min_reserve)
        self.has_reserve = self.has_space_for_raise = True
        self.used_share = 0.0

    def update(self, used: int) -> None:
        was_exceeded = self.used_share > 1
        self.used_share, self.has_reserve = used / self._size, used <= self._size_with_reserve
        self.has_space_for_raise = used <= self._size_with_reserve + self._size * _RAISE_SHARE
        if self.used_share > 1 and not was_exceeded:
            advice = "See docs/alerts.md#roomfillsup for how to free capacity"
            message = "new %s are refused: etcd has %d %s, which exceeds the capacity of %d. %s"
            _log.warning(message, self._what, used, self._unit, self._size, advice)
        elif was_exceeded and self.used_share <= 1:
            _log.warning("new %s are accepted again: etcd has %d %s", self._what, used, self._unit)


class Room:
    """Decides which clients may add an idempotency key or a counter.

    One thread calls `update`, and other threads call `admits`.
    """

    def __init__(self, size: int, max_counters: int) -> None:
        """`size` is the capacity, in bytes of a member's database."""
        self._database = _Limit("keys and counters", "bytes of data", size, _MIN_RESERVE)
        self._counters = _Limit("counters", "counters", max_counters)
        # For each client, a leaky bucket: its level, and the time at which it had that level.
        self._buckets: dict[str, tuple[float, float]] = {}

    @property
    def used_share(self) -> float:
        """The fraction in use of the tighter limit. It is 0 before the first update, and above 1 in the reserve."""
        return max(self._database.used_share, self._counters.used_share)

    def update(self, in_use: int, counters: int) -> None:
        """Record how many bytes of the database are in use, and how many counters there are."""
        self._database.update(in_use)
        self._counters.update(counters)

    def admits(self, client: str, *, is_new_counter: bool = False) -> bool:
        """Return whether a client may add a key or a counter now.

        Without tokens, `client` is "". The reserve is then never used, because clients can't be told apart.
        """
        limits = (self._database, self._counters) if is_new_counter else (self._database,)
        if all(limit.used_share <= 1 for limit in limits):
            return True
        return bool(client) and all(limit.has_reserve for limit in limits) and self._is_slow(client)

    def admits_raise_on_hold(self) -> bool:
        return self._database.has_space_for_raise and self._counters.has_space_for_raise

    def _is_slow(self, client: str) -> bool:
        """Record a request from this client, and return whether the client is within the rate limit for the reserve.

        Refused requests also fill the leaky bucket, so that a fast client gets no share of the reserve. The level is
        capped, so that a client counts as slow again ten minutes after it stops sending.
        """
        now = time.monotonic()
        level, since = self._buckets.get(client, (0.0, now))
        level = min(max(level - (now - since) * _SLOW_RATE, 0) + 1, 2 * _SLOW_BURST)
        self._buckets[client] = level, now
        return level <= _SLOW_BURST
