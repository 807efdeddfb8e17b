"""Coalesces concurrent etcd reads, so that only one runs at a time."""

import threading
import time
from collections.abc import Callable, Collection, Hashable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from etcd.errors import EtcdUnavailableError

# Seconds to wait before retrying a read that etcd did not answer. The retry goes to another etcd member.
RETRY_INTERVAL = 0.1


class CoalescedRead[Answer]:
    """Combines the reads of many callers. Safe for use by many threads.

    Each read serves the queries of all callers that were waiting when it started. So etcd gets only one read at a time,
    and a caller never gets data from before its call, unless `max_age` allows cached data.
    """

    def __init__(self, read: Callable[[Collection[Any]], Answer], timeout: float = 0.0, max_age: float = 0.0) -> None:
        """Wrap `read`. Its exceptions propagate to the callers, but EtcdUnavailableError is retried first.

        Args:
            read: Returns the answer to all queries that it is given. It runs in a separate thread.
            timeout: Seconds for which to retry a read that etcd does not answer.
            max_age: Seconds for which an answer is cached for later callers, measured from the start of its read.
        """
        self._read = read
        self._timeout = timeout
        self._max_age = max_age
        self._lock = threading.Lock()
        self._closing = threading.Event()
        self._executor = ThreadPoolExecutor(1, "read")
        # The cached answer and its expiry time. They are in one tuple so that they can be read without the lock.
        self._latest_answer: tuple[Future[Answer], float] = Future(), 0.0
        self._next_answer: Future[Answer] | None = None
        self._queries: set[Hashable] = set()

    def submit(self, *queries: Hashable) -> Future[Answer]:
        """Return a future for the answer of the next read, or for the cached answer if `max_age` allows it."""
        now = time.monotonic()
        latest_answer, reusable_until = self._latest_answer
        if now < reusable_until:
            return latest_answer
        with self._lock:
            if self._next_answer is None:
                self._next_answer = self._executor.submit(self._read_for_callers, now + self._timeout)
            self._queries.update(queries)
            return self._next_answer

    def close(self) -> None:
        """Stop retrying, and wait for the thread to end, so that the etcd client can be closed."""
        self._closing.set()
        self._executor.shutdown()

    def _read_for_callers(self, deadline: float) -> Answer:
        began = time.monotonic()
        with self._lock:
            answer, self._next_answer = self._next_answer, None
            queries, self._queries = self._queries, set()
        assert answer is not None
        while True:
            try:
                value = self._read(queries)
            except EtcdUnavailableError:
                if time.monotonic() + RETRY_INTERVAL > deadline or self._closing.wait(RETRY_INTERVAL):
                    raise
            else:
                self._latest_answer = answer, began + self._max_age
                return value
