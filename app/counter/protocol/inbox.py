"""The queue of work for a replica's counting thread.

It holds the increments that this replica's clients are waiting for, and the groups of increments (batches) that other
replicas have asked this one to write to etcd.
"""

import threading
from collections import deque
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from dataclasses import dataclass
from enum import Enum

from counter.protocol.commit import (
    MAX_OPERATIONS,
    MAX_TRANSACTION_OPERATIONS,
    Batch,
    BatchOutcome,
    Increment,
    ValueOrOverLimit,
)
from service.holds import Hold


class IncrementFailure(Enum):
    """The outcome of an increment that gets no value."""

    NOT_COUNTED = "not counted"  # and never will be
    UNKNOWN = "unknown"  # it may have been counted, or may still be
    VALUE_LOST = "lost"  # it may have been counted, with an unknown value; if not, it never will be
    NO_ROOM = "no room"  # over capacity; an earlier request with the same key may have been counted
    INVALID_TOTAL = "its total in etcd is invalid"  # not counted
    OTHER_BY = "another increment has this key"  # that increment had a different `by`
    COUNTER_DELETED = "its key has a value that the counter has yet to reach"  # not counted


# The increment's value, or the reason why there is none. The value of an increment that reserves several numbers is the
# last of them.
IncrementOutcome = ValueOrOverLimit | IncrementFailure | Hold


class PendingIncrement(Increment):
    """An increment whose client waits for the outcome. Safe for use by many threads.

    Only the first call of `settle` has an effect. This class replaces a Future, because creating and settling a Future
    takes a fifth of the time that a replica spends on an increment.

    Attributes:
        is_in_doubt: Whether it can no longer be determined if the increment was counted.
        is_raise: Whether an operator raises a counter with it. Such an increment is counted even on hold.
        is_replayed: Whether the outcome is known to be that of an earlier request with the same key.
        may_need_room: Whether its idempotency key or its counter was new to this replica, so that it may use up
            capacity.
        outcome: The outcome, or None if the increment is not settled yet.
    """

    __slots__ = ("_callbacks", "_lock", "is_in_doubt", "is_raise", "is_replayed", "may_need_room", "outcome")

    def __init__(
        self, name: str = "", by: int = 1, result_key: bytes | None = None, limit: int | None = None, above: int = 0
    ) -> None:
        super().__init__(name, by, result_key, limit, above)
        self.is_in_doubt = self.is_raise = self.is_replayed = self.may_need_room = False
        self.outcome: IncrementOutcome | None = None
        self._lock = threading.Lock()
        self._callbacks: list[Callable[[PendingIncrement], object]] = []

    def settle(self, outcome: IncrementOutcome) -> None:
        """Set the outcome, unless there is one already."""
        with self._lock:
            if self.outcome is not None:
                return
            self.outcome = outcome
        for callback in self._callbacks:
            callback(self)

    def settle_retry(self, outcome: IncrementOutcome) -> None:
        """Settle the increment with the outcome that is stored for its idempotency key.

        An increment in doubt is not marked as replayed, because its own earlier attempt may have stored the result.
        """
        self.is_replayed = not self.is_in_doubt
        self.settle(outcome)

    def refuse(self) -> None:
        """Settle the increment as not counted.

        With an idempotency key, the outcome is UNKNOWN instead, because any replica may count another request with the
        same key.
        """
        self.settle(IncrementFailure.NOT_COUNTED if self.result_key is None else IncrementFailure.UNKNOWN)

    def result(self, timeout: float | None = None) -> IncrementOutcome:
        """Return the outcome. Raises TimeoutError if there is none after `timeout` seconds."""
        if self.outcome is None:
            settled = threading.Event()
            self.add_done_callback(lambda _: settled.set())
            settled.wait(timeout)
        if self.outcome is None:
            raise TimeoutError
        return self.outcome

    def add_done_callback(self, callback: Callable[[PendingIncrement], object], /) -> None:
        """Call a function when the increment is settled, or now if it is settled already.

        The thread that settles the increment calls the function.
        """
        with self._lock:
            if self.outcome is None:
                self._callbacks.append(callback)
                return
        callback(self)


@dataclass(frozen=True)
class PeerBatch:
    """A batch from another replica, with a future for its outcome or for the error that left the outcome unknown."""

    batch: Batch
    outcome: Future[BatchOutcome]


class Inbox:
    """The queue of increments and peer batches. Any thread may add to it, but only one thread may take from it.

    Attributes:
        has_overflow: Whether more increments waited than fit into the last batch.
        has_displaced_batches: Whether some peer batches could not share a transaction with this replica's last batch.
            They must be committed before its next batch, which could conflict with them again.
    """

    def __init__(self) -> None:
        self._increments: deque[PendingIncrement] = deque()
        self._peer_batches: deque[PeerBatch] = deque()
        self._condition = threading.Condition()
        self._awaited_count = 1  # the number of entries that the thread in `wait` is waiting for
        self.has_overflow = self.has_displaced_batches = False

    def __len__(self) -> int:
        return len(self._increments) + len(self._peer_batches)

    def add(self, increment: PendingIncrement) -> None:
        with self._condition:
            self._increments.append(increment)
            self._notify()

    def submit_batch(self, batch: Batch) -> Future[BatchOutcome]:
        """Add another replica's batch. Returns a future for its outcome."""
        peer_batch = PeerBatch(batch, Future())
        with self._condition:
            self._peer_batches.append(peer_batch)
            self._notify()
        return peer_batch.outcome

    def keys_in_doubt(self) -> list[bytes]:
        """Return the result keys of increments that may or may not have been counted."""
        with self._condition:
            return [
                increment.result_key
                for increment in self._increments
                if increment.is_in_doubt and increment.result_key is not None
            ]

    def put_back(self, increments: Iterable[PendingIncrement]) -> None:
        """Put increments back at the front of the queue."""
        with self._condition:
            self._increments.extendleft(reversed(list(increments)))

    def give_up(self, increment: PendingIncrement) -> None:
        """Settle an increment that has timed out."""
        with self._condition:
            is_waiting = increment in self._increments and not increment.is_in_doubt
            if is_waiting:
                self._increments.remove(increment)
        if is_waiting:
            increment.refuse()
        else:
            increment.settle(IncrementFailure.UNKNOWN)

    def take_increments(self) -> list[PendingIncrement]:
        """Take as many increments as fit into one batch, with at most one increment per idempotency key."""
        taken: list[PendingIncrement] = []
        remaining: list[PendingIncrement] = []
        written_keys: set[str | bytes] = set()  # totals and results: each takes an operation, as does the receipt
        with self._condition:
            for increment in self._increments:
                new_keys = {increment.name, increment.result_key or increment.name} - written_keys
                if increment.result_key in written_keys or len(written_keys) + len(new_keys) >= MAX_OPERATIONS:
                    remaining.append(increment)
                else:
                    written_keys |= new_keys
                    taken.append(increment)
            self._increments = deque(remaining)
            self.has_overflow = bool(remaining)
        return taken

    def take_peer_batches(self, own_batch: Batch | None) -> list[PeerBatch]:
        """Take the peer batches that fit into one transaction with `own_batch`, and whose keys don't conflict."""
        taken: list[PeerBatch] = []
        remaining: list[PeerBatch] = []
        written_keys = own_batch.exclusive_keys if own_batch else frozenset()
        counter_names = own_batch.counter_names if own_batch else frozenset()
        with self._condition:
            for peer_batch in self._peer_batches:
                batch = peer_batch.batch
                size = len(written_keys) + len(batch.exclusive_keys) + len(counter_names | batch.counter_names)
                # A replica that got no response may have sent a second batch, which writes the same receipt.
                if size <= MAX_TRANSACTION_OPERATIONS and written_keys.isdisjoint(batch.exclusive_keys):
                    written_keys |= batch.exclusive_keys
                    counter_names |= batch.counter_names
                    taken.append(peer_batch)
                else:
                    remaining.append(peer_batch)
            self._peer_batches = deque(remaining)
            self.has_displaced_batches = own_batch is not None and bool(remaining)
        return taken

    def wait(self, seconds: float, count: int = 1) -> bool:
        """Wait until `count` increments and peer batches are queued, `wake` is called, or `seconds` have passed.

        Returns whether there is something to count.
        """
        with self._condition:
            if len(self) < count:
                self._awaited_count = count
                self._condition.wait(seconds)
            return bool(len(self))

    def wake(self) -> None:
        with self._condition:
            self._condition.notify_all()

    def _notify(self) -> None:
        if len(self) >= self._awaited_count:
            self._condition.notify()
