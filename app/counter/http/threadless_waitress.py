"""waitress's server without worker threads. Each override says why it is needed.

waitress normally gives each request to a worker thread, so a few requests that wait for etcd would block all others.
Here, a request's work starts as soon as the request is parsed, and waitress calls the app in the loop's thread once
that work is done.
"""

import selectors
import socket
import sys
import threading
from collections import deque
from contextlib import suppress

from waitress import wasyncore

from counter.http.channel import Channel
from counter.http.environ import PARSE_ERROR, Environ
from counter.http.two_step_app import TwoStepApp
from service.http_server import ListeningServer

_OPTIONS = {
    # A channel buffers at most one response, so it needs no temporary file. And above the watermark, waitress would
    # wait for the loop, which is a deadlock in the loop's own thread.
    "outbuf_overflow": sys.maxsize,
    "outbuf_high_watermark": sys.maxsize,
    # Our loop has no limit on file descriptors. waitress would assume `select`, and drop connections from 1024 on.
    "asyncore_use_poll": True,
    "clear_untrusted_proxy_headers": False,  # the app reads no X-Forwarded headers
    "log_socket_errors": False,  # a client that has become unreachable is no error of the replica
}


class ThreadlessServer(ListeningServer):
    """A waitress server in which one thread serves all clients."""

    channel_class = Channel

    def __init__(self, app: TwoStepApp, listener: socket.socket, stopping: threading.Event, *, is_shared: bool) -> None:
        """See `Server` for the arguments."""
        # Without a `dispatcher`, waitress would start its threads anyway.
        super().__init__(app.falcon_app, listener, dispatcher=self, **_OPTIONS)
        # Send nothing while a response is being built, or its headers and its body would be sent separately. waitress
        # warns if this is passed as an option.
        self.adj.send_bytes = sys.maxsize
        self.stopping = stopping
        self._app = app
        self._is_shared = is_shared
        self._ready: deque[Channel] = deque()  # the channels whose work is done
        self._is_awake = False  # whether the loop will look at `_ready` before it waits again
        self._selector = selectors.DefaultSelector()  # unlike `poll`, epoll and kqueue don't visit idle connections
        self.watch(self)
        self.watch(self.trigger)

    # Work

    def begin_work(self, channel: Channel, environ: Environ) -> None:
        """Start the work for a channel's request. The loop builds the response when that work is done."""
        work = None if environ[PARSE_ERROR] else self._app.begin(environ)
        if work is None:
            self._mark_ready(channel)
        else:
            work.add_done_callback(lambda _: self._mark_ready(channel))

    def _mark_ready(self, channel: Channel) -> None:
        """Schedule a channel's response. Any thread may call this."""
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
        events = self._selector.select(timeout)
        self._is_awake = True
        for key, _ in events:  # if the event is an error, writing or reading will find it
            handler = key.data
            if handler.writable() or handler.readable():
                (wasyncore.write if handler.writable() else wasyncore.read)(handler)
                self.watch(handler)
            else:
                # Few clients send anything while they wait for a response. So channels stay watched until that happens,
                # which saves two system calls for each request.
                self.unwatch(handler)
        self._is_awake = False
        # Build all responses before sending any. Otherwise, a client process with many connections would wake up once
        # for each response.
        channels = [self._ready.popleft() for _ in range(len(self._ready))]
        for channel in channels:
            channel.service()
        for channel in channels:
            wasyncore.write(channel)
            self.watch(channel)

    def watch(self, handler: wasyncore.dispatcher) -> None:
        """Wake the loop when a channel, the listener or the trigger can continue. Does nothing for a closed one."""
        if handler.socket is not None:
            event = selectors.EVENT_WRITE if handler.writable() else selectors.EVENT_READ
            try:
                self._selector.modify(handler.socket.fileno(), event, handler)
            except KeyError:
                self._selector.register(handler.socket.fileno(), event, handler)

    def unwatch(self, handler: wasyncore.dispatcher) -> None:
        if handler.socket is not None:
            with suppress(KeyError):
                self._selector.unregister(handler.socket.fileno())

    # Accepting connections

    def readable(self) -> bool:
        """Accept whenever possible. waitress would stop at its connection limit, and time out by the wall clock."""
        return not self.is_out_of_files()

    def handle_accept(self) -> None:
        """Accept all waiting connections. waitress accepts one in each round, which is too slow under load.

        If several processes share the listener, accept only one, or the first process to wake up would take them all.
        """
        self._accept(1 if self._is_shared else self.adj.backlog)

    def stop_accepting(self) -> None:
        """Accept the clients that have already connected, and close the listener."""
        self._accept(self.adj.backlog)
        self.unwatch(self)
        # `self.close` would also close the trigger, with which the requests in progress still have to wake the loop.
        wasyncore.dispatcher.close(self)

    def _accept(self, max_connections: int) -> None:
        for _ in range(max_connections):
            before = len(self.active_channels)
            super().handle_accept()
            if len(self.active_channels) == before:
                return
