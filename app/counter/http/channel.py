"""A client connection, which waitress calls a channel. Each override of waitress's channel says why it is needed."""

import random
import select
import socket
import time
from contextlib import suppress
from typing import Any

from waitress.channel import HTTPChannel
from waitress.parser import strip_leading_crlf
from waitress.task import WSGITask

from counter.http.environ import ARRIVED, MISSPELLED_KEY_HEADER, PARSE_ERROR
from counter.http.parser import Parser

# Seconds that a connection may be idle. A load balancer must close idle connections before the server does, or it may
# send a request into a connection that is being closed. Google's load balancers wait for 600 seconds:
# https://github.com/cloudfoundry/gorouter/issues/189
_IDLE_TIMEOUT = 650.0

# Seconds that a request may take to arrive, and that a client has for closing its connection after the last response.
_ARRIVAL_TIMEOUT = 10.0

# Both timeouts drop to this many seconds while the server is crowded, to free connections for other clients.
_CROWDED_TIMEOUT = 1.0

# The server asks a client to close its connection after a random time in this range, in seconds. Otherwise, clients
# would stay connected to the same replica, and a new replica would get no requests from them.
_LIFETIME = (10.0, 20.0)


class _Task(WSGITask):  # type: ignore[misc]
    """The object that calls the app for one request."""

    def __init__(self, channel: Channel, request: Parser) -> None:
        """Build the WSGI environment earlier than waitress does, because `TwoStepApp.begin` needs it."""
        super().__init__(channel, request)
        environ = self.get_environment()
        environ[ARRIVED] = time.monotonic()
        environ[PARSE_ERROR] = request.error
        environ[MISSPELLED_KEY_HEADER] = request.misspelled_key_header


class Channel(HTTPChannel):  # type: ignore[misc]
    """A connection to a `ThreadlessServer`. A request is parsed only when the previous response has been sent.

    So if a client keeps sending requests, but reads no responses, the server buffers only one response for it, and the
    input of one `recv` call.
    """

    request: Parser | None  # the request that is arriving
    requests: list[Parser]  # the request that is being answered, if any
    close_when_flushed: bool

    parser_class = Parser
    error_task_class = _Task  # the app answers invalid requests, too, so that their errors are JSON

    def __init__(self, *args: Any, **kwargs: Any) -> None:  # noqa: ANN401
        super().__init__(*args, **kwargs)
        self._unparsed = b""
        self._task: _Task | None = None
        self._has_ended = False  # whether the last response is built, so that further input is discarded
        # waitress's own timeout begins again with each byte, which lets a slow client stay forever.
        self._waiting_since = time.monotonic()
        self._expires_at = self._waiting_since + random.uniform(*_LIFETIME)
        self.server.watch(self)

    def del_channel(self) -> None:
        """Remove the socket from the server's selector. waitress calls this before it closes the socket."""
        self.server.unwatch(self)
        super().del_channel()

    # Requests

    def received(self, data: bytes) -> None:
        """Parse up to the end of one request, and begin its work. waitress would parse all requests in `data`."""
        self._unparsed = b"" if self._has_ended else self._unparsed + data
        if self.request is None:
            self._unparsed = strip_leading_crlf(self._unparsed)
        while self.connected and not self._task and not self.total_outbufs_len:
            if self.request and self.request.completed:
                self._task = _Task(self, self.request)
                self.requests, self.request = [self.request], None
                self.server.begin_work(self, self._task.get_environment())
            elif self._has_request_bytes():
                self._parse()
            else:
                return

    def _has_request_bytes(self) -> bool:
        """Return whether input is left to parse. Empty lines between requests don't count (RFC 9112 2.2)."""
        return bool(self._unparsed) if self.request else strip_leading_crlf(self._unparsed) not in (b"", b"\r")

    def _parse(self) -> None:
        if self.request is None:
            self.request = Parser(self.adj)
            self._waiting_since = time.monotonic()
        self._unparsed = self._unparsed[self.request.received(self._unparsed) :]
        # Java's HttpClient waits for this response even if its body is empty.
        if self.request.expect_continue and not self.request.error:
            self.request.expect_continue = False
            self.write_soon(b"HTTP/1.1 100 Continue\r\n\r\n")

    # Responses

    def task_class(self, _channel: Channel, _request: Parser) -> _Task | None:
        """Return the current request's task. waitress calls this to create one, but ours already exists."""
        return self._task

    def service(self) -> None:
        """Build the response, and decide whether it is the last one. waitress only closes if the client asks for it."""
        assert self._task is not None
        [request] = self.requests
        if request.error or request.connection_close or self._is_expired() or self.server.stopping.is_set():
            request.connection_close = True
        elif request.version == "1.1":  # waitress adds this header only for HTTP/1.0
            self._task.response_headers.append(("Connection", "keep-alive"))
        super().service()
        self._task = None
        if self.close_when_flushed:  # `handle_write` half-closes instead
            self.close_when_flushed, self._has_ended = False, True

    def handle_write(self) -> None:
        """Send buffered output. Once all of it is sent, continue with the next request, or half-close the connection.

        waitress would close it fully. That resets the connection of a client that is still sending, which might then
        never read its error.
        """
        super().handle_write()
        self._waiting_since = time.monotonic()
        if not self._has_ended:
            self.received(b"")
        elif self.connected and not self.total_outbufs_len:
            with suppress(OSError):  # the client is gone
                self.socket.shutdown(socket.SHUT_WR)

    # Timeouts

    def is_busy(self) -> bool:
        """Return whether a request is arriving or in progress, or a response is being sent."""
        return bool(self.request or self._task or self.total_outbufs_len)

    def has_timed_out(self, now: float, *, is_crowded: bool) -> bool:
        """Return whether the server has waited too long for the client. `now` is from time.monotonic."""
        timeout = _ARRIVAL_TIMEOUT if self.request or self._has_ended else _IDLE_TIMEOUT
        if self._task or now - self._waiting_since <= (_CROWDED_TIMEOUT if is_crowded else timeout):
            return False
        # A socket that is ready waits for this server, so the delay is not the client's fault.
        if self.total_outbufs_len:
            return not self._is_ready_for(select.POLLOUT)
        return self._has_ended or not self._is_ready_for(select.POLLIN)

    def _is_expired(self) -> bool:
        """Return whether the connection's lifetime is over, and no pipelined request has arrived."""
        is_old = self._waiting_since > self._expires_at
        return is_old and not self._has_request_bytes() and not self._is_ready_for(select.POLLIN)

    def _is_ready_for(self, event: int) -> bool:
        poller = select.poll()
        poller.register(self.socket, event)
        return bool(poller.poll(0))
