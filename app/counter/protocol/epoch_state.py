"""A replica's in-memory copy of the data in one etcd cluster. After a restore of etcd, the replica builds a new copy.

The copy has each counter's total, the key that each running replica keeps in etcd (its receipt), and the values of the
newest idempotency keys (their results).

The copy is fed by the watch, and by responses from etcd and other replicas. It lets a replica commit without reading
first. If etcd loses the count, the replicas recover it from their copies, because a replica records each value before
it returns the value to a client.
"""

import threading
from collections import OrderedDict, deque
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
from service.holds import Acceptance, parse_acceptance

# The maximum number of results in memory, which take 10 MB. If etcd loses all its data, only the results that the
# restored data lack are needed. Usually, those cover less than a second.
MAX_RESULTS = 50_000

# The number of its own receipts that a replica remembers. Each hold and resume adds one, and a recovery writes them all
# as one etcd value. It needs only those that existed at the newest revision that anybody knows. If such a receipt is
# forgotten, its replica counts as missing, which puts counting on hold.
MAX_OWN_RECEIPTS = 100


class Total(NamedTuple):
    """The largest total that a counter has had since its key was created. All fields are 0 if there is no key.

    The value never decreases, even if an operator writes a smaller total into etcd, or etcd's data are damaged.

    Attributes:
        value: The total itself.
        first_seen: The first revision at which the key is known to exist.
        last_seen: The newest revision at which the key is known to exist.
        mod_revision: The revision that last wrote the key. If etcd still has this revision, the total is unchanged.
    """

    value: int = 0
    first_seen: int = 0
    last_seen: int = 0
    mod_revision: int = 0


class Receipt(NamedTuple):
    """A replica's receipt: the revision that created it, and how many numbers its owner has issued with it."""

    create_revision: int
    counted: int


@dataclass
class EpochState:
    """A replica's knowledge of one epoch. Safe for use by many threads.

    Attributes:
        watched_revision: The newest revision that the watch has delivered.
        results_since: All results that were written after this revision, up to `watched_revision`, are in `results`.
        totals: The counters' totals, by name.
        results: The results by etcd key, oldest first, each with the revision that wrote it. This is an OrderedDict
            because finding the first entry of a plain dict gets slower with each deletion.
        receipts: The current receipts of all replicas, by etcd key.
        invalid_totals: The counters whose totals were overwritten with invalid values. They can't be incremented.
        lowered_totals: The counters for which etcd may have a smaller total than `totals` has.
        own_receipts: The keys of the newest receipts that this replica has had, or has requested.
        acceptance: The newest value of the etcd key `resumed`, or None if this replica has never had a receipt.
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
    own_receipts: deque[str] = field(default_factory=lambda: deque(maxlen=MAX_OWN_RECEIPTS))
    acceptance: Acceptance | None = None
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
        """Add the totals and results from a response, unless the watch has already delivered its `revision`.

        Call this before returning any of these values to a client. Raises ReceiptLostError if the epoch is over, in
        which case the values must not be returned.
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

    def update_acceptance(self, acceptance: Acceptance) -> None:
        """Remember a value of the etcd key `resumed`. Raises ReceiptLostError if the epoch is over."""
        with self._lock:
            if self.is_closed:
                raise ReceiptLostError
            self._update_acceptance(acceptance)

    def reset(self, revision: int, pairs: Iterable[KeyValue]) -> None:
        """Replace the state with `pairs`, which are all totals and receipts at `revision`, but keep newer entries."""
        with self._lock:
            if self.is_closed:
                return
            self.watched_revision = self.results_since = revision
            previous_totals = self.totals
            # Keep newer entries, because clients may have received these values, and no other replica may know them.
            self.totals = {name: known for name, known in previous_totals.items() if known.last_seen > revision}
            self.results = OrderedDict((key, known) for key, known in self.results.items() if known[1] > revision)
            self.receipts.clear()
            self.invalid_totals.clear()
            for pair in pairs:
                self._apply_put(pair)
                if previous_totals and pair.key.startswith(keys.TOTAL_PREFIX):
                    name = keys.counter_name(pair.key)
                    self._keep_if_larger(name, previous_totals.pop(name, _NO_TOTAL))  # `pop` frees its memory
            previous_totals.clear()

    def _keep_if_larger(self, name: str, previous: Total) -> None:
        """Keep a previous total that is larger than the current one, unless its etcd key was recreated since."""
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
        """End the epoch. From now on, the state does not change, and `update` raises ReceiptLostError."""
        with self._lock:
            self.is_closed = True

    def _apply_put(self, pair: KeyValue) -> None:
        """Apply a key's new value. Ignore malformed manual writes, but remember which totals are invalid."""
        key, revision = pair.key, int(pair.mod_revision)
        if key.startswith(keys.RESULT_PREFIX):  # the most common kind of key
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
        elif key == keys.RESUMED:
            self._update_acceptance(parse_acceptance(pair.value))

    def _update_acceptance(self, new: Acceptance) -> None:
        if self.acceptance is None or new.decided_at >= self.acceptance.decided_at:
            self.acceptance = new

    def _update_total(self, name: str, new: Total) -> None:
        known = self.total_of(name)
        if new.last_seen < known.first_seen:
            return  # `new` predates the known total, and its key may have been deleted since
        is_same_key = new.first_seen <= known.last_seen
        if is_same_key and (new.value < known.value or new.mod_revision < known.mod_revision):
            highest = Total(*map(max, known, new, strict=True))
            self.totals[name] = highest._replace(first_seen=min(known.first_seen, new.first_seen))
            # Responses and watch events can arrive out of order, so compare revisions to see if the total was lowered.
            earlier, later = sorted((known, new), key=lambda total: total.mod_revision)
            if later.value < earlier.value and later.mod_revision > earlier.mod_revision:
                self.lowered_totals.add(name)
        else:
            self.totals[name] = new

    def _update_result(self, key: bytes, result: bytes, revision: int) -> None:
        known = self.results.pop(key, (result, 0))  # reinserted below, which moves it to the end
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
    """Parse the total from a counter's etcd key, or return None if it is invalid. A missing key gives all zeros."""
    if pair is None:
        return _NO_TOTAL
    total, revision = keys.parse_total(pair.value), int(pair.mod_revision)
    return None if total is None else Total(total, int(pair.create_revision), revision, revision)
