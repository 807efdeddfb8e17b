"""The increment rate, and each replica's share of it, derived from this replica's etcd watch."""

import threading
import time
from collections import Counter, deque
from collections.abc import Callable
from itertools import pairwise

from counter.protocol.epoch_state import EpochState
from counter.protocol.receipts import owner_of

# Seconds between samples, and seconds for which samples are kept.
SAMPLE_INTERVAL = 5.0
RETENTION = 300.0

# Shares are measured over this many intervals between samples, which is a minute.
_SHARE_SAMPLES = 12


class History:
    """Samples of the last five minutes. Safe for use by many threads."""

    def __init__(self, epoch_state: Callable[[], EpochState]) -> None:
        self._epoch_state = epoch_state
        # Each sample is a timestamp and each replica's cumulative count at that time. Rates are computed from the
        # differences between consecutive samples.
        self._samples = deque(
            [(time.monotonic(), self._counted_by_owner())], maxlen=int(RETENTION / SAMPLE_INTERVAL) + 1
        )

    def start(self) -> None:
        """Take samples regularly in a separate thread, until the process ends."""

        def sample_forever() -> None:
            while True:
                time.sleep(SAMPLE_INTERVAL)
                self.sample(time.monotonic())

        threading.Thread(target=sample_forever, name="history", daemon=True).start()

    def sample(self, now: float) -> None:
        self._samples.append((now, self._counted_by_owner()))

    def rates(self, now: float) -> list[tuple[float, float]]:
        """Return (seconds ago, increments per second across all counters) pairs, oldest first."""
        pairs = pairwise(list(self._samples))
        return [
            (round(now - end, 1), round(_increases(before, counted).total() / (end - start), 1))
            for (start, before), (end, counted) in pairs
        ]

    def shares(self) -> dict[str, float | None]:
        """Return each replica's share (0 to 1) of what was counted in the last minute, by receipt owner.

        The shares are None if nothing was counted.
        """
        pairs = pairwise(list(self._samples)[-_SHARE_SAMPLES - 1 :])
        increases = sum((_increases(before, counted) for (_, before), (_, counted) in pairs), Counter[str]())
        owners = self._counted_by_owner()
        total = sum(increases[owner] for owner in owners)
        return {owner: round(increases[owner] / total, 3) if total else None for owner in owners}

    def _counted_by_owner(self) -> Counter[str]:
        """Return how much each replica has counted with its current receipt."""
        return Counter({owner_of(key): receipt.counted for key, receipt in list(self._epoch_state().receipts.items())})


def _increases(previous: Counter[str], current: Counter[str]) -> Counter[str]:
    """Return how much each replica has counted between two samples. A lower count means that it got a new receipt."""
    if not previous:  # at the previous sample, this replica knew no receipts yet
        return Counter()
    return Counter(
        {owner: count - previous[owner] if count >= previous[owner] else count for owner, count in current.items()}
    )
