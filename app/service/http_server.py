"""The waitress server for low-traffic ports. The client port shares its limits and its base classes."""

import errno
import logging
import math
import socket
import time
from collections import Counter
from typing import Any

from waitress.channel import HTTPChannel
from waitress.server import TcpWSGIServer

from service.http_parser import BaseParser
from service.sockets import ACCEPT_PAUSE, listen

_log = logging.getLogger(__name__)

MAX_CONNECTIONS = 50

# Requests of these sizes are refused, in bytes. waitress keeps smaller bodies in memory, and not in a temporary file.
_LIMITS = {"max_request_header_size": 16 * 1024, "max_request_body_size": 64 * 1024}


class ListeningServer(TcpWSGIServer):  # type: ignore[misc]
    """A waitress server on a socket that is already listening."""

    def __init__(self, app: object, listener: socket.socket, **options: Any) -> None:  # noqa: ANN401
        """`options` are passed to waitress, and may raise the limits for a request's size."""
        sockinfo = (listener.family, listener.type, listener.proto, listener.getsockname())
        super().__init__(app, _sock=listener, bind_socket=False, sockinfo=sockinfo, **_LIMITS | options)
        self._paused_until = -math.inf

    def accept(self) -> object:
        """Pause at the limit of open files. The connection stays in the backlog, so waitress's loop would spin."""
        try:
            return super().accept()
        except OSError as error:
            if error.errno not in (errno.EMFILE, errno.ENFILE):
                raise
            _log.warning("can't accept connections on port %s: %s", self.effective_port, error.strerror)
            self._paused_until = time.monotonic() + ACCEPT_PAUSE
            return None

    def is_out_of_files(self) -> bool:
        return time.monotonic() < self._paused_until


class _SingleRequestParser(BaseParser):
    # Otherwise, a client could send hundreds of requests at once, and read no response. waitress would write the
    # responses to a temporary file, and finally let a thread wait for that client.
    connection_close = True


class _Channel(HTTPChannel):  # type: ignore[misc]
    parser_class = _SingleRequestParser

    def handle_expt(self) -> None:
        """Disconnect a client that sends urgent data. waitress never reads them, so its loop would spin."""
        self.handle_close()


class HttpServer(ListeningServer):
    """A server that always accepts another connection, and closes an old one if it has too many.

    By default, waitress stops accepting at its connection limit, so idle connections could block Kubernetes probes.
    """

    channel_class = _Channel

    def __init__(self, app: object, port: int, address: str = "", **options: Any) -> None:  # noqa: ANN401
        """Listen on the port, and serve once `run` is called. `options` are passed to waitress. Raises OSError."""
        limit = 2 * MAX_CONNECTIONS  # never reached, because `handle_accept` closes old connections
        super().__init__(app, listen(port, address), connection_limit=limit, asyncore_use_poll=True, **options)

    def readable(self) -> bool:
        return super().readable() and not self.is_out_of_files()

    def handle_accept(self) -> None:
        """Accept a connection. Above the limit, close the longest-idle connection of the host that has the most."""
        super().handle_accept()
        channels = list(self.active_channels.values())
        if len(channels) > MAX_CONNECTIONS:
            counts = Counter(channel.addr[0] for channel in channels)
            max(channels, key=lambda channel: (counts[channel.addr[0]], -channel.last_activity)).handle_close()
