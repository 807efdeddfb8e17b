"""Replicas in this process, clients that increment, and the history of the answers that they received."""

import random
import threading
import time
import uuid
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from types import SimpleNamespace

from aetcd.rpc import KeyValue, RangeRequest

from chaos import history
from counter.http.loopback_port import serve_loopback
from counter.metrics import Metrics
from counter.protocol.inbox import IncrementFailure
from counter.protocol.queries import total_query
from counter.replica import CLIENT_TIMEOUT, Replica
from etcd import keys
from etcd.client import EtcdClient
from etcd.endpoints import Endpoint
from etcd.errors import EtcdUnavailableError
from service.holds import Hold
from tests.app.counter.replica_settings import SETTINGS
from tests.members.cluster import TIMEOUT, wait_until
from tests.ports import unused_port

# Seconds between two reads by the same client.
FETCH_INTERVAL = 0.02

# The `failure` of an answer on hold.
ON_HOLD = "on hold"


@dataclass(frozen=True)
class Answer(history.Answer):
    """An answer that a client received.

    Attributes:
        replica: The number of the replica that answered.
        counter: The counter's name.
        key: The Idempotency-Key, if any.
        failure: The reason why there is no value.
    """

    replica: int = 0
    counter: str = ""
    key: str | None = None
    failure: str = ""


@dataclass
class History:
    """The answers to all increments and to all reads of a total, in the order in which they arrived."""

    answers: list[Answer] = field(default_factory=list)
    fetches: list[Answer] = field(default_factory=list)

    def highest_values(self) -> dict[str, int]:
        """Return the highest value that the clients have received for each counter."""
        return {answer.counter: answer.value for answer in sorted(self.answers, key=lambda answer: answer.value)}

    def check(self, before: int, after: int, name: str = "") -> None:
        """Check all values of a counter, whose total went from `before` to `after`: none may be wrong or lost."""
        answers = [answer for answer in [*self.answers, *self.fetches] if answer.counter == name]
        verdict = history.examine(answers, before, after)
        assert verdict == history.Verdict([], []), verdict


@dataclass(frozen=True)
class RunningReplica:
    """A replica, and the client with which it calls etcd."""

    replica: Replica
    etcd: EtcdClient

    @cached_property
    def loopback_port(self) -> int:
        """The replica's loopback port, without `/status`. It is served from its first use until the process exits."""
        port = unused_port()
        serve_loopback(port, SimpleNamespace(replica=self.replica))
        return port

    def member_id(self) -> int:
        """Return the ID of the member that answers this replica."""
        return int(retry(lambda: self.etcd.read(RangeRequest(key=keys.EPOCH))).header.member_id)


@contextmanager
def running_replicas(
    endpoints: Sequence[Endpoint],
    count: int = 3,
    max_database_bytes: int = SETTINGS.max_database_bytes,
    timeout: float = CLIENT_TIMEOUT,
) -> Iterator[list[RunningReplica]]:
    """Run replicas during the block. Each replica starts by calling a different member.

    `timeout`: seconds after which a replica gives up an increment.
    """
    with ExitStack() as stack:
        running = []
        for number in range(count):
            first = number % len(endpoints)
            etcd = stack.enter_context(closing(EtcdClient([*endpoints[first:], *endpoints[:first]])))
            replica = Replica(etcd, replace(SETTINGS, max_database_bytes=max_database_bytes), Metrics(), timeout)
            running.append(RunningReplica(stack.enter_context(closing(replica)), etcd))
        yield running


class Load:
    """Clients at each replica that increment and read until `close` is called."""

    def __init__(
        self,
        running: Sequence[RunningReplica],
        clients: int = 4,
        *,
        keyed_clients: int = 0,
        interval: float = 0.0,
        counters: Sequence[str] = ("",),
        amounts: Sequence[int] = (1,),
        on_answer: Callable[[Answer], object] | None = None,
    ) -> None:
        """Start the clients.

        Args:
            running: The replicas.
            clients: The number of clients that increment at each replica.
            keyed_clients: The number of these clients that use idempotency keys.
            interval: The minimum time between two calls of a client, in seconds.
            counters: The counters' names. Each increment is for a random one of them.
            amounts: The amounts to add. Each increment uses a random one of them.
            on_answer: A callback for each answer. By default, answers are added to the history.
        """
        self.history = History()
        self._on_answer = on_answer or self.history.answers.append
        self._counters, self._amounts = counters, amounts
        self._interval = interval
        self._running = running
        self._stopping = threading.Event()
        work = [
            *[self._increment] * (clients - keyed_clients),
            *[self._increment_with_keys] * keyed_clients,
            self._fetch,
        ]
        tasks = [(task, number) for number in range(len(running)) for task in work]
        self._pool = ThreadPoolExecutor(len(tasks))
        self._futures = [self._pool.submit(task, number) for task, number in tasks]

    def wait_for_progress(self, answers: int = 30) -> None:
        """Wait until every replica has returned this many more values."""
        seen = len(self.history.answers)

        def all_count() -> bool:
            counted = Counter(answer.replica for answer in self.history.answers[seen:] if answer.value)
            return all(counted[number] >= answers for number in range(len(self._running)))

        wait_until(all_count, "every replica counts")

    def close(self) -> None:
        """Stop the clients. Each of them waits for its last answer."""
        self._stopping.set()
        for future in self._futures:
            future.result(TIMEOUT)
        self._pool.shutdown()

    def _fetch(self, number: int) -> None:
        """Read totals in a loop, at most once per FETCH_INTERVAL."""
        while not self._stopping.wait(max(FETCH_INTERVAL, self._interval)):
            replica, name, sent_at = self._running[number].replica, random.choice(self._counters), time.monotonic()
            with suppress(EtcdUnavailableError):
                total = replica.fetch(total_query(name)).result()[total_query(name)].get(name, 0)
                outcome = time.monotonic(), total, replica.count_epoch
                self.history.fetches.append(
                    Answer(uuid.uuid4().hex, sent_at, *outcome, by=0, replica=number, counter=name)
                )

    def _increment(self, number: int) -> None:
        while not self._stopping.wait(self._interval):
            self._increment_at(number, random.choice(self._counters), random.choice(self._amounts))

    def _increment_with_keys(self, number: int) -> None:
        """Increment with idempotency keys, and retry at random replicas until a value is returned or reported lost."""
        while not self._stopping.wait(self._interval):
            request = random.choice(self._counters), random.choice(self._amounts), uuid.uuid4().hex
            answer = self._increment_at(number, *request)
            deadline = time.monotonic() + TIMEOUT
            while not answer.value and answer.failure != IncrementFailure.VALUE_LOST.value:
                assert time.monotonic() < deadline, f"a key has got no value: {answer}"
                answer = self._increment_at(random.randrange(len(self._running)), *request)

    def _increment_at(self, number: int, name: str, by: int, key: str | None = None) -> Answer:
        answer = increment(self._running[number].replica, number, name, by, key)
        self._on_answer(answer)
        return answer


def increment(replica: Replica, number: int = 0, name: str = "", by: int = 1, key: str | None = None) -> Answer:
    """Increment a counter, and return the answer. `number` is the replica number to record in the answer."""
    sent_at = time.monotonic()
    outcome = replica.increment(name, by, key).result()
    answer = Answer(key or uuid.uuid4().hex, sent_at, time.monotonic(), by=by, replica=number, counter=name, key=key)
    if isinstance(outcome, int):
        return replace(answer, value=outcome, count_epoch=replica.count_epoch)
    if isinstance(outcome, Hold):
        return replace(answer, may_count=False, failure=ON_HOLD)
    return replace(answer, may_count=outcome is not IncrementFailure.NOT_COUNTED, failure=outcome.value)


def total_of(endpoints: Sequence[Endpoint], name: str = "") -> int:
    """Return a counter's total in etcd."""
    values = {pair.key: pair.value for pair in all_keys(endpoints)}
    return int(values.get(keys.total_key(name), 0))


def all_keys(endpoints: Sequence[Endpoint]) -> Sequence[KeyValue]:
    """Return all keys in etcd, with their values and leases."""
    with closing(EtcdClient(endpoints)) as etcd:
        return list(retry(lambda: etcd.read(RangeRequest(key=b"\0", range_end=b"\0"))).kvs)


def receipt_keys(endpoints: Sequence[Endpoint]) -> set[bytes]:
    """Return the keys of all current receipts."""
    return {pair.key for pair in all_keys(endpoints) if pair.key.startswith(keys.RECEIPT_PREFIX)}


def retry[Result](call: Callable[[], Result]) -> Result:
    """Retry a call until etcd answers."""
    deadline = time.monotonic() + TIMEOUT
    while True:
        try:
            return call()
        except EtcdUnavailableError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.05)
