"""The server for clients. It runs waitress's server, closes slow connections, and stops without dropping a request."""

import logging
import math
import signal
import socket
import threading
import time
from collections.abc import Callable

from counter.http.threadless_waitress import Channel, ThreadlessServer
from counter.http.two_step_app import TwoStepApp

_log = logging.getLogger(__name__)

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
        self, app: TwoStepApp, listener: socket.socket, stopping: threading.Event, *, is_shared: bool = False
    ) -> None:
        """Create a server. It starts serving when `run` is called.

        Args:
            app: Answers the requests.
            listener: Accepts the connections.
            stopping: The event that `stop` sets.
            is_shared: Whether other processes accept from the listener, too.
        """
        self.port: int = listener.getsockname()[1]
        self._waitress = ThreadlessServer(app, listener, stopping, is_shared=is_shared)
        self._stopping = stopping
        self._can_drain = True
        self._checked_at = time.monotonic()

    @property
    def connections(self) -> list[Channel]:
        return list(self._waitress.active_channels.values())

    def run(self) -> None:
        """Serve until `stop` is called. Then serve for the drain time, and answer all requests in progress."""
        self._serve_until(self._stopping.is_set)
        self._serve_until(lambda: not self._can_drain, _DRAIN_TIME)
        self._waitress.stop_accepting()
        self._serve_until(lambda: False, _MIN_SHUTDOWN_TIME)
        self._serve_until(lambda: not any(map(_is_busy, self.connections)), _SHUTDOWN_TIMEOUT)
        for connection in self.connections:
            self._waitress.disconnect(connection)

    def stop(self) -> None:
        """Make `run` return soon. A second call ends the drain time at once.

        From now on, each response asks the client to close its connection. Any thread or signal handler may call this.
        """
        self._can_drain = not self._stopping.is_set()
        self._stopping.set()

    def is_hanging(self) -> bool:
        """Whether the event loop hangs, so that no client is served. Call this from another thread."""
        return time.monotonic() - self._checked_at > _HANG_TIMEOUT

    def _serve_until(self, is_done: Callable[[], bool], timeout: float = math.inf) -> None:
        """Serve until `is_done` returns True or the timeout expires. Meanwhile, close connections that are too slow."""
        deadline = time.monotonic() + timeout
        while time.monotonic() < deadline and not is_done():
            self._waitress.serve_once(_CHECK_INTERVAL)
            if time.monotonic() - self._checked_at >= _CHECK_INTERVAL:
                self._checked_at = time.monotonic()
                self._close_slow_connections()

    def _close_slow_connections(self) -> None:
        connections = self.connections
        for connection in connections:
            timeout = _CROWDED_TIMEOUT if len(connections) > _CROWD_SIZE else _timeout_of(connection)
            if connection.task is None and self._checked_at - connection.active_at > timeout:
                self._waitress.disconnect(connection)


def _timeout_of(connection: Channel) -> float:
    is_arriving = connection.request is not None and not connection.requests
    return _ARRIVAL_TIMEOUT if is_arriving or connection.has_ended else _IDLE_TIMEOUT


def _is_busy(connection: Channel) -> bool:
    """Return whether a request is arriving or in progress, or a response is being sent."""
    return bool(connection.request or connection.requests or connection.total_outbufs_len)


def serve(server: Server) -> None:
    """Serve until SIGTERM or SIGINT. Returns when all requests are answered. Call this from the main thread."""
    for signal_number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(signal_number, lambda *_: server.stop())
    _log.info("serving on port %s", server.port)
    server.run()
    _log.info("stopped")
