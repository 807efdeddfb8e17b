"""Clients that increment the counter, each on its own connection, and record the outcome of every request."""

import http.client
import itertools
import json
import random
import threading
import time
import uuid
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from chaos.history import Answer
from chaos.system import System
from ha_counter.errors import CommandError

# Client request timeout, in seconds. A replica responds within three seconds, at least with an error.
REQUEST_TIMEOUT = 4.0

# Seconds that a client waits after an error.
_BACKOFF = 0.1

# A client reconnects after this many requests, so that a restarted replica gets requests again.
_REQUESTS_PER_CONNECTION = 100


@contextmanager
def incrementing(
    system: System,
    clients: int,
    *,
    keyed: int = 0,
    path: str = "/increment",
    above: int | None = None,
    timeout: float = REQUEST_TIMEOUT,
) -> Iterator[list[Answer]]:
    """Run clients that increment continuously while the block runs. Yields the list that collects their answers.

    `keyed`: how many clients use Idempotency-Keys. They retry each request until it returns a value, and then send it
    once more.
    `above`: if set, the clients without keys send `?above=` with this number, or with the highest value that any of
    them has received.
    `timeout`: the request timeout, in seconds.
    """
    answers: list[Answer] = []
    highest = [above or 0] * clients  # each client writes only its own item
    finished = threading.Event()

    def run_client(number: int) -> None:
        client = _Client(system, number, path, timeout)
        # With equal pauses, the clients of one transaction would stay in step, and their pause would look like a gap.
        while not finished.wait(random.uniform(0, 2 * system.pause)):
            increment = uuid.uuid4().hex
            if number < keyed:
                for _ in range(2):
                    _increment_with_key(client, increment, answers, system.timeout)
            else:
                answer, _ = client.increment_once(increment, query="" if above is None else f"?above={max(highest)}")
                highest[number] = max(highest[number], answer.value)
                answers.append(answer)
                if not answer.value:
                    finished.wait(_BACKOFF)

    with ThreadPoolExecutor(clients) as pool:
        running = [pool.submit(run_client, number) for number in range(clients)]
        try:
            yield answers
        finally:
            finished.set()
        for client in running:
            client.result()


def _increment_with_key(client: _Client, key: str, answers: list[Answer], timeout: float) -> None:
    """Retry a request with the same Idempotency-Key until the outcome is final.

    The outcome is final if the request returns a value (200), its value is lost (409), or its limit is reached (412).
    The client also gives up if the capacity is used up (429).
    Raises CommandError if there is no final outcome in time.
    """
    deadline = time.monotonic() + timeout
    while time.monotonic() < deadline:
        answer, status = client.increment_once(key, {"Idempotency-Key": key})
        answers.append(answer)
        if status in (http.client.OK, http.client.CONFLICT):
            return
        time.sleep(_BACKOFF)
        if status in (http.client.PRECONDITION_FAILED, http.client.TOO_MANY_REQUESTS):
            return
    raise CommandError(f"no value for the idempotency key {key} within {timeout:.0f} s")


class _Client:
    """A client that switches to the next node after a fixed number of requests, and after each failed request.

    It uses http.client directly, because http.client never retries a request.
    """

    def __init__(self, system: System, number: int, path: str, timeout: float) -> None:
        """`number` selects the node that the client connects to first."""
        addresses = itertools.islice(itertools.cycle(system.addresses), number % len(system.addresses), None)
        self._connections = (http.client.HTTPConnection(one, system.port, timeout=timeout) for one in addresses)
        self._connection = next(self._connections)
        self._path = path
        self._headers = system.headers
        self._requests = 0

    def increment_once(
        self, increment: str, headers: Mapping[str, str] | None = None, query: str = ""
    ) -> tuple[Answer, int]:
        """Send one request. Return its answer and the HTTP status, which is 0 if there was no response."""
        sent_at, status, value, epoch = time.monotonic(), 0, 0, 0
        may_count = False  # nothing has been sent yet
        try:
            if self._connection.sock is None:
                self._connection.connect()
            may_count = True
            self._connection.request("GET", self._path + query, headers={**self._headers, **(headers or {})})
            response = self._connection.getresponse()
            status, body = response.status, response.read()
            if status == http.client.OK:
                value, epoch = int(json.loads(body)["value"]), int(response.getheader("X-Count-Epoch") or 0)
            may_count = b'"not_counted"' not in body
        except OSError, http.client.HTTPException:
            pass  # the request failed, so `value` stays 0
        self._requests += 1
        if not value or self._requests % _REQUESTS_PER_CONNECTION == 0:
            self._connection.close()
            self._connection = next(self._connections)
        return Answer(increment, sent_at, time.monotonic(), value, epoch, may_count), status
