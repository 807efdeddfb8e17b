"""One connection of the server, whose requests are read and answered one after the other."""

import asyncio
import random
import threading
import time
from collections.abc import Callable
from contextlib import suppress

from counter.http.request_reader import RequestReader
from counter.http.wsgi import ARRIVED, PARSE_ERROR, PENDING, App, Environ, call_app

# The server asks a client to close its connection after a random time in this range, in seconds. A client that keeps
# its connection stays with its replica, so a new replica would get no requests from existing clients.
_LIFETIME = (10.0, 20.0)

# Bytes that may arrive after the request in progress before the server stops reading from the client.
_MAX_UNREAD = 64 * 1024


class Connection(asyncio.BufferedProtocol):
    """One connection. All its methods run in the thread of the server's loop."""

    transport: asyncio.Transport
    _reader: RequestReader

    def __init__(
        self,
        app: App,
        stopping: threading.Event,
        buffer: bytearray,
        open_connections: set["Connection"],
        answer_soon: Callable[["Connection"], None],
    ) -> None:
        """Make a connection.

        Args:
            app: Answers the requests.
            stopping: Is set when clients should leave.
            buffer: Gets the arriving bytes. All connections share it, because a new one each time takes 25 us longer.
            open_connections: Holds this connection while it is open.
            answer_soon: Is called, by any thread, when `answer` and `send` are to be called.
        """
        self._app = app
        self._stopping = stopping
        self._buffer = buffer
        self._open_connections = open_connections
        self._answer_soon = answer_soon
        self._active_at = time.monotonic()
        self._close_after = self._active_at + random.uniform(*_LIFETIME)
        self._environ: Environ | None = None  # of the request in progress
        self._can_write = True  # whether there is room for another answer
        self._got_eof = False  # whether the client has ended its side
        self._is_last_request = False  # whether no other request is read after this one

    # Called by asyncio

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self.transport = transport
        self._reader = RequestReader(transport.write)
        self._open_connections.add(self)

    def connection_lost(self, _error: Exception | None) -> None:
        self._open_connections.discard(self)

    def get_buffer(self, _size: int) -> bytearray:
        return self._buffer

    def buffer_updated(self, size: int) -> None:
        if self._is_last_request:
            return
        self._reader.unread += self._buffer[:size]
        self._read_next()

    def eof_received(self) -> bool:
        """Keep the connection open, because the client may still wait for answers."""
        self._got_eof = True
        self._read_next()
        return True

    def pause_writing(self) -> None:
        self._can_write = False

    def resume_writing(self) -> None:
        self._can_write = True
        self._read_next()

    # Requests

    def _read_next(self) -> None:
        """Begin the next request if it is its turn. Stop reading from the client while too much is unread."""
        if self._environ is None and self._can_write:
            if self._reader.unread and not self._reader.is_arriving:
                self._active_at = time.monotonic()
            if environ := self._reader.read():
                self._is_last_request = self._reader.has_ended
                self._begin_work(environ)
            elif self._got_eof:
                self.transport.close()
        if len(self._reader.unread) > _MAX_UNREAD:
            self.transport.pause_reading()
        else:
            self.transport.resume_reading()

    def _begin_work(self, environ: Environ) -> None:
        self._environ = environ
        environ[ARRIVED] = time.monotonic()
        work = environ[PENDING] = None if environ[PARSE_ERROR] else self._app.begin_work(environ)
        if work is None:
            self._answer_soon(self)
        else:
            work.add_done_callback(lambda _: self._answer_soon(self))

    # Answers

    def answer(self) -> bytes:
        """Return the answer to the request in progress, for `send`."""
        assert self._environ is not None
        # If the next request has already arrived on this connection, it is answered, too, unless the server stops.
        is_expired = self._active_at > self._close_after and not self._reader.unread
        self._is_last_request |= is_expired or self._stopping.is_set()
        return call_app(self._app.answer, self._environ, is_last=self._is_last_request)

    def send(self, answer: bytes) -> None:
        self._environ = None
        self._active_at = time.monotonic()
        if self.transport.is_closing():
            return
        self.transport.write(answer)
        if self._is_last_request:
            self._reader.unread = b""
            # The client closes the connection. If the server closed it while the client still sends, the connection
            # would be reset, and the client might never read this answer.
            with suppress(OSError):  # the client is gone
                self.transport.write_eof()
            self._read_next()
        elif self._reader.unread or self._got_eof:
            asyncio.get_running_loop().call_soon(self._read_next)  # other connections get their turn first

    # The end of the connection

    def close_if_slow(self, max_idle: float, max_arrival: float) -> None:
        """Close the connection if it is idle for more than `max_idle` seconds, or a request arrives too slowly."""
        is_idle = not self._reader.is_arriving and not self._is_last_request
        if self._environ is None and time.monotonic() - self._active_at > (max_idle if is_idle else max_arrival):
            self.transport.abort()  # `close` would wait forever for a client that reads nothing

    def has_work(self) -> bool:
        """Whether a request or an answer is in progress."""
        return bool(self._environ or self._reader.is_arriving or self.transport.get_write_buffer_size())
