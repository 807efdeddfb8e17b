"""The server for clients. It runs waitress's server, closes slow connections, and stops without dropping a request."""

import logging
import math
import signal
import socket
import threading
import time
from collections.abc import Callable

from counter.http.channel import Channel
from counter.http.threadless_waitress import ThreadlessServer
from counter.http.two_step_app import TwoStepApp

_log = logging.getLogger(__name__)

# With more open connections, the server is crowded, and closes slow and idle ones sooner.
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
        self._serve_until(lambda: not any(map(Channel.is_busy, self.connections)), _SHUTDOWN_TIMEOUT)
        for connection in self.connections:
            connection.handle_close()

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
                self._waitress.watch(self._waitress)  # the listener pauses if the process runs out of files

    def _close_slow_connections(self) -> None:
        connections = self.connections
        is_crowded = len(connections) > _CROWD_SIZE or self._waitress.is_out_of_files()
        for connection in connections:
            if connection.has_timed_out(self._checked_at, is_crowded=is_crowded):
                connection.handle_close()


def serve(server: Server) -> None:
    """Serve until SIGTERM or SIGINT. Returns when all requests are answered. Call this from the main thread."""
    for signal_number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(signal_number, lambda *_: server.stop())
    _log.info("serving on port %s", server.port)
    server.run()
    _log.info("stopped")
