"""Limits the capacity that idempotency keys and counters may use in etcd's database.

All members hold the same data, so they would run out of memory at the same moment. Therefore replicas refuse new keys
and counters when the capacity is used up. One buggy client can use it up, but must not block the other clients. So
there is a reserve on top of the capacity, which only slow clients may use.
"""

import logging
import time

_log = logging.getLogger(__name__)

# The reserve is a quarter of the capacity, but at least as many bytes as a fast client adds before the replicas notice
# that the capacity is used up. `database_capacity` in infra/ha_counter/resources/etcd.py leaves space for the reserve.
_RESERVE_SHARE = 0.25
_MIN_RESERVE = 8 * 1024**2

# A client is slow if it adds at most one key or counter per second on this replica, with bursts of up to 600.
_SLOW_RATE = 1.0
_SLOW_BURST = 600


class Room:
    """Decides which clients may add an idempotency key or a counter.

    One thread calls `update`, and another thread calls `admits`.

    Attributes:
        used_share: The fraction of the capacity in use. It is 0 before the first update, and above 1 while the reserve
            is in use.
    """

    def __init__(self, size: int) -> None:
        """`size` is the capacity, in bytes of a member's database."""
        self._size = size
        self._has_reserve = True
        # For each client, a leaky bucket: its level, and the time at which it had that level.
        self._buckets: dict[str, tuple[float, float]] = {}
        self.used_share = 0.0

    @property
    def is_full(self) -> bool:
        return self.used_share > 1

    def update(self, in_use: int) -> None:
        """Record how many bytes of the database are in use."""
        was_full = self.is_full
        self._has_reserve = in_use <= self._size + max(self._size * _RESERVE_SHARE, _MIN_RESERVE)
        self.used_share = in_use / self._size
        if self.is_full and not was_full:
            _log.warning(
                "new keys and counters are refused: etcd's database uses %d bytes, which exceeds the capacity of %d. "
                "See docs/alerts.md#roomfillsup for how to free capacity",
                in_use,
                self._size,
            )
        elif was_full and not self.is_full:
            _log.warning("new keys and counters are accepted again: etcd's database uses %d bytes", in_use)

    def admits(self, client: str) -> bool:
        """Return whether a client may add a key or a counter now.

        Without tokens, `client` is "". The reserve is then never used, because clients can't be told apart.
        """
        return not self.is_full or (bool(client) and self._has_reserve and self._is_slow(client))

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
