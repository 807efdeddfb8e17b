"""A replica's knowledge of an epoch: all totals and receipts, and the newest results of keys.

It comes from the watch, and from the answers of etcd and of other replicas. With it, a replica can commit without
reading first. If etcd loses the count, it is recovered from here, because some replica knows each value that a client
received.
"""

import threading
from collections import OrderedDict
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple

from aetcd.rpc import Event, KeyValue

from counter.protocol import receipts
from counter.protocol.cluster import Cluster, ReceiptLostError
from etcd import keys
from etcd.watch import Revision
from service.epochs import Epoch

# The most results that are kept, which takes 10 MB. If etcd loses all its data, only those are needed that the restored
# data lack. Mostly, these are the results of less than a second.
MAX_RESULTS = 50_000


class Total(NamedTuple):
    """The largest total that a counter has had since its key was created. All fields are 0 if there is no key.

    It never goes down, even if a person writes a smaller total into etcd, or etcd's data are damaged.

    Attributes:
        value: The total itself.
        first_seen: The first revision that is known to have the key.
        last_seen: The newest revision that is known to have the key.
        mod_revision: The revision that last wrote the key. If it is still the same, nobody has counted since.
    """

    value: int = 0
    first_seen: int = 0
    last_seen: int = 0
    mod_revision: int = 0


class Receipt(NamedTuple):
    """A replica's receipt: the revision that created it, and how many numbers its owner has taken with it."""

    create_revision: int
    counted: int


@dataclass
class EpochState:
    """What a replica knows of one epoch. Safe for use by many threads.

    Attributes:
        watched_revision: The newest revision that the watch has delivered.
        results_since: All results that were written after this revision, up to `watched_revision`, are in `results`.
        totals: The counters' totals, by name.
        results: The results, by key, each with the revision that wrote it. The oldest come first. In a plain dict, it
            takes longer to find the oldest one, the more were deleted before it.
        receipts: All replicas' present receipts, by key.
        invalid_totals: The counters whose totals a person has made invalid. They can't be raised.
        lowered_totals: The counters for which etcd may have a smaller total than `totals` has.
        own_receipts: The keys of the receipts that this replica has had, or has requested.
        is_closed: Whether the epoch is over.
    """

    cluster: Cluster
    epoch: Epoch = Epoch(0, 0)  # noqa: RUF009 - frozen
    watched_revision: int = 0
    results_since: int = 0
    totals: dict[str, Total] = field(default_factory=dict)
    results: OrderedDict[bytes, tuple[bytes, int]] = field(default_factory=OrderedDict)
    receipts: dict[str, Receipt] = field(default_factory=dict)
    invalid_totals: set[str] = field(default_factory=set)
    lowered_totals: set[str] = field(default_factory=set)
    own_receipts: set[str] = field(default_factory=set)
    is_closed: bool = False
    _lock: threading.Lock = field(default_factory=threading.Lock, repr=False)

    def total_of(self, name: str) -> Total:
        """Return the total of the counter with this name."""
        return self.totals.get(name, _NO_TOTAL)

    def result(self, key: bytes) -> bytes | None:
        return self.results.get(key, (None, 0))[0]

    def oldest_receipt(self) -> str:
        """Return the key of the oldest receipt, or "" if there is none."""
        current_receipts = list(self.receipts.items())  # another thread may change them
        return min(current_receipts, key=lambda item: item[1].create_revision, default=("", None))[0]

    def update(self, totals: Mapping[str, Total | None], results: Mapping[bytes, bytes], revision: int) -> None:
        """Add what an answer says about `revision`, unless the watch has delivered that revision already.

        Call this before a client receives any of it. Raises ReceiptLostError if the epoch is over. Then no client may
        receive it.
        """
        with self._lock:
            if self.is_closed:
                raise ReceiptLostError
            if revision > self.watched_revision:
                for name, total in totals.items():
                    if total == _NO_TOTAL:
                        self._forget_total(name, revision)
                    elif total is not None:
                        self._update_total(name, total)
                for key, result in results.items():
                    self._update_result(key, result, revision)

    def reset(self, revision: int, pairs: Iterable[KeyValue]) -> None:
        """Replace all that is not newer than `revision` with its `pairs`: all totals and receipts that exist there."""
        with self._lock:
            self.watched_revision = self.results_since = revision
            previous_totals = self.totals
            # Clients may have received newer values, which no other replica may know.
            self.totals = {name: known for name, known in previous_totals.items() if known.last_seen > revision}
            self.results = OrderedDict((key, known) for key, known in self.results.items() if known[1] > revision)
            self.receipts.clear()
            self.invalid_totals.clear()
            for pair in pairs:
                self._apply_put(pair)
            self.keep_larger_totals(previous_totals)

    def keep_larger_totals(self, previous_totals: Mapping[str, Total]) -> None:
        """Keep each previous total that is larger than the present one, if the counter still has the same key."""
        for name, previous in previous_totals.items():
            current = self.total_of(name)
            if previous.value > current.value and 0 < current.first_seen <= previous.last_seen:
                self.totals[name] = current._replace(value=previous.value)
                self.lowered_totals.add(name)

    def apply_revision(self, revision: Revision) -> None:
        """Apply all changes of one revision, which the watch has delivered."""
        with self._lock:
            if self.is_closed:
                return
            for event in revision.events:
                if event.type == Event.DELETE:
                    self._apply_delete(event.kv.key, revision.number)
                else:
                    self._apply_put(event.kv)
            self.watched_revision = revision.number
            while len(self.results) > MAX_RESULTS and self.forget_oldest_result():
                pass

    def forget_oldest_result(self) -> bool:
        """Forget the oldest result, but only if the watch has delivered it. Returns whether it was forgotten."""
        oldest = next(iter(self.results), None)
        if oldest is None or self.results[oldest][1] > self.watched_revision:
            return False
        self.results_since = max(self.results_since, self.results.pop(oldest)[1])
        return True

    def close(self) -> None:
        """End the epoch: nothing is added any more, and `update` raises ReceiptLostError."""
        with self._lock:
            self.is_closed = True

    def _apply_put(self, pair: KeyValue) -> None:
        """Apply a key's new value. Ignore what a person has written by mistake, but note invalid totals."""
        key, revision = pair.key, int(pair.mod_revision)
        if key.startswith(keys.RESULT_PREFIX):  # as most keys
            self._update_result(key, pair.value, revision)
        elif key.startswith(keys.TOTAL_PREFIX):
            name, total = keys.counter_name(key), total_in(pair)
            if total is None:
                self.invalid_totals.add(name)
            else:
                self.invalid_totals.discard(name)
                self._update_total(name, total)
        elif key.startswith(keys.RECEIPT_PREFIX):
            with suppress(ValueError):
                self.receipts[key.decode()] = Receipt(int(pair.create_revision), receipts.counted_in(pair.value))

    def _update_total(self, name: str, new: Total) -> None:
        known = self.total_of(name)
        if new.last_seen < known.first_seen:
            return  # it is older than all that is known, and its key may have been deleted since
        is_same_key = new.first_seen <= known.last_seen
        if is_same_key and (new.value < known.value or new.mod_revision < known.mod_revision):
            self.totals[name] = Total(*map(max, known, new))._replace(first_seen=min(known.first_seen, new.first_seen))
            # Answers and the watch overtake each other, so the smaller total may have arrived first.
            earlier, later = sorted((known, new), key=lambda total: total.mod_revision)
            if later.value < earlier.value and later.mod_revision > earlier.mod_revision:
                self.lowered_totals.add(name)
        else:
            self.totals[name] = new

    def _update_result(self, key: bytes, result: bytes, revision: int) -> None:
        known = self.results.pop(key, (result, 0))  # and added again below, as the newest
        self.results[key] = known if known[1] > revision else (result, revision)

    def _apply_delete(self, key: bytes, revision: int) -> None:
        if key.startswith(keys.TOTAL_PREFIX):
            self.invalid_totals.discard(keys.counter_name(key))
            self._forget_total(keys.counter_name(key), revision)
        elif key.startswith(keys.RECEIPT_PREFIX):
            self.receipts.pop(key.decode(errors="replace"), None)
        else:
            self.results.pop(key, None)

    def _forget_total(self, name: str, revision: int) -> None:
        if self.total_of(name).last_seen < revision:
            self.totals.pop(name, None)


_NO_TOTAL = Total()


def total_in(pair: KeyValue | None) -> Total | None:
    """Return the total in a counter's key, or None if it is invalid. All fields are 0 if there is no key."""
    if pair is None:
        return _NO_TOTAL
    total, revision = keys.parse_total(pair.value), int(pair.mod_revision)
    return None if total is None else Total(total, int(pair.create_revision), revision, revision)
