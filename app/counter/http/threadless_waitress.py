"""waitress's server without worker threads. This module has all overrides for that, each with its reason.

waitress normally gives each request to a worker thread, so a few requests that wait for etcd would block all others.
Here, a request's work starts as soon as the request is parsed, and waitress calls the app in the loop's thread once
that work is done. In waitress's terms, a connection is a channel, and a task answers one request.
"""

import random
import select
import socket
import sys
import threading
import time
from collections import deque
from contextlib import suppress
from typing import Any

from waitress import wasyncore
from waitress.channel import HTTPChannel
from waitress.task import WSGITask

from counter.http.environ import ARRIVED, MISSPELLED_KEY_HEADER, PARSE_ERROR
from counter.http.parser import Parser
from counter.http.two_step_app import TwoStepApp
from service.http_server import ListeningServer

_OPTIONS = {
    "max_request_header_size": 16 * 1024,
    "max_request_body_size": 64 * 1024,
    # A channel buffers at most one response, so it needs no temporary file. And above the watermark, waitress would
    # wait for the loop, which is a deadlock in the loop's own thread.
    "outbuf_overflow": sys.maxsize,
    "outbuf_high_watermark": sys.maxsize,
    "clear_untrusted_proxy_headers": False,  # the app reads none of them
    "log_socket_errors": False,  # a client that has become unreachable is no error of the replica
}

# The server asks a client to close its connection after a random time in this range, in seconds. Otherwise, clients
# would stay connected to the same replica, and a new replica would get no requests from them.
_LIFETIME = (10.0, 20.0)


class _Task(WSGITask):  # type: ignore[misc]
    def __init__(self, channel: "Channel", request: Parser) -> None:
        """Build the WSGI environment at once, because the request's work needs it."""
        super().__init__(channel, request)
        environ = self.get_environment()
        environ[ARRIVED] = time.monotonic()
        environ[PARSE_ERROR] = request.error
        environ[MISSPELLED_KEY_HEADER] = request.misspelled_key_header


class Channel(HTTPChannel):  # type: ignore[misc]
    """A client connection. Its requests are answered one at a time, in order.

    Attributes:
        task: The task of the request in progress, or None.
        active_at: When the last response was built, or when the next request began to arrive (time.monotonic).
        has_ended: Whether the last response is built, so that further input is discarded.
    """

    request: Parser | None  # the request that is arriving; `requests` has the complete ones
    close_when_flushed: bool

    parser_class = Parser
    error_task_class = _Task  # the app answers invalid requests, too, so that their errors are JSON

    def __init__(self, server: "ThreadlessServer", sock: socket.socket, *args: Any, **kwargs: Any) -> None:  # noqa: ANN401
        super().__init__(server, sock, *args, **kwargs)
        self.task: _Task | None = None
        self.active_at = time.monotonic()
        self.has_ended = False
        self._close_after = self.active_at + random.uniform(*_LIFETIME)
        server.watch(sock.fileno())

    def received(self, data: bytes) -> None:
        """Note when a request begins. waitress only notes the latest byte, which lets a slow client stay forever."""
        if not self.has_ended:
            if self.request is None:
                self.active_at = time.monotonic()
            super().received(data)

    def task_class(self, _channel: "Channel", _request: Parser) -> _Task | None:
        """Return the task whose work is done, instead of a new one."""
        return self.task

    def service(self) -> None:
        """Build the response, and decide whether it is the last one. waitress only closes if the client asks for it."""
        assert self.task is not None
        request = self.requests[0]
        # An expired connection stays open while it has pipelined requests, unless the server is stopping.
        is_expired = self.active_at > self._close_after and len(self.requests) == 1 and self.request is None
        if request.error or request.connection_close or is_expired or self.server.stopping.is_set():
            request.headers["CONNECTION"] = "close"
        elif request.version == "1.1":  # waitress adds this header only for HTTP/1.0
            self.task.response_headers.append(("Connection", "keep-alive"))
        super().service()
        self.task = None
        self.active_at = time.monotonic()
        if self.close_when_flushed:  # `handle_write` half-closes instead
            self.close_when_flushed, self.has_ended, self.request = False, True, None

    def send(self, data: bytes, do_close: bool = True) -> int:
        """Send nothing while a response is being built. waitress would send its headers and its body separately."""
        return 0 if self.task else int(super().send(data, do_close))

    def handle_write(self) -> None:
        """Send buffered output. Once all of it is sent, begin the next request, or half-close the connection.

        waitress would close it fully. That resets the connection of a client that is still sending, which might then
        never read its error.
        """
        super().handle_write()
        if self.has_ended and self.connected and not self.total_outbufs_len:
            with suppress(OSError):  # the client is gone
                self.socket.shutdown(socket.SHUT_WR)
        elif self.requests and self.connected:
            self.server.add_task(self)


class ThreadlessServer(ListeningServer):
    """A waitress server in which one thread serves all clients."""

    channel_class = Channel

    def __init__(self, app: TwoStepApp, listener: socket.socket, stopping: threading.Event, *, is_shared: bool) -> None:
        """See `Server` for the arguments."""
        # `add_task` dispatches. Without a `dispatcher`, waitress would start its threads anyway.
        super().__init__(app.falcon_app, listener, dispatcher=self, **_OPTIONS)
        self.stopping = stopping
        self._begin_work = app.begin
        self._is_shared = is_shared
        self._ready: deque[Channel] = deque()  # the channels whose work is done
        self._is_awake = False  # whether the loop will look at `_ready` before it waits again
        self._poller = select.poll()
        for fd in self._map:
            self.watch(fd)

    # Tasks

    def add_task(self, channel: Channel) -> None:
        """Start the work for a channel's next request, instead of giving the request to a thread.

        The request waits until the previous response is sent, so that a client that reads nothing uses little memory.
        """
        if channel.total_outbufs_len:
            return
        channel.task = _Task(channel, channel.requests[0])
        environ = channel.task.get_environment()
        work = None if environ[PARSE_ERROR] else self._begin_work(environ)
        if work is None:
            self._mark_ready(channel)
        else:
            work.add_done_callback(lambda _: self._mark_ready(channel))

    def _mark_ready(self, channel: Channel) -> None:
        """Schedule a channel's task. Any thread may call this."""
        self._ready.append(channel)
        if not self._is_awake:
            self._is_awake = True
            self.trigger.pull_trigger()

    def pull_trigger(self) -> None:
        """Do nothing. waitress's tasks call this to wake the loop, but here they run in its thread."""

    # The loop

    def serve_once(self, timeout: float) -> None:
        """Wait up to `timeout` seconds for something to do, and do it.

        waitress's own loop asks every channel in each round what it waits for, so idle clients would slow down the
        others. It also spins if a client sends urgent data.
        """
        events = self._poller.poll(timeout * 1000)
        self._is_awake = True
        for fd, _ in events:  # if the event is an error, writing or reading will find it
            handler = self._map[fd]
            (wasyncore.write if handler.writable() else wasyncore.read)(handler)
            self.watch(fd)
        self._is_awake = False
        # Build all responses before sending any. Otherwise, a client process with many connections would wake up once
        # for each response.
        channels = [self._ready.popleft() for _ in range(len(self._ready))]
        for channel in channels:
            channel.service()
        for channel in channels:
            wasyncore.write(channel)
            if channel.connected:
                self.watch(channel.socket.fileno())

    def watch(self, fd: int) -> None:
        """Tell the loop what a file descriptor waits for now. One that is closed, or has a task, waits for nothing."""
        handler = self._map.get(fd)
        if handler and handler.writable():
            self._poller.register(fd, select.POLLOUT)
        elif handler and handler.readable():
            self._poller.register(fd, select.POLLIN)
        else:
            with suppress(KeyError):
                self._poller.unregister(fd)

    def disconnect(self, channel: Channel) -> None:
        """Close a channel at once. waitress's `will_close` would wait forever for a client that reads nothing."""
        fd = channel.socket.fileno()
        channel.handle_close()
        self.watch(fd)

    # Accepting connections

    def readable(self) -> bool:
        """Always accept. waitress would stop at its connection limit, and apply timeouts by the wall clock."""
        return True

    def handle_accept(self) -> None:
        """Accept all waiting connections. waitress accepts one in each round, which is too slow under load.

        Only a shared listener keeps to one, or the first process to wake up would take all connections.
        """
        self._accept(1 if self._is_shared else self.adj.backlog)

    def stop_accepting(self) -> None:
        """Accept the clients that have already connected, and close the listener."""
        self._accept(self.adj.backlog)
        self._poller.unregister(self.socket)
        wasyncore.dispatcher.close(self)  # `self.close` would also close the trigger, which work may still pull

    def _accept(self, max_connections: int) -> None:
        for _ in range(max_connections):
            before = len(self.active_channels)
            super().handle_accept()
            if len(self.active_channels) == before:
                return
