"""The HTTP server, in which waitress parses the requests, and asyncio handles the connections.

waitress' own server needs a thread for each request in progress, so requests that wait for etcd block other requests.
Here, one thread serves all clients, and handles other requests while one waits for etcd. This roughly doubles the
throughput.
"""

import asyncio
import logging
import math
import signal
import socket
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from counter.http.connection import Connection
from counter.http.wsgi import App

_log = logging.getLogger(__name__)

_READ_BYTES = 64 * 1024  # the maximum for one read from a connection

# The number of connections that the kernel queues until they are accepted.
_BACKLOG = 1024

# Seconds that a connection may be idle, and seconds that a request may take to arrive. With more than _CROWD_SIZE open
# connections, both timeouts drop to _CROWDED_TIMEOUT, to free connections for other clients.
#
# A load balancer must close idle connections before the server does. Otherwise it may send a request into a connection
# that is being closed. AWS' load balancers wait for 60 seconds by default:
# https://docs.aws.amazon.com/elasticloadbalancing/latest/application/edit-load-balancer-attributes.html
_IDLE_TIMEOUT = 75.0
_ARRIVAL_TIMEOUT = 10.0
_CROWDED_TIMEOUT = 1.0
_CROWD_SIZE = 900

# Seconds between checks for slow connections and for a stop signal.
_CHECK_INTERVAL = 0.2

# The event loop counts as hanging after this many seconds without a check. Even a thousand requests take only 0.5 s.
_HANG_TIMEOUT = 5.0

# Seconds for which the server still accepts connections after the stop signal, because it takes a while until every
# node has stopped routing traffic to this replica.
_DRAIN_TIME = 5.0

# After the drain time, the server waits at least _MIN_SHUTDOWN_TIME seconds, because new connections may still send a
# request. It then waits up to _SHUTDOWN_TIMEOUT seconds for the requests in progress.
_MIN_SHUTDOWN_TIME = 1.0
_SHUTDOWN_TIMEOUT = 10.0


class Server:
    """Serves one application."""

    def __init__(
        self,
        app: App,
        listener: socket.socket,
        stopping: threading.Event,
        *,
        is_shared: bool = False,
    ) -> None:
        """Create a server. It starts serving when `run` is called.

        Args:
            app: Answers the requests.
            listener: Accepts the connections.
            stopping: The event that `stop` sets.
            is_shared: Whether other processes accept from the listener, too.
        """
        self.stopping = stopping
        self.connections: set[Connection] = set()
        buffer = bytearray(_READ_BYTES)
        self._new_connection = partial(Connection, app, stopping, buffer, self.connections, self._answer_soon)
        self._can_drain = True
        self._listener = listener
        # Accept one connection at a time from a shared listener, or the first process to wake up would take them all.
        self._max_accepts = 1 if is_shared else _BACKLOG
        self.port: int = listener.getsockname()[1]
        self._loop = asyncio.new_event_loop()
        self._checked_at = time.monotonic()
        self._answerable: deque[Connection] = deque()  # connections whose responses can be built now
        self._is_wakeup_scheduled = False

    def run(self) -> None:
        """Serve until `stop` is called. Then serve for the drain time, and answer all requests in progress."""
        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            runner.run(self._serve())

    def stop(self) -> None:
        """Make `run` return soon. A second call ends the drain time at once.

        From now on, each response asks the client to close its connection. Any thread or signal handler may call this.
        """
        self._can_drain = not self.stopping.is_set()
        self.stopping.set()

    def is_hanging(self) -> bool:
        """Whether the event loop hangs, so that no client is served. Call this from another thread."""
        return time.monotonic() - self._checked_at > _HANG_TIMEOUT

    def _answer_soon(self, connection: Connection) -> None:
        """Schedule the response to a connection's current request. Any thread may call this."""
        self._answerable.append(connection)
        if not self._is_wakeup_scheduled:  # one wakeup is enough for all connections that are added before it
            self._is_wakeup_scheduled = True
            with suppress(RuntimeError):  # the server has stopped, and the client is gone
                self._loop.call_soon_threadsafe(self._send_responses)

    def _send_responses(self) -> None:
        """Build all responses that are ready, and only then send them.

        Sending each response immediately would wake a client process with many connections once per response.
        """
        self._is_wakeup_scheduled = False
        responses = []
        while self._answerable:
            connection = self._answerable.popleft()
            responses.append((connection, connection.build_response()))
        for connection, response in responses:
            connection.send(response)

    async def _serve(self) -> None:
        asyncio_server = await self._loop.create_server(
            self._new_connection, sock=self._listener, backlog=self._max_accepts
        )
        self._listener.listen(_BACKLOG)  # `create_server` has lowered the backlog to `_max_accepts`
        await self._serve_until(self.stopping.is_set)
        await self._serve_until(lambda: not self._can_drain, _DRAIN_TIME)
        # Serve the clients that have already connected. Before closing the server, let asyncio finish setting up the
        # connections that it has accepted, because closing would drop them.
        self._loop.remove_reader(self._listener)
        await asyncio.sleep(0)
        with suppress(BlockingIOError):
            while True:
                accepted, _ = self._listener.accept()
                await self._loop.connect_accepted_socket(self._new_connection, accepted)
        asyncio_server.close()
        await asyncio.sleep(_MIN_SHUTDOWN_TIME)
        await self._serve_until(
            lambda: not any(connection.has_work() for connection in self.connections), _SHUTDOWN_TIMEOUT
        )
        for connection in list(self.connections):
            connection.transport.abort()
        await asyncio.sleep(0)

    async def _serve_until(self, is_done: Callable[[], bool], timeout: float = math.inf) -> None:
        """Serve until `is_done` returns True or the timeout expires. Meanwhile, close connections that are too slow."""
        deadline = time.monotonic() + timeout
        while time.monotonic() < deadline:
            self._checked_at = time.monotonic()
            is_crowded = len(self.connections) > _CROWD_SIZE
            max_idle, max_arrival = (
                (_CROWDED_TIMEOUT, _CROWDED_TIMEOUT) if is_crowded else (_IDLE_TIMEOUT, _ARRIVAL_TIMEOUT)
            )
            for connection in list(self.connections):
                connection.close_if_slow(max_idle, max_arrival)
            await asyncio.sleep(_CHECK_INTERVAL)
            if is_done():
                return


def serve(server: Server) -> None:
    """Serve until SIGTERM or SIGINT. Returns when all requests are answered. Call this from the main thread."""
    for signal_number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(signal_number, lambda *_: server.stop())
    _log.info("serving on port %s", server.port)
    server.run()
    _log.info("stopped")
