"""One replica of the counter. Its threads count increments, keep its receipt alive, and delete old results."""

import logging
import math
import threading
import time
from collections import deque
from collections.abc import Callable, Collection
from concurrent.futures import Future
from functools import partial
from typing import Any

from counter.coalesced_read import CoalescedRead
from counter.metrics import Metrics
from counter.protocol.cluster import ReceiptLostError
from counter.protocol.commit import Batch, BatchOutcome
from counter.protocol.counting import CountingLoop, outcome_from_result
from counter.protocol.epoch_joiner import EpochJoiner
from counter.protocol.epoch_state import EpochState
from counter.protocol.expiry import delete_old_results
from counter.protocol.inbox import Inbox, IncrementFailure, PendingIncrement
from counter.protocol.peers import PeerClient, PeerServer
from counter.protocol.queries import TotalsByQuery, TotalsQuery, read_known_keys, read_totals
from counter.protocol.receipts import address_in
from counter.room import Room
from counter.settings import Settings
from etcd import keys
from etcd.client import EtcdClient
from etcd.endpoints import url_host
from etcd.errors import EtcdError, EtcdUnavailableError
from service.advice import add_flags
from service.holds import Hold

_log = logging.getLogger(__name__)

# The maximum time that a client waits, in seconds. An etcd leader election usually ends sooner, so increments that
# arrive during an election are still counted.
CLIENT_TIMEOUT = 3.0

# Seconds between checks for increments that have timed out.
_TIMEOUT_CHECK_INTERVAL = 0.1

# An idle replica checks this often, in seconds, that its receipt still exists.
_RECEIPT_CHECK_INTERVAL = 1.0

# Seconds between keepalives of the receipt's lease.
_KEEPALIVE_INTERVAL = 5.0

# Seconds between passes that delete old results, whether or not the previous pass succeeded.
_CLEANUP_INTERVAL = 5.0

# Seconds before a retry if etcd did not answer.
_RETRY_INTERVAL = 0.1

# Seconds that a stopping replica has to finish the increments in progress.
_STOP_TIMEOUT = 10.0


class Replica:
    """One replica's access to the counters that all replicas share.

    Safe for use by many threads. No thread is blocked while an increment waits.

    Attributes:
        holds_after_loss: Whether a new count epoch puts counting on hold.
        is_etcd_full: Whether etcd accepts no more writes, because its database is full.
        room: The capacity for idempotency keys and counters.
    """

    def __init__(self, etcd: EtcdClient, settings: Settings, metrics: Metrics, timeout: float = CLIENT_TIMEOUT) -> None:
        """Start the threads. Clients wait for at most `timeout` seconds. Raises OSError if the peer port is in use."""
        self._etcd = etcd
        self._settings = settings
        self._timeout = timeout
        self._inbox = Inbox()
        self._peer_server = PeerServer(
            settings.peer_port, self._inbox.submit_batch, settings.identity, settings.listen_ip
        )
        self._address = f"{url_host(settings.pod_ip)}:{self._peer_server.server_address[1]}"
        self._peer_client = PeerClient(settings.identity)
        owner = f"{self._address}/{settings.pod}/{settings.node}"
        self._epoch_joiner = EpochJoiner(etcd, owner, holds_after_loss=settings.holds_after_loss)
        self._counting_loop = CountingLoop(
            self._epoch_joiner, self._inbox, self._send_to_committer, self._wait_before_retry, metrics
        )
        self.holds_after_loss = settings.holds_after_loss
        self.is_etcd_full = False
        self.room = Room(settings.max_database_bytes, settings.max_counters)
        # Sorted by time, because all increments have the same timeout.
        self._deadlines: deque[tuple[float, PendingIncrement]] = deque()
        # Coalesce each kind of read separately, so that a read of one total never waits for a page of a thousand.
        self._fetches = CoalescedRead(partial(self._read, read_totals), timeout)
        self._pages = CoalescedRead(partial(self._read, read_totals), timeout)
        self._key_lookups = CoalescedRead(partial(self._read, read_known_keys), timeout)
        self._stopping = threading.Event()
        self._stop_now = threading.Event()
        self._last_step_at = -math.inf  # when the counting loop last finished a step without an error
        metrics.add_gauge("counter_epoch", "The count epoch, or 0 if it is not known yet.", lambda: self.count_epoch)
        metrics.add_gauge("counter_shard_owned", "Whether this replica can count: 1 or 0.", lambda: self.can_count)
        metrics.add_gauge(
            "counter_on_hold",
            "Whether counting is on hold: 1 or 0, or NaN if that is not known yet.",
            lambda: self.hold is not None if self.epoch_state.acceptance else math.nan,
        )
        metrics.add_gauge(
            "counter_holds_after_loss",
            "Whether a new count epoch puts counting on hold: 1 or 0.",
            lambda: settings.holds_after_loss,
        )
        metrics.add_gauge(
            "counter_waiting_increments", "Increments that are waiting for a batch.", lambda: len(self._inbox)
        )
        metrics.add_gauge(
            "counter_room_used_ratio",
            "Fraction of the capacity for idempotency keys and counters that is in use.",
            lambda: self.room.used_share,
        )
        targets = {
            "count": self._count_until_stopped,
            "keep the receipt": self._keep_receipt,
            "time out clients": self._time_out_clients,
            "delete old results": self._delete_old_results,
        }
        self._threads = [threading.Thread(target=target, name=name, daemon=True) for name, target in targets.items()]
        for thread in self._threads:
            thread.start()

    @property
    def count_epoch(self) -> int:
        """The count epoch, or 0 if it is not known yet. Until then, no value is returned."""
        return self.epoch_state.epoch.count_epoch

    @property
    def hold(self) -> Hold | None:
        """The hold as this replica last read it, or None if counting was not on hold."""
        return self._epoch_joiner.hold

    def advice_on_hold(self) -> str:
        """Return why counting is on hold and what an operator has to do, or "" if it is not on hold."""
        advice = hold.advice(is_rehearsal=self._settings.is_rehearsal) if (hold := self.hold) else ""
        return add_flags(advice, {"--namespace": self._settings.namespace})

    def repair_hint(self, name: str) -> str:
        """Return the sentence that tells operators how to repair a counter whose total is invalid."""
        settings, key = self._settings, keys.total_key(name).decode()
        etcdctl = "kubectl exec etcd-0 -- etcdctl"
        if settings.log_folder:  # `ha-counter run` has no pods
            etcdctl = f"etcdctl --endpoints={settings.etcd_endpoints[0].host}:{settings.etcd_endpoints[0].port}"
        hint = f"etcd's key {key} must be a whole number: run `{etcdctl} put {key} N` to set it to N."
        return add_flags(hint, {"--namespace": settings.namespace})

    @property
    def has_receipt(self) -> bool:
        """Whether this replica has a receipt. Without one, it can't count."""
        return self._counting_loop.receipt is not None

    @property
    def can_count(self) -> bool:
        """Whether an increment would be counted now, unless counting is on hold.

        A replica keeps its receipt while etcd has no quorum. But each step of the counting loop needs a quorum, and
        even an idle replica makes one step per second.
        """
        return self.has_receipt and not self.is_etcd_full and time.monotonic() - self._last_step_at < CLIENT_TIMEOUT

    @property
    def epoch_state(self) -> EpochState:
        """The replica's knowledge of the current epoch: totals, receipts and results."""
        return self._epoch_joiner.epoch_state

    def increment(
        self,
        name: str = "",
        by: int = 1,
        key: str | None = None,
        limit: int | None = None,
        above: int = 0,
        client: str = "",
        *,
        is_raise: bool = False,
    ) -> PendingIncrement:
        """Start an increment: add `by` to the larger of the counter's total and `above`, unless that exceeds `limit`.

        The outcome is available within the client timeout. An increment with an idempotency key is counted only once,
        and each retry gets the same value. So a retry with the same key is safe after any outcome. `client` is the
        client's name, or "" without tokens. On hold, only an increment with `is_raise` is counted.
        """
        result_key = None if key is None else keys.result_key(name, key)
        increment = PendingIncrement(name, by, result_key, limit, above)
        increment.is_raise = is_raise
        state = self.epoch_state
        result = state.result(result_key) if result_key is not None and self.has_receipt else None
        total = state.total_of(name).value
        increment.may_need_room = result is None and (result_key is not None or not total)
        # Answer a retry from memory, unless the key's value is above the counter's total. In that case, either the
        # counter was deleted or this replica lags, and only etcd can tell which.
        if result is not None and keys.first_number(result) <= total and not self.hold:
            increment.settle_retry(outcome_from_result(result, by, total))
            return increment
        self._deadlines.append((time.monotonic() + self._timeout, increment))
        if (
            not increment.may_need_room
            or self.room.admits(client, is_new_counter=not total)
            or (is_raise and self.hold and self.room.admits_raise_on_hold())
        ):
            self._inbox.add(increment)
        elif result_key is not None:
            self._key_lookups.submit(result_key).add_done_callback(partial(self._add_if_retry, increment))
        else:
            increment.settle(IncrementFailure.NO_ROOM)
        return increment

    def _add_if_retry(self, increment: PendingIncrement, known_keys: Future[set[bytes]]) -> None:
        """Queue an increment despite full capacity if it is a retry, which stores nothing new. Otherwise, refuse it."""
        if known_keys.exception() is None and increment.result_key in known_keys.result():
            self._inbox.add(increment)
        else:
            increment.settle(IncrementFailure.NO_ROOM)

    def fetch(self, query: TotalsQuery) -> Future[TotalsByQuery]:
        """Start to read a total. The total includes every increment that was answered before this call.

        The future raises EtcdError.
        """
        return self._fetches.submit(query)

    def fetch_page(self, queries: Collection[TotalsQuery]) -> Future[TotalsByQuery]:
        """Start to read a page of totals, with the same guarantees as `fetch`."""
        return self._pages.submit(*queries)

    def close(self) -> None:
        """Count the waiting increments for at most _STOP_TIMEOUT seconds, release the receipt, and stop."""
        deadline = time.monotonic() + _STOP_TIMEOUT
        self._stopping.set()
        self._inbox.wake()
        self._threads[0].join(_STOP_TIMEOUT)
        self._stop_now.set()
        for thread in self._threads:
            thread.join(max(deadline - time.monotonic(), 0))
        for reads in (self._fetches, self._pages, self._key_lookups):
            reads.close()
        self._peer_server.close()
        self._peer_client.close()
        self.epoch_state.close()
        for _, increment in self._deadlines:
            self._inbox.give_up(increment)

    # The threads

    def _count_until_stopped(self) -> None:
        """Count until this replica stops, and then release the receipt."""
        commit_duration = 0.0
        try:
            while not self._is_done():
                if self.has_receipt:
                    self._counting_loop.pacer.wait_for_batch(_RECEIPT_CHECK_INTERVAL, commit_duration)
                began = time.monotonic()
                if self._attempt("count", self._counting_loop.step) and self.has_receipt:
                    self._last_step_at = time.monotonic()
                else:
                    self._wait_before_retry()
                commit_duration = time.monotonic() - began
        except _StoppedError:
            _log.warning("stopped with unfinished work, because etcd did not answer in time")
            return
        if (receipt := self._counting_loop.receipt) is not None:
            self._attempt("release the receipt", self._etcd.revoke_lease, receipt.lease)

    def _is_done(self) -> bool:
        return self._stop_now.is_set() or (self._stopping.is_set() and len(self._inbox) == 0)

    def _wait_before_retry(self) -> None:
        """Wait before a retry. Raises _StoppedError if the replica is stopping and _STOP_TIMEOUT has expired."""
        if self._stop_now.wait(_RETRY_INTERVAL):
            raise _StoppedError

    def _send_to_committer(self, batch: Batch) -> BatchOutcome | None:
        """Have the committer, which is the replica with the oldest receipt, commit a batch.

        Returns None if this replica is the committer, or if the committer is unknown or unreachable.
        """
        address = address_in(self.epoch_state.oldest_receipt())
        if address in ("", self._address):
            return None
        return self._peer_client.commit(address, batch)

    def _read[Answer](self, read: Callable[[EpochState, str, Any], Answer], queries: Collection[object]) -> Answer:
        try:
            if (receipt := self._counting_loop.receipt) is not None:
                return read(self.epoch_state, receipt.key, queries)
        except ReceiptLostError:
            self._inbox.wake()  # an idle counting thread would replace the receipt up to a second later
        raise EtcdUnavailableError("this replica has no receipt")

    def _keep_receipt(self) -> None:
        """Keep the receipt's lease alive, and check how full etcd is."""
        interval = _KEEPALIVE_INTERVAL
        while not self._stop_now.wait(interval):
            receipt = self._counting_loop.receipt
            is_kept = receipt is None or self._attempt("renew the lease", self._etcd.keep_alive, receipt.lease)
            interval = _KEEPALIVE_INTERVAL if is_kept else _RECEIPT_CHECK_INTERVAL
            self._attempt("check etcd's database size", self._check_database_size)

    def _time_out_clients(self) -> None:
        """Settle increments that have timed out, so that clients get a response even if etcd does not answer."""
        while not self._stop_now.wait(_TIMEOUT_CHECK_INTERVAL):
            while self._deadlines and (self._deadlines[0][1].outcome or self._deadlines[0][0] <= time.monotonic()):
                _, increment = self._deadlines.popleft()
                if increment.outcome is None:
                    self._inbox.give_up(increment)

    def _delete_old_results(self) -> None:
        """Delete old results while this replica is the committer, so that only one replica does this."""
        retention, capacity = self._settings.key_retention, self._settings.max_database_bytes
        while not self._stopping.wait(_CLEANUP_INTERVAL):
            epoch_state, receipt = self.epoch_state, self._counting_loop.receipt
            if receipt is not None and receipt.key == epoch_state.oldest_receipt():
                acceptance = epoch_state.acceptance
                resumed_at = acceptance.decided_at if acceptance and not self.hold else None
                arguments = epoch_state.cluster, retention, capacity, self._stopping.wait, resumed_at
                self._attempt("delete old results", delete_old_results, *arguments)

    def _check_database_size(self) -> None:
        status = self._etcd.status()
        self.is_etcd_full = bool(status.no_space)
        self.room.update(status.sizes.in_use, len(self.epoch_state.totals))

    def _attempt(self, description: str, function: Callable[..., object], *arguments: object) -> bool:
        """Call a function, and return whether it succeeded. If not, the caller tries again later.

        `description` completes the log message "can't ...".
        """
        try:
            function(*arguments)
            return True
        except EtcdUnavailableError, ReceiptLostError:
            return False  # the etcd client logs outages, and the counting thread replaces a lost receipt
        except EtcdError as error:
            _log.warning("can't %s: %s", description, error)
            return False


class _StoppedError(Exception):
    """The replica is stopping, and has no time left for the increments in progress."""
