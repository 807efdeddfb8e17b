"""The room for keys and counters in etcd's database.

All members hold the same data, so they would run out of memory at the same moment. Therefore new keys and counters are
refused when the room is full. One client with a bug can fill it, and must not stop the others. So there is a reserve
above the room, which only slow clients may use.
"""

import logging
import time

_log = logging.getLogger(__name__)

# The reserve is a quarter of the room, but at least as many bytes as a fast client adds before the replicas notice that
# the room is full. `database_room` in infra/ha_counter/resources/etcd.py leaves space for it.
_RESERVE_SHARE = 0.25
_MIN_RESERVE = 8 * 1024**2

# A client is slow if it asks a replica for one new key or counter a second, and for 600 more at once.
_SLOW_RATE = 1.0
_SLOW_BURST = 600


class Room:
    """Decides who may add a key or a counter. One thread calls `update`, and another one `admits`.

    Attributes:
        used_share: How full the room is. It is 0 before the first update, and above 1 while the reserve is in use.
    """

    def __init__(self, size: int) -> None:
        """`size` is in bytes of a member's database."""
        self._size = size
        self._has_reserve = True
        # For each client, a leaky bucket: its level, and the time at which it had that level.
        self._buckets: dict[str, tuple[float, float]] = {}
        self.used_share = 0.0

    @property
    def is_full(self) -> bool:
        return self.used_share > 1

    def update(self, in_use: int) -> None:
        """Note how many bytes of the database are in use."""
        was_full = self.is_full
        self._has_reserve = in_use <= self._size + max(self._size * _RESERVE_SHARE, _MIN_RESERVE)
        self.used_share = in_use / self._size
        if self.is_full and not was_full:
            _log.warning(
                "new keys and counters are refused: etcd's database has %d bytes, and that is more than %d. "
                "docs/alerts.md#roomfillsup says how to get room back",
                in_use,
                self._size,
            )
        elif was_full and not self.is_full:
            _log.warning("new keys and counters are accepted again: etcd's database has %d bytes", in_use)

    def admits(self, client: str) -> bool:
        """Return whether a client may add a key or a counter now.

        Without tokens, `client` is "". Nobody uses the reserve then, because all clients look the same.
        """
        return not self.is_full or (bool(client) and self._has_reserve and self._is_slow(client))

    def _is_slow(self, client: str) -> bool:
        """Note a request of this client, and return whether it has sent few.

        Refused requests fill the bucket, too, so that a fast client gets no share of the reserve. The level has a
        maximum, so that the client is slow again ten minutes after its repair.
        """
        now = time.monotonic()
        level, since = self._buckets.get(client, (0.0, now))
        level = min(max(level - (now - since) * _SLOW_RATE, 0) + 1, 2 * _SLOW_BURST)
        self._buckets[client] = level, now
        return level <= _SLOW_BURST
