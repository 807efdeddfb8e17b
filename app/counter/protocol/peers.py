"""The connections on which replicas forward their increments, so that one etcd transaction counts them all.

Each replica sends its waiting increments, as one *batch*, to the replica that has been registered in etcd the longest,
the *committer*. A batch is one line of JSON, and so is its outcome.

Forwarding batches is only an optimization, because any replica may commit any batch. A replica that gets no response
commits the same batch itself.
"""

import json
import logging
import socket
import socketserver
import ssl
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from io import BufferedRWPair

from counter.protocol.cluster import ReceiptLostError
from counter.protocol.commit import Batch, BatchOutcome, Blocked, Counted, Increment, ReceiptGone
from etcd.errors import EtcdError, EtcdUnavailableError
from service.sockets import ACCEPT_PAUSE, listen
from service.tls import COUNTER_ROLE, CertificateError, Identity, check_role, tls_error_text

_log = logging.getLogger(__name__)

# Seconds to wait for a peer's response. If the peer hangs, all clients of the batch are delayed by this long. A commit
# takes milliseconds. A leader election in etcd takes longer than this timeout, but then it is better to call etcd
# directly anyway.
PEER_TIMEOUT = 0.3

# Seconds to back off from a peer that did not answer. The backoff starts short, because the peer may only be slow, and
# replicas that commit directly conflict with each other. It doubles after each further failure, because a hanging peer
# delays every batch sent to it until its receipt expires.
_MIN_BACKOFF = 0.3
_MAX_BACKOFF = 3.0

# Seconds until the server notices that it has been closed.
_CLOSE_CHECK_INTERVAL = 0.1

# Seconds that a peer may take for the TLS handshake.
_HANDSHAKE_TIMEOUT = 5.0


class PeerClient:
    """A connection to the committer. For use by one thread."""

    def __init__(self, identity: Identity | None) -> None:
        """`identity` is this replica's TLS identity, or None if replicas don't use TLS."""
        self._identity = identity
        self._address = ""
        self._connection: BufferedRWPair | None = None
        self._backoff = _MIN_BACKOFF
        self._backoff_until = 0.0

    def commit(self, address: str, batch: Batch) -> BatchOutcome | None:
        """Have the replica at HOST:PORT commit a batch. Returns the batch's outcome, or None if it was not sent.

        Raises EtcdUnavailableError if the outcome is unknown.
        """
        if time.monotonic() < self._backoff_until:
            return None
        try:
            connection = self._connect(address)
        except OSError as error:
            self._back_off(error)
            return None
        try:
            connection.write(encode_batch(batch))
            connection.flush()
            outcome = parse_outcome(connection.readline(), batch)
        except (OSError, ValueError) as error:  # a closed connection gives ValueError, because "" is not JSON
            self._back_off(error)
            raise EtcdUnavailableError(f"{address}: {error}") from error
        self._backoff = _MIN_BACKOFF
        return outcome

    def close(self) -> None:
        if self._connection is not None:
            with suppress(OSError):  # flushing fails if the connection is broken
                self._connection.close()
            self._connection = None

    def _connect(self, address: str) -> BufferedRWPair:
        if self._connection is not None and address == self._address:
            return self._connection
        self.close()
        self._address = address
        host, _, port = address.rpartition(":")
        connection = socket.create_connection((host.strip("[]"), int(port)), timeout=PEER_TIMEOUT)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self._identity is not None:
            # Verify the role instead of a host name, because replicas reach each other by IP address.
            connection = self._identity.client_context.wrap_socket(connection, server_hostname=COUNTER_ROLE)
        with connection:  # the socket stays open until the file object is closed, too
            self._connection = connection.makefile("rwb")
        return self._connection

    def _back_off(self, error: Exception) -> None:
        _log.warning(
            "no answer from replica %s (%s): committing batches directly for %.1f s",
            self._address,
            error,
            self._backoff,
        )
        self._backoff_until = time.monotonic() + self._backoff
        self._backoff = min(2 * self._backoff, _MAX_BACKOFF)
        self.close()


class PeerServer(socketserver.ThreadingTCPServer):
    """Accepts batches from other replicas. There are few replicas, so each connection has a thread."""

    daemon_threads = True

    def __init__(
        self,
        port: int,
        submit_batch: Callable[[Batch], Future[BatchOutcome]],
        identity: Identity | None = None,
        listen_ip: str = "",
    ) -> None:
        """Listen on a port (see `listen`). `submit_batch` queues a batch for counting. Raises OSError.

        With an `identity`, only peers that have a replica's certificate are accepted.
        """
        # Skip TCPServer.__init__, which would create an IPv4-only socket.
        socketserver.BaseServer.__init__(self, (listen_ip, port), _Handler)
        self.socket = listen(port, listen_ip)
        self.server_address = self.socket.getsockname()
        self._identity = identity
        self.submit_batch = submit_batch
        threading.Thread(target=self.serve_forever, args=(_CLOSE_CHECK_INTERVAL,), name="peers", daemon=True).start()

    def get_request(self) -> tuple[socket.socket, object]:
        """Accept a connection, with the current certificate. socketserver calls this method, and ignores OSError."""
        try:
            connection, address = self.socket.accept()
        except OSError:  # at the limit of open files, socketserver would retry in a busy loop
            time.sleep(ACCEPT_PAUSE)
            raise
        if self._identity is None:
            return connection, address
        with connection:  # the TLS socket takes over the file descriptor
            # The handshake runs in the handler's thread, so it doesn't block other peers.
            context = self._identity.server_context
            return context.wrap_socket(connection, server_side=True, do_handshake_on_connect=False), address

    def close(self) -> None:
        """Accept no more connections."""
        self.shutdown()
        self.server_close()

    def handle_error(self, _request: object, client_address: object) -> None:
        """Log the exception of a connection's thread. Other connections continue. socketserver calls this method."""
        _log.exception("can't answer a batch from %s", client_address)


class _Handler(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True
    server: PeerServer

    def handle(self) -> None:
        """Serve batches until the peer disconnects. If an outcome is unknown, close the connection without a reply."""
        if isinstance(self.connection, ssl.SSLSocket) and not self._is_replica(self.connection):
            return
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        with suppress(OSError, EtcdError, ReceiptLostError):
            while line := self.rfile.readline():
                try:
                    batch = parse_batch(line)
                except ValueError, TypeError:
                    _log.warning(
                        "batch from %s has a format that this release can't read: %r",
                        self.client_address[0],
                        line[:100],
                    )
                    return
                self.wfile.write(encode_outcome(self.server.submit_batch(batch).result(PEER_TIMEOUT), batch))

    def _is_replica(self, connection: ssl.SSLSocket) -> bool:
        try:
            connection.settimeout(_HANDSHAKE_TIMEOUT)
            connection.do_handshake()
            connection.settimeout(None)
            check_role(connection.getpeercert(), [COUNTER_ROLE])
        except (OSError, CertificateError) as error:
            _log.warning("refused the connection from %s: %s", self.client_address[0], tls_error_text(error))
            return False
        return True


def encode_batch(batch: Batch) -> bytes:
    """Encode a batch. The increments' limits and `above` values are appended as extra fields, but only if needed.

    A release that does not support limits or `above` must reject a batch that uses them, and the extra field makes it
    do so. Such releases can read all other batches. For them, the encoded `counted` includes this batch's own
    increments, although `Batch.counted` does not.
    """
    increments = [(each.name, each.by, each.result_key and each.result_key.hex()) for each in batch.increments]
    counted = batch.counted + sum(each.by for each in batch.increments)
    fields = [batch.receipt, batch.receipt_revision, counted, increments]
    limits = [each.limit for each in batch.increments]
    above_values = [each.above for each in batch.increments]
    if any(above_values):
        return _line([*fields, limits, above_values])
    return _line([*fields, limits] if any(limit is not None for limit in limits) else fields)


def parse_batch(line: bytes) -> Batch:
    """Decode a batch. Raises ValueError and TypeError if it has another format."""
    receipt, revision, counted, encoded_increments, *optional_fields = json.loads(line)
    defaults = [[None] * len(encoded_increments), [0] * len(encoded_increments)]
    limits, above_values = optional_fields + defaults[len(optional_fields) :]
    increments = [
        Increment(name, by, None if key is None else bytes.fromhex(key), limit, above)
        for (name, by, key), limit, above in zip(encoded_increments, limits, above_values, strict=True)
    ]
    return Batch(receipt, revision, counted - sum(each.by for each in increments), increments)


def encode_outcome(outcome: BatchOutcome, batch: Batch) -> bytes:
    """Encode an outcome in the format of all releases: receipt revision, totals, blocking keys, `is_only_batch`."""
    match outcome:
        case Counted(revision, previous_totals, is_only_batch):
            return _line([revision, previous_totals, {}, is_only_batch])
        case Blocked(blocking_keys):
            encoded_keys = {key.hex(): value.hex() for key, value in blocking_keys.items()}
            return _line([batch.receipt_revision, {}, encoded_keys, False])
        case ReceiptGone():
            return _line(None)


def parse_outcome(line: bytes, batch: Batch) -> BatchOutcome:
    fields = json.loads(line)
    if fields is None:
        return ReceiptGone()
    revision, previous_totals, encoded_keys, is_only_batch = fields
    if revision == batch.receipt_revision:
        return Blocked({bytes.fromhex(key): bytes.fromhex(value) for key, value in encoded_keys.items()})
    return Counted(revision, previous_totals, is_only_batch)


def _line(content: object) -> bytes:
    return json.dumps(content, separators=(",", ":")).encode() + b"\n"
