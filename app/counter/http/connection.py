"""A client connection. Its requests are read and answered one at a time, in order."""

import asyncio
import random
import threading
import time
from collections.abc import Callable
from contextlib import suppress

from counter.http.request_reader import RequestReader
from counter.http.wsgi import ARRIVED, PARSE_ERROR, PENDING, App, Environ, call_app

# The server asks a client to close its connection after a random time in this range, in seconds. Otherwise, clients
# would stay connected to the same replica, and a new replica would get no requests from them.
_LIFETIME = (10.0, 20.0)

# The server stops reading from a client when this many bytes are buffered behind the request in progress.
_MAX_UNREAD = 64 * 1024


class Connection(asyncio.BufferedProtocol):
    """A client connection. All methods run in the thread of the server's event loop."""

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
        """Create a connection.

        Args:
            app: Answers the requests.
            stopping: Set when the server is shutting down, so that clients should disconnect.
            buffer: The receive buffer. All connections share it, because allocating one for each read costs 25 us.
            open_connections: The set to which this connection adds itself while it is open.
            answer_soon: Schedules the calls of `build_response` and `send`. Any thread may call it.
        """
        self._app = app
        self._stopping = stopping
        self._buffer = buffer
        self._open_connections = open_connections
        self._answer_soon = answer_soon
        self._active_at = time.monotonic()
        self._close_after = self._active_at + random.uniform(*_LIFETIME)
        self._environ: Environ | None = None  # the request in progress
        self._can_write = True  # whether the write buffer can take another response
        self._got_eof = False  # whether the client has half-closed the connection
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
        """Keep the connection open, because the client may still be waiting for responses."""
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
        """Start the next request once the previous one is answered. Pause reading while too much input is buffered."""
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

    # Responses

    def build_response(self) -> bytes:
        """Return the response to the request in progress. Pass it to `send`."""
        assert self._environ is not None
        # An expired connection stays open while it has pipelined requests, unless the server is stopping.
        is_expired = self._active_at > self._close_after and not self._reader.unread
        self._is_last_request |= is_expired or self._stopping.is_set()
        return call_app(self._app.answer, self._environ, is_last=self._is_last_request)

    def send(self, response: bytes) -> None:
        self._environ = None
        self._active_at = time.monotonic()
        if self.transport.is_closing():
            return
        self.transport.write(response)
        if self._is_last_request:
            self._reader.unread = b""
            # Only half-close, and let the client close the connection. A full close while the client is still sending
            # would reset the connection, and the client might never read this response.
            with suppress(OSError):  # the client is gone
                self.transport.write_eof()
            self._read_next()
        elif self._reader.unread or self._got_eof:
            asyncio.get_running_loop().call_soon(self._read_next)  # other connections get their turn first

    # Closing the connection

    def close_if_slow(self, max_idle: float, max_arrival: float) -> None:
        """Close the connection if it is idle for more than `max_idle` seconds, or a request arrives too slowly."""
        is_idle = not self._reader.is_arriving and not self._is_last_request
        if self._environ is None and time.monotonic() - self._active_at > (max_idle if is_idle else max_arrival):
            self.transport.abort()  # `close` would wait forever for a client that reads nothing

    def has_work(self) -> bool:
        """Whether a request or a response is in progress."""
        return bool(self._environ or self._reader.is_arriving or self.transport.get_write_buffer_size())
