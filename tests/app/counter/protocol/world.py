"""A model in which replicas run the real protocol code against an in-memory etcd, in a random schedule of events.

All code that calls etcd or another replica runs in a greenlet, which is suspended at each call. A call may be slow, get
no response, or be applied after its caller has given up. Leases expire. Replicas crash, hang or shut down. etcd loses
its data and is restored from an older state, and the replicas may be lost with it. An operator holds and resumes
counting. Meanwhile, the model records which increments were really counted, and compares them with the values that
clients receive.
"""

import json
import random
import uuid
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import lru_cache, partial
from itertools import count
from typing import Any
from unittest.mock import patch

from aetcd.rpc import KeyValue, RangeRequest, TxnRequest
from greenlet import getcurrent, greenlet

from counter.metrics import Metrics
from counter.protocol import epoch_joiner, holding, peers, receipts, recovery
from counter.protocol.cluster import ReceiptLostError
from counter.protocol.commit import Batch, OverLimit
from counter.protocol.counting import CountingLoop
from counter.protocol.epoch_joiner import EpochJoiner
from counter.protocol.epoch_state import EpochState, Total
from counter.protocol.following import read_all
from counter.protocol.inbox import Inbox, IncrementFailure, PendingIncrement
from counter.protocol.queries import read_totals, total_query
from counter.protocol.recovery import parse_view
from etcd import keys
from etcd.errors import CompactedError, EtcdError, EtcdRefusedError, EtcdUnavailableError
from etcd.operations import delete_prefix, put
from member.messages import Begin
from member.seeding import write_epoch
from service.epochs import Epoch, View, parse_epoch
from service.holds import Hold
from tests.app.counter.in_memory_etcd import InMemoryEtcd, Snapshot

# The increments that clients send, as (counter name, by, Idempotency-Key, limit).
INCREMENTS = [
    *[("a", 1, None, None), ("b", 2, None, None), ("a", 2, "1", None), ("a", 1, "2", None), ("a", 1, "3", None)],
    *[("a", 1, None, 6), ("b", 2, None, 5), ("a", 2, "4", 9), ("a", 2, "1", 4)],
]

# The increments of clients that set `above` to the highest number that they have stored.
INCREMENTS_ABOVE = [("a", 1, None, None), ("a", 2, "5", None), ("a", 1, None, 8), ("b", 2, None, None)]

# The relative frequency of each event. Each fault is enabled in only some of the schedules.
RATES = {"advance a call": 24, "take a step": 5, "increment": 3, "read": 2, "lose etcd": 3, "time out": 1}
FAULTS = {"end a lease": 0.5, "forget a result": 0.2, "hang": 1, "crash": 1, "leave": 0.5, "roll back": 0.2}
FAULTS |= {"compact": 0.5, "lower a total": 1, "increment above": 2, "lose everything": 0.3}
RATES |= {"resume": 2}
FAULTS |= {"hold": 0.7, "raise": 1}

MAX_FINAL_STEPS = 3_000

# The maximum number of transactions (by all replicas, including reads) that an increment may wait for while another
# client sends only blocked increments. The increment waits for three batches of its replica: the current batch, its own
# batch, and the rest of its own batch after blocking. Each of the three may wait for two batches from each of the two
# other replicas, and a blocked batch takes three transactions.
MAX_TRANSACTIONS_BESIDE_BLOCKED = 3 * (1 + 2 * 2) * 3

START_TIME = 1_800_000_000  # Unix time

INVALID_TOTAL = b"5,000"

# Releases without `above` accept at most this many fields in an encoded batch.
EARLIER_BATCH_FIELDS = 5

# Merge only a few values per transaction, so that other events can happen during a merge.
MAX_MERGED_VALUES = 2

_parse_epoch = lru_cache(parse_epoch)


class ViolationError(Exception):
    """The protocol has violated one of its guarantees."""


class KnownLimitError(Exception):
    """A recovery has missed a replica's values, because no other replica had seen its receipt.

    docs/internals.md describes this limit.
    """


IncrementId = bytes | PendingIncrement  # increments with the same key are one increment, at whichever replica


@dataclass(eq=False)
class Call:
    """A call on its way to etcd, or to another replica."""

    process: Process
    kind: str  # transact, read, send or pause
    perform: Callable[[], Any]
    answer: tuple[Any, Exception | None] | None = None
    is_slow: bool = False


class Process:
    """One task of a replica, running in a greenlet, and the call that the task is waiting for."""

    def __init__(self, world: World, replica: Replica, name: str, run: Callable[[], None]) -> None:
        self.replica = replica
        self.name = name
        self.call: Call | None = None
        self._world = world
        self._greenlet = greenlet(lambda _: run(), getcurrent())
        replica.processes[name] = self
        self.resume(None, None)

    def resume(self, answer: Any, error: Exception | None) -> None:
        self.call = None
        self._world.current_process = self
        self._greenlet.switch((answer, error))
        if self._greenlet.dead:
            del self.replica.processes[self.name]

    def stop(self) -> None:
        """Abort the task. Otherwise, Python never frees the greenlet and the world that it refers to."""
        self._greenlet.throw()

    def make_call(self, kind: str, perform: Callable[[], Any]) -> Any:
        self.call = Call(self, kind, perform, is_slow=self._world.rng.random() < 0.2)
        self._world.calls.append(self.call)
        answer, error = self._greenlet.parent.switch()
        if error is not None:
            raise error
        return answer


class TrackingLoop(CountingLoop):
    """A counting loop that exposes the increments of its current batch."""

    batch: list[PendingIncrement] = []  # noqa: RUF012

    def _count_batch(self, increments: list[PendingIncrement], receipt: Any) -> list[PendingIncrement]:
        self.batch = increments
        return super()._count_batch(increments, receipt)


METRICS = Metrics()


class Replica:
    """One replica, built like the one in `counter.replica`, but without threads."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.processes: dict[str, Process] = {}
        self.is_alive = self.is_awake = True
        self.is_leaving = False
        self.knows_above = world.rng.random() < 0.7  # otherwise, it simulates an earlier release
        self.followed_state: EpochState | None = None
        self.largest_seen: Counter = Counter()  # the largest total of each counter, by count epoch
        self.address = f"192.0.2.{next(world.addresses)}:8081"
        self.inbox = Inbox()
        self.joiner = EpochJoiner(self, self.address, holds_after_loss=world.holds_after_loss)
        self.counting_loop = TrackingLoop(self.joiner, self.inbox, self.send, self.pause, METRICS)

    # The etcd client interface

    def transact(self, request: TxnRequest) -> Any:
        for name, total in assumed_totals(request).items():
            self._check_seen(name, total, self.largest_seen)
        return self.world.current_process.make_call("transact", partial(self.world.apply, request, self))

    def read(self, request: RangeRequest) -> Any:
        return self.world.current_process.make_call("read", lambda: self.world.etcd.read(request))

    def scan(self, request: RangeRequest) -> Any:
        return [self.read(request)]

    def grant_lease(self, seconds: int) -> int:
        return int(self.world.etcd.grant_lease(seconds))

    # Other dependencies of the protocol

    def send(self, batch: Batch) -> Any:
        """Send a batch to a random replica, because any replica may be mistaken about which one is the committer."""
        committer = self.world.committer or self.world.pick([None, None, *self.world.replicas])
        if committer in (None, self):
            return None
        return self.world.current_process.make_call("send", partial(committer.receive, batch))

    def receive(self, batch: Batch) -> Future:
        if not self.knows_above:
            line = peers.encode_batch(batch)
            if len(json.loads(line)) > EARLIER_BATCH_FIELDS:
                self.world.event_counts["reject a batch"] += 1
                raise EtcdUnavailableError("the connection was closed")
            batch = peers.parse_batch(line)
        return self.inbox.submit_batch(batch)

    def pause(self) -> None:
        with suppress(EtcdUnavailableError):
            self.world.current_process.make_call("pause", lambda: None)

    def follow_once(self) -> None:
        """Apply one more revision."""
        state = self.followed_state
        assert state is not None
        with suppress(EtcdError, ReceiptLostError):
            try:
                for revision in state.cluster.watch(state.watched_revision + 1):
                    state.apply_revision(revision)
                    return
            except CompactedError:
                state.reset(*read_all(state.cluster))

    def watch(self, start: int, cluster: int, _: Any) -> Any:
        return self.world.etcd.watch(start, cluster)

    def has_merged(self, cluster: int) -> bool:
        recovery = self.joiner.recovery
        return recovery is not None and recovery.has_merged and recovery.cluster.number == cluster

    # The work of this replica

    def step(self) -> None:
        try:
            if self.is_leaving and not len(self.inbox) and (receipt := self.counting_loop.receipt):
                self.world.current_process.make_call("revoke", partial(self.world.etcd.expire, receipt.lease))
                self.is_alive = False
            else:
                self.counting_loop.step()
        except EtcdError:
            pass

    def read_total(self, increment: PendingIncrement) -> None:
        query, state, receipt = total_query(increment.name), self.joiner.epoch_state, self.counting_loop.receipt
        if receipt is None:
            return
        with suppress(EtcdError, ReceiptLostError):
            largest_seen, seen_since = self.largest_seen.copy(), self.world.seen_since.get(increment.name)
            total = read_totals(state, receipt.key, [query])[query].get(increment.name, 0)
            # If `seen_since` has changed, the counter may not have existed at the time of the read.
            if seen_since == self.world.seen_since.get(increment.name):
                self._check_seen(increment.name, total, largest_seen)
            self.world.return_value(state.epoch.count_epoch, increment, total, receipt.key)

    def decide(self, command: str) -> None:
        """Carry out an operator's `hold` or `resume`."""
        state, world = self.joiner.epoch_state, self.world
        world.decision = None  # the command may take effect even if it fails
        if command == "resume":
            world.accepted.add(state.epoch.count_epoch)
        with suppress(EtcdError, ReceiptLostError):
            getattr(holding, command)(state, holding.read(state))
            world.decision = Decision(command, state.epoch.count_epoch, self)
            world.event_counts[f"{command} succeeds"] += 1

    def _check_seen(self, name: str, total: int, largest_seen: Counter) -> None:
        if total < largest_seen[self.joiner.epoch_state.epoch.count_epoch, name]:
            raise ViolationError("a replica continues from a smaller total than it has seen")


@dataclass(frozen=True)
class Decision:
    """An operator's `hold` or `resume` that has succeeded, and the replica that carried it out."""

    command: str
    count_epoch: int
    replica: Replica


# The increments that were really counted, as a map from (counter name, value) to (the amount by which the total rose,
# the increment's ID, the receipt with which it was counted).
CountedIncrements = dict[tuple[str, int], tuple[int, IncrementId, str]]

NOTHING: tuple[Snapshot, CountedIncrements] = Snapshot(1, {}, frozenset()), {}


@dataclass
class EpochHistory:
    """The events of one epoch.

    Attributes:
        counted: The increments that were really counted.
        first_totals: The totals with which the count epoch began.
        states: The data after each transaction, with the increments that were counted by then.
        receipt_revisions: The revisions that created the receipts.
        merged_view: What the replicas that merged knew of the previous epoch, or None if values may be missing.
    """

    counted: CountedIncrements = field(default_factory=dict)
    first_totals: dict[str, int] = field(default_factory=dict)
    states: list[tuple[Snapshot, CountedIncrements]] = field(default_factory=list)
    receipt_revisions: dict[str, int] = field(default_factory=dict)
    merged_view: View | None = None


class FakeStandaloneEtcd:
    """Stands in for `member.standalone_etcd.StandaloneEtcd`, with which a member begins an epoch."""

    def __init__(self, etcd: InMemoryEtcd) -> None:
        self._etcd = etcd

    def read(self, key: str) -> bytes:
        return self._etcd.values.get(key.encode(), b"")

    def read_prefix(self, prefix: str) -> list[Any]:
        return [pair for key, pair in sorted(self._etcd.pairs.items()) if key.startswith(prefix.encode())]

    def write(self, puts: dict[str, str], deleted_prefixes: Sequence[str] = ()) -> None:
        operations = [delete_prefix(prefix.encode()) for prefix in deleted_prefixes]
        operations += [put(key.encode(), value.encode()) for key, value in puts.items()]
        self._etcd.apply(TxnRequest(success=operations))


def calling_first(method: Callable, note: Callable) -> Callable:
    """Return a method that first calls `note` with the same arguments."""

    def call(*arguments: Any) -> None:
        note(*arguments)
        method(*arguments)

    return call


def epoch_of(data: Snapshot) -> int:
    """Return the number of the data's epoch, or 0 if they are empty."""
    return parse_epoch(data.pairs[keys.EPOCH].value).number if data.pairs else 0


def assumed_totals(request: TxnRequest) -> dict[str, int]:
    """Return the totals that a commit starts from: for each counter, the total before its first batch."""
    puts = [each.request_put for each in request.success if each.HasField("request_put")]
    batches = [receipts.previous_totals_in(put.value) for put in puts if put.key.startswith(keys.RECEIPT_PREFIX)]
    return {name: total for totals in reversed(batches) for name, total in totals.items()}


class World:
    """All replicas, etcd, and the invariant checks."""

    def __init__(self, rng: random.Random, event_counts: Counter) -> None:
        self.rng = rng
        self.event_counts = event_counts
        self.now = 0.0  # seconds
        self.addresses = count(1)
        self.calls: list[Call] = []
        self.current_process: Process | None = None
        self.histories = [EpochHistory(), EpochHistory()]
        self.returned_values: dict[tuple[int, str, IncrementId], tuple[int, str]] = {}  # with the receipt
        self.largest_returned: dict[tuple[int, str], int] = {}
        self.returned_before: dict[IncrementId, dict[tuple[int, str], int]] = {}
        self.highest_stored: Counter = Counter()  # by counter name, across all count epochs
        self.smallest_above: dict[IncrementId, int] = {}  # any request with a key may be the one that is counted
        self.count_epoch = 0  # the newest one in which clients could receive values
        self.has_lowered_total = False  # if a total was lowered, clients may receive values twice
        self.largest_totals: dict[tuple[int, str, int], int] = {}  # by count epoch, name and create_revision
        # By counter name, the epoch and revision from which `largest_seen` is tracked. The epoch is needed because a
        # restore can lower the revision.
        self.seen_since: dict[str, tuple[int, int]] = {}
        self.committer: Replica | None = None  # set only in the fault-free phase, when all replicas agree on it
        self.has_restored = False
        self.holds_after_loss = rng.random() < 0.5
        self.accepted: set[int] = set()  # the first count epoch, and those that an operator has tried to resume
        self.decision: Decision | None = None  # the operator's last decision, or None if it may not have taken effect
        self.etcd = InMemoryEtcd()
        write_epoch(FakeStandaloneEtcd(self.etcd), Begin(1, "", "", 0, 0, is_first=True), 0)
        self.replicas = [Replica(self) for _ in range(rng.choice([2, 2, 3]))]

    def pick(self, options: Any) -> Any:
        return options[int(self.rng.random() * len(options))]  # faster than `choice`

    @property
    def history(self) -> EpochHistory:
        return self.histories[-1]

    @property
    def epoch(self) -> Epoch:
        return _parse_epoch(self.etcd.pairs[keys.EPOCH].value)

    def clock(self) -> float:
        """Return the simulated time, which advances only after all live, non-hanging replicas have merged."""
        awake = [each for each in self.replicas if each.is_alive and each.is_awake]
        if all(each.has_merged(self.etcd.cluster) for each in awake):
            self.now += 20.0
        return self.now

    def unix_time(self) -> float:
        return START_TIME + self.now

    def follow(self, state: EpochState) -> None:
        self.current_process.replica.followed_state = state
        for name, total in state.totals.items():
            self.note_seen(state, name, total)

    # What happens in etcd

    # Mutations replace this function to drop some comparisons.
    mutate: Callable[[TxnRequest], TxnRequest] = staticmethod(lambda request: request)

    def apply(self, request: TxnRequest, sender: Replica) -> Any:
        request = self.mutate(request)
        self.event_counts["transaction"] += 1
        before, pairs = self.epoch, self.etcd.pairs
        self._refuse_sometimes(sum(each.request_put.ignore_lease for each in request.success))
        response = self.etcd.transact(request)
        puts = {
            each.request_put.key: each.request_put.value for each in request.success if each.HasField("request_put")
        }
        if response.succeeded and puts:
            for name, total in assumed_totals(request).items():
                self._check_total(name, total, pairs.get(keys.total_key(name)))
            if before.restored_view is None and not assumed_totals(request):
                self._check_write_back(puts, pairs, sender)
            if before.restored_view is not None:
                self._note_merging(
                    puts, before, [pair for key, pair in pairs.items() if key.startswith(keys.VIEW_PREFIX)]
                )
            for key, value in puts.items():
                if key.startswith(keys.RECEIPT_PREFIX):
                    self._note_batch(key.decode(), value)
            self.history.states.append((self.etcd.snapshot(), dict(self.history.counted)))
            self._note_largest_totals()
            self.check_returned_values()
        return response

    def _refuse_sometimes(self, batch_count: int) -> None:
        """Randomly refuse a commit, as etcd does if it is full, or if an older member accepts fewer operations."""
        if batch_count and not self.committer and self.rng.random() < (0.01 if batch_count == 1 else 0.2):
            self.event_counts["refuse"] += 1
            raise EtcdRefusedError("too many operations, or no space")

    def _check_total(self, name: str, total: int, pair: KeyValue | None) -> None:
        """Check the total that a commit starts from. `pair` is the counter's etcd key before the commit."""
        current = int(pair.value) if pair else 0
        peak = self.largest_totals[self.epoch.count_epoch, name, pair.create_revision] if pair else 0
        if not current <= total <= peak:
            raise ViolationError("a commit starts from a wrong total")
        if total < peak:  # this replica has never seen the larger one
            self._forget_seen(name)

    def _check_write_back(self, puts: dict[bytes, bytes], pairs: Any, writer: Replica) -> None:
        """Check the totals that a replica writes without a batch. `pairs` are etcd's keys before the write."""
        for key in (key for key in puts if key.startswith(keys.TOTAL_PREFIX)):
            self.event_counts["write back"] += 1
            pair, name = pairs.get(key), keys.counter_name(key)
            peak = self.largest_totals[self.epoch.count_epoch, name, pair.create_revision] if pair else 0
            if not (pair and int(pair.value) < int(puts[key]) <= peak):
                raise ViolationError("a replica writes back a total that the counter's key has never had, or lowers it")
            own = (each for each in self.histories[-2].receipt_revisions if receipts.address_in(each) == writer.address)
            if not self.has_lowered_total and any(map(self._was_overlooked, own)):
                raise KnownLimitError  # the overlooked replica was only hanging, and knows a larger total

    def _note_largest_totals(self) -> None:
        for name, total in self._totals().items():
            key = self.epoch.count_epoch, name, self.etcd.pairs[keys.total_key(name)].create_revision
            self.largest_totals[key] = max(total, self.largest_totals.get(key, 0))

    def _keep_largest_totals(self) -> None:
        """Allow each restored counter to reach the largest total that it had before the data loss.

        A replica may remember the total of a key that was deleted and recreated after the restored revision. The
        restored key is older, so the replica treats both as the same key, and continues from the larger total.
        """
        for name in self._totals():
            counter = self.epoch.count_epoch, name
            created = self.etcd.pairs[keys.total_key(name)].create_revision
            largest = max(total for key, total in self.largest_totals.items() if key[:2] == counter)
            self.largest_totals[*counter, created] = largest

    def _forget_seen(self, name: str) -> None:
        self.seen_since[name] = (self.epoch.number, self.etcd.revision)
        for replica in self.replicas:
            replica.largest_seen = Counter({key: seen for key, seen in replica.largest_seen.items() if key[1] != name})

    def note_seen(self, state: EpochState, name: str, new: Total) -> None:
        """Record that a replica has seen a total."""
        replica, key = state.cluster._etcd, (state.epoch.count_epoch, name)
        if replica.followed_state is state and (state.epoch.number, new.last_seen) >= self.seen_since.get(name, (0, 0)):
            replica.largest_seen[key] = max(replica.largest_seen[key], new.value)

    def lower_total(self, name: str) -> None:
        """Lower a total by overwriting it, by deleting it (the supported way), or by damaging a member's data."""
        key, total = keys.total_key(name), self._totals().get(name, 0)
        if not total or self.epoch.restored_view is not None:
            return
        self.has_lowered_total = True
        way, lowered = self.pick(["put", "damage", "delete", "delete and put"]), b"%d" % self.rng.randrange(total)
        if way == "damage":
            damaged = KeyValue()
            damaged.CopyFrom(self.etcd.pairs[key])
            damaged.value = lowered
            self.etcd.pairs[key] = damaged
        if way.startswith("delete"):
            self.etcd.delete(key)
            self._forget_seen(name)
        if way.endswith("put"):
            self.etcd.put(key, lowered)
        self.history.states.append((self.etcd.snapshot(), {}))
        self._note_largest_totals()

    def _note_batch(self, receipt: str, value: bytes) -> None:
        self.history.receipt_revisions.setdefault(receipt, self.etcd.revision)
        if not value:
            return
        [owner] = [each for each in self.replicas if each.address == receipts.address_in(receipt)]
        if not all(increment.is_raise for increment in owner.counting_loop.batch):
            self._check_not_on_hold()
        if self.has_lowered_total:
            return
        totals = receipts.previous_totals_in(value)
        for increment in owner.counting_loop.batch:
            if increment.outcome is IncrementFailure.NOT_COUNTED:
                raise ViolationError("an increment is counted after a client was told that it never will be")
            increase = max(increment.above - totals[increment.name], 0) + increment.by
            if increment.limit is not None and totals[increment.name] + increase > increment.limit:
                if increment.result_key in self.etcd.values:
                    raise ViolationError("an increment that was counted before exceeds its limit")
                continue
            totals[increment.name] += increase
            value_key = increment.name, totals[increment.name]
            if value_key in self.history.counted:
                raise ViolationError("two increments have the same value")
            self.history.counted[value_key] = increase, increment.result_key or increment, receipt

    def _check_not_on_hold(self) -> None:
        if self.holds_after_loss and self.epoch.count_epoch not in self.accepted:
            raise ViolationError("an increment is counted in a count epoch that nobody has accepted")
        if self._has_decided("hold"):
            raise ViolationError("an increment is counted after `hold` has returned")

    def _has_decided(self, command: str) -> bool:
        """Return whether this is the operator's last command, and it has succeeded in the current count epoch."""
        decision = self.decision
        return decision is not None and (decision.command, decision.count_epoch) == (command, self.epoch.count_epoch)

    def _note_merging(self, puts: dict[bytes, bytes], before: Epoch, view_pairs: list[Any]) -> None:
        """Record which lost increments a merge has recovered, and the recovery's outcome if this write ends it."""
        merged_totals = {
            keys.counter_name(key): int(value) for key, value in puts.items() if key.startswith(keys.TOTAL_PREFIX)
        }
        lost_increments = self.histories[-2].counted
        self.history.counted |= {
            (name, value): each
            for (name, value), each in lost_increments.items()
            if value <= merged_totals.get(name, 0)
        }
        if keys.EPOCH not in puts:
            return
        if self.epoch.count_epoch == before.count_epoch:
            views = [before.restored_view, *(parse_view(pair.value) for pair in view_pairs if pair.value)]
            own = frozenset().union(*(view.own for view in views))
            self.history.merged_view = replace(max(views, key=lambda view: view.at), own=own)
            self.history.first_totals = self.histories[-2].first_totals
            # Like a value, a decision can be lost with a replica whose receipt no other replica has seen.
            if self.decision and not self.decision.replica.has_merged(self.etcd.cluster):
                self.decision = None
        else:
            self._begin_count_epoch()
        self.event_counts[f"count epoch {'goes on' if self.history.merged_view else 'begins'}"] += 1

    def _begin_count_epoch(self) -> None:
        if self.epoch.count_epoch <= self.count_epoch:
            raise ViolationError("a new count epoch is not larger than all earlier ones")
        self.count_epoch = self.epoch.count_epoch
        if not self.has_restored:
            self.accepted.add(self.count_epoch)
        self.history.first_totals, self.history.counted = self._totals(), {}

    def _totals(self) -> dict[str, int]:
        values = [(key, value) for key, value in self.etcd.values.items() if value != INVALID_TOTAL]
        return {keys.counter_name(key): int(value) for key, value in values if key.startswith(keys.TOTAL_PREFIX)}

    def lose_etcd(self, data: Snapshot, counted: CountedIncrements, *, back: bool = False) -> None:
        """Restore etcd from older data. `back` simulates an operator who deliberately rolls the count back."""
        self.now += 5.0  # a restore takes that long
        self.has_restored = True
        number = len(self.histories)
        self.histories.append(EpochHistory(dict(counted)))
        self.etcd.restore(data)
        write_epoch(FakeStandaloneEtcd(self.etcd), Begin(number, "", "", epoch_of(data), 0, back), data.revision)
        if back:
            self._begin_count_epoch()
        self._note_largest_totals()
        self._keep_largest_totals()
        for name in {"a", "b"} - self._totals().keys():
            self._forget_seen(name)
        for call in self.calls:
            call.is_slow = True
            if call.answer is not None and call.kind == "transact":
                # The connection may have broken.
                call.answer = self.pick([call.answer, (None, EtcdUnavailableError("the connection was lost"))])

    def lose_everything(self) -> None:
        """Lose etcd, all replicas and the record. The next deployment starts empty, or from old volume copies."""
        data, counted = self.pick([NOTHING, self.pick(self._all_states() or [NOTHING])])
        for replica in self.replicas:
            replica.is_alive = False
        self.replicas += [Replica(self), Replica(self)]
        self.calls.clear()
        self.seen_since.clear()
        del self.histories[epoch_of(data) + 1 :]  # later epoch numbers will be reused
        self.lose_etcd(data, counted)

    def _all_states(self) -> list[tuple[Snapshot, CountedIncrements]]:
        return [state for history in self.histories for state in history.states]

    # What clients receive

    def return_value(self, count_epoch: int, increment: PendingIncrement, value: int, receipt: str) -> None:
        """Return a value to a client, and check it."""
        if self.has_lowered_total:
            return
        counter, increment_id = (count_epoch, increment.name), increment.result_key or increment
        previous_value, previous_receipt = self.returned_values.setdefault((*counter, increment_id), (value, receipt))
        if previous_value != value:
            self._report_missing("a key got two values", previous_receipt)
        if value - increment.by < self.returned_before[increment_id].get(counter, 0):
            raise ViolationError("a value is not larger than one that was returned before its request")
        self.largest_returned[counter] = max(self.largest_returned.get(counter, 0), value)
        self.check_returned_values()

    def check_returned_values(self) -> None:
        """Check that no value of this count epoch is missing, unless the count is being recovered."""
        epoch = self.epoch
        if epoch.restored_view is not None or self.has_lowered_total:
            return
        totals, counted, first_totals = self._totals(), self.history.counted, self.history.first_totals
        for (count_epoch, name, increment_id), (value, receipt) in self.returned_values.items():
            if count_epoch == epoch.count_epoch and value > first_totals.get(name, 0):
                is_read = isinstance(increment_id, PendingIncrement) and increment_id.by == 0
                _, counted_id, *_ = counted.get((name, value), (0, 0))
                if value > totals.get(name, 0) if is_read else counted_id != increment_id:
                    self._report_missing("a returned value is lost", receipt)
        for (_, value), (_, increment_id, receipt) in counted.items():
            if isinstance(increment_id, bytes):
                result = self.etcd.values.get(increment_id)
                if result is None or result.split()[0] not in (b"%d" % value, keys.UNKNOWN_RESULT):
                    self._report_missing("a key that was counted has no result", receipt)
        for name, total in totals.items():
            increases = [by for (counter, _), (by, *_) in counted.items() if counter == name]
            if total != first_totals.get(name, 0) + sum(increases):
                raise ViolationError("a total is not the sum of its increments")
        if len({increment_id for _, increment_id, _ in counted.values()}) < len(counted):
            raise ViolationError("an increment is counted twice")

    def _report_missing(self, problem: str, receipt: str) -> None:
        if self._was_overlooked(receipt):
            raise KnownLimitError
        raise ViolationError(problem)

    def _was_overlooked(self, receipt: str) -> bool:
        """Return whether a receipt of the previous epoch was too new for any replica that merged to have seen it."""
        created, view = self.histories[-2].receipt_revisions.get(receipt, 0), self.history.merged_view
        return bool(view and view.own and created > view.at and receipt not in view.own)

    # What may happen next

    def advance_call(self) -> None:
        """Deliver a call or its response. If the call is slow, the caller may have given up already."""
        candidates = [self.pick(self.calls) for _ in range(3)]
        self._advance(min(candidates, key=lambda call: call.is_slow or call.process.call is not call))

    def _advance(self, call: Call) -> None:
        if call.answer is None:
            try:
                answer = call.perform()
                if isinstance(answer, Future):  # the call waits for another replica to count the batch
                    answer.add_done_callback(partial(self._receive_answer, call))
                    self.calls.remove(call)
                    return
                call.answer = answer, None
            except (EtcdUnavailableError, EtcdRefusedError, CompactedError) as error:
                call.answer = None, error
        elif call.process.replica.is_awake:
            self.calls.remove(call)
            if call.process.call is call and call.process.replica.is_alive:
                call.process.resume(*call.answer)

    def _receive_answer(self, call: Call, answer: Future) -> None:
        # A replica that doesn't know the outcome closes the connection.
        closed = EtcdUnavailableError("the connection was closed")
        call.answer = (None, closed) if answer.exception() else (answer.result(), None)
        self.calls.append(call)

    def do_event(self, event: str, replica: Replica | None = None) -> None:
        replica = replica or self.pick(self.replicas)
        if event in ("hang", "crash") and self.epoch.restored_view is not None and self.calls:
            replica = self.pick(self.calls).process.replica  # it may be merging
        if event == "advance a call" and self.calls:
            self.advance_call()
        elif event == "take a step":
            self.start(replica, "step", replica.step)
        elif event == "follow" and replica.followed_state is not None:
            self.start(replica, "follow", replica.follow_once)
        elif event in ("increment", "increment above", "raise", "read") and not replica.is_leaving:
            self._send_request(event, replica)
        elif event == "hold" or (event == "resume" and replica.joiner.hold):
            self._start_command(event, replica)
        elif event in ("lose etcd", "roll back"):
            self._lose_etcd_after_events(event, replica)
        elif event == "lose everything":
            self.lose_everything()
        elif event == "end a lease":
            if leases := sorted(self.etcd.leases):
                self.etcd.expire(self.pick(leases))
        elif event in ("leave", "crash") and replica.is_alive and not replica.is_leaving:
            replica.is_leaving, replica.is_alive = True, event == "leave"
            self.replicas.append(Replica(self))
        elif event == "time out" and replica.processes and replica.is_alive:
            process = self.pick([*replica.processes.values()])  # the timed-out call stays in flight
            process.resume(None, EtcdUnavailableError("timed out"))
        elif event == "compact":
            self.etcd.compact()
        elif event == "lower a total":
            self.lower_total(self.pick("ab"))
        elif event == "forget a result":
            replica.joiner.epoch_state.forget_oldest_result()
        elif event == "hang":
            replica.is_awake = not replica.is_awake
        self.event_counts[event] += 1

    def _start_command(self, command: str, replica: Replica) -> None:
        """Start `hold` or `resume`, unless the operator still waits for the last command."""
        if not any("command" in each.processes for each in self.replicas if each.is_alive):
            self.start(replica, "command", partial(replica.decide, command))

    def _send_request(self, event: str, replica: Replica) -> None:
        requests = {"increment": INCREMENTS, "increment above": INCREMENTS_ABOVE}
        requests |= {"raise": [("a", 1, None, 7)], "read": [("a", 0, None, None)]}
        name, by, idempotency_key, limit = self.pick(requests[event])
        above = 0
        if event == "increment above" and replica.knows_above:
            self.highest_stored[name] += self.pick([0, 3])  # the client may have imported numbers of an older system
            above = self.highest_stored[name]
        increment = PendingIncrement(name, by, idempotency_key and keys.result_key(name, idempotency_key), limit, above)
        increment.is_raise = event == "raise"
        increment_id = increment.result_key or increment
        self.returned_before.setdefault(increment_id, dict(self.largest_returned))
        self.smallest_above[increment_id] = min(above, self.smallest_above.get(increment_id, above))
        if event == "read":
            self.start(replica, "read", partial(replica.read_total, increment))
        else:
            increment.add_done_callback(partial(self._check_outcome, replica))
            replica.inbox.add(increment)

    def _check_outcome(self, replica: Replica, increment: PendingIncrement) -> None:
        outcome, epoch, receipt = increment.outcome, replica.joiner.epoch_state.epoch, replica.counting_loop.receipt
        if isinstance(outcome, OverLimit):
            self.event_counts["over limit"] += 1
            if max(outcome.total, increment.above) + increment.by <= increment.limit:
                raise ViolationError("an increment was refused although it does not exceed its limit")
            read = PendingIncrement(increment.name, 0)  # the client also receives the total
            self.returned_before[read] = self.returned_before[increment.result_key or increment]
            self.return_value(epoch.count_epoch, read, outcome.total, receipt.key if receipt else "")
        elif isinstance(outcome, int):
            if increment.result_key is None and increment.limit is not None and outcome > increment.limit:
                raise ViolationError("a value exceeds its limit")
            if outcome - increment.by < self.smallest_above[increment.result_key or increment]:
                raise ViolationError("a client gets a number that is not above all that it had stored")
            self.highest_stored[increment.name] = max(self.highest_stored[increment.name], outcome)
            self.return_value(epoch.count_epoch, increment, outcome, receipt.key if receipt else "")
        elif outcome is IncrementFailure.COUNTER_DELETED and not self.has_lowered_total:
            self._report_missing("a key's value is above its counter's total", receipt.key if receipt else "")
        elif isinstance(outcome, Hold) and increment.is_raise:
            raise ViolationError("a counter can't be raised on hold")
        elif (outcome is IncrementFailure.NOT_COUNTED or isinstance(outcome, Hold)) and any(
            increment_id is increment for _, increment_id, _ in self.history.counted.values()
        ):
            raise ViolationError("a client is told that an increment was not counted, but it was")

    def start(self, replica: Replica, name: str, run: Callable[[], None]) -> None:
        if replica.is_alive and replica.is_awake and name not in replica.processes:
            Process(self, replica, name, run)

    def _lose_etcd_after_events(self, event: str, replica: Replica) -> None:
        is_complete = self.epoch.restored_view is None
        revisions_since_complete = self.etcd.revision - self.etcd.pairs[keys.EPOCH].mod_revision
        if (revisions_since_complete < 5 or not is_complete) and self.rng.random() < 0.99:
            return
        for each in ("increment", "take a step", "read"):
            self.do_event(each, replica)
        # This replica stalls just before the loss, and some of its clients give up.
        was_awake, replica.is_awake = replica.is_awake, False
        for increment in replica.counting_loop.batch:
            if self.rng.random() < 0.5:
                increment.settle(IncrementFailure.UNKNOWN)
        for each in self.rng.choices(
            ["advance a call", "take a step", "increment"], [6, 2, 1], k=self.pick([0, 10, 30])
        ):
            self.do_event(each)
        replica.is_awake = was_awake
        newest = self.history.states[-max(revisions_since_complete, 1) :]
        sources = [each for each in (newest, self._all_states(), [NOTHING]) if each]
        chosen = self.rng.choices(sources, [18, 2, 1][: len(sources)])[0]
        self.lose_etcd(*self.pick(chosen), back=event == "roll back")

    def finish(self) -> None:
        """Run all remaining work without further faults. Raises ViolationError if the work never finishes."""
        for replica in self.replicas:
            replica.is_awake = True
        for _ in range(MAX_FINAL_STEPS):
            if self.calls:
                self.advance_call()
                continue
            waiting = [process for each in self.replicas if each.is_alive for process in [*each.processes.values()]]
            for process in waiting:  # its call was lost
                process.resume(None, EtcdUnavailableError("the call was lost"))
            if not waiting:
                busy = [each for each in self.replicas if each.is_alive and self._has_work(each)]
                if not busy:
                    return
                for replica in busy:
                    self.start(replica, "step", replica.step)
        raise ViolationError("the replicas' work does not end")

    def resume_counting(self) -> None:
        """End any hold. Raises ViolationError if there is one although the operator's last command has resumed."""
        replicas = [each for each in self.replicas if each.is_alive]
        if not any(each.joiner.hold for each in replicas):
            return
        if self._has_decided("resume"):
            raise ViolationError("counting is on hold again in a count epoch that was resumed")
        self._start_command("resume", replicas[0])
        self.finish()

    def count_after_resume(self) -> None:
        """Hold and resume counting. Replicas that clients keep busy must count again at once."""
        replicas = [each for each in self.replicas if each.is_alive]
        self._start_command("hold", replicas[0])
        self.finish()
        self._start_command("resume", replicas[0])
        while self.calls:
            self.advance_call()
        for replica in replicas:
            replica.inbox.add(increment := PendingIncrement("other"))
            increment.add_done_callback(self._check_not_refused)
        self.finish()

    def _check_not_refused(self, increment: PendingIncrement) -> None:
        if isinstance(increment.outcome, Hold):
            raise ViolationError("an increment is refused after `resume` has returned")

    def lower_total_and_restart_replicas(self) -> None:
        """Overwrite a total with a smaller one, and replace the replicas one by one. The larger total must survive."""
        self._catch_up()
        total = self._totals().get("a", 0)
        if not total:
            return
        self.has_lowered_total = True
        self.etcd.put(keys.total_key("a"), b"%d" % self.rng.randrange(total))
        for replica in [each for each in self.replicas if each.is_alive]:
            self._catch_up()
            self.do_event("leave", replica)
            self.do_event("take a step", replica)
        self.finish()
        if self._totals()["a"] < total:
            raise ViolationError("new replicas continue from a smaller total")

    def delete_counter_and_retry_keys(self) -> None:
        """Delete a counter, and retry its idempotency keys. The retries must not get their old values."""
        self.has_lowered_total = True
        self.etcd.delete(keys.total_key("a"))
        self._forget_seen("a")
        self._catch_up()
        for name, by, key, _ in INCREMENTS:
            result_key = keys.result_key(name, key or "")
            if result_key in self.etcd.values:
                retry = PendingIncrement(name, by, result_key)
                self.pick([each for each in self.replicas if each.is_alive]).inbox.add(retry)
                self.finish()
                if isinstance(retry.outcome, int):
                    raise ViolationError("a key of a deleted counter gets its old value")

    def count_beside_blocked_client(self) -> None:
        """Flood all replicas with blocked increments from one client. Another client must not wait long."""
        self.has_lowered_total = True  # this scenario writes directly to etcd
        self.etcd.put(keys.total_key("old"), b"1")
        self.etcd.put(keys.total_key("invalid"), INVALID_TOTAL)
        name = self.pick(["old", "deleted", "invalid", "sold-out"])
        limit = 0 if name == "sold-out" else None  # never blocks a batch, but reuses its keys in consecutive batches
        result_keys = [keys.result_key(name, str(number)) for number in range(self.pick([1, 8]))]
        for key in result_keys if name in ("old", "deleted") else ():
            self.etcd.put(key, b"1")
        self._catch_up()
        replicas = [each for each in self.replicas if each.is_alive]
        self.committer = self.pick(replicas)
        for _ in range(5):
            self.pick(replicas).inbox.add(increment := PendingIncrement("other"))
            deadline = self.event_counts["transaction"] + MAX_TRANSACTIONS_BESIDE_BLOCKED
            while increment.outcome is None:
                if self.event_counts["transaction"] > deadline:
                    raise ViolationError("a client whose increments are blocked keeps another client waiting")
                for replica in self.rng.sample(replicas, len(replicas)):
                    if len(replica.inbox) < 8:
                        replica.inbox.add(PendingIncrement(name, 1, self.pick(result_keys), limit))
                    self.start(replica, "step", replica.step)
                for call in [*self.calls]:  # advance all calls equally, or a slow call could wait without bound
                    self._advance(call)
            if not isinstance(increment.outcome, int):
                raise ViolationError("an increment gets no value while others are blocked")

    def _catch_up(self) -> None:
        """Deliver all changes to all replicas, and finish the resulting work."""
        self.finish()
        for replica in [each for each in self.replicas if each.is_alive]:
            while replica.joiner.epoch_state.watched_revision < self.etcd.revision:
                watched = replica.joiner.epoch_state.watched_revision
                self.do_event("follow", replica)
                self.finish()
                if replica.joiner.epoch_state.watched_revision == watched:
                    break  # the remaining revisions have no keys that replicas watch

    def _has_work(self, replica: Replica) -> bool:
        receipt = replica.counting_loop.receipt
        if replica.is_leaving or len(replica.inbox) > 0 or replica.joiner.epoch_state.lowered_totals:
            return True
        return receipt is None or receipt.key.encode() not in self.etcd.pairs


def run_schedule(seed: str, event_counts: Counter) -> None:
    """Run a random schedule of events, and then finish all work. Raises ViolationError or KnownLimitError."""
    rng, id_rng = random.Random(seed), random.Random(f"IDs of {seed}")
    world = World(rng, event_counts)
    rates = RATES | {fault: rate for fault, rate in FAULTS.items() if rng.random() < 0.3}
    rates["follow"] = rng.choice([0.1, 1, 4])
    with (
        patch.object(recovery, "MAX_MERGED_VALUES", MAX_MERGED_VALUES),
        patch.object(uuid, "uuid4", lambda: uuid.UUID(int=id_rng.getrandbits(128))),
        patch.object(recovery.time, "monotonic", world.clock),
        patch.object(recovery.time, "time", world.unix_time),
        patch.object(epoch_joiner, "follow_in_background", world.follow),
        patch.object(EpochState, "_update_total", calling_first(EpochState._update_total, world.note_seen)),
    ):
        try:
            for event in rng.choices(list(rates), list(rates.values()), k=rng.choice([150, 300])):
                world.do_event(event)
            world.finish()
            world.resume_counting()
            if rng.random() < 0.2:
                world.pick([world.lower_total_and_restart_replicas, world.delete_counter_and_retry_keys])()
            elif rng.random() < 0.05:
                world.count_after_resume()
            elif rng.random() < 0.1:
                world.count_beside_blocked_client()
        finally:
            for process in [process for replica in world.replicas for process in replica.processes.values()]:
                process.stop()
