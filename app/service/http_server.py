"""The waitress server for low-traffic ports. The client port shares its parser and its base class."""

import errno
import logging
import math
import socket
import time
from collections import Counter
from typing import Any

from waitress.channel import HTTPChannel
from waitress.parser import HTTPRequestParser, ParsingError
from waitress.server import TcpWSGIServer

from service.sockets import ACCEPT_PAUSE, listen

_log = logging.getLogger(__name__)

MAX_CONNECTIONS = 50


class RedactingParser(HTTPRequestParser):  # type: ignore[misc]
    """A waitress parser whose errors quote no headers, because headers may contain tokens and clients log errors."""

    def parse_header(self, header_plus: bytes) -> None:
        """Parse the start line and the headers. waitress calls this. Raises ParsingError."""
        try:
            super().parse_header(header_plus)
        except ParsingError as error:
            reason = str(error).partition(' "')[0]
            advice = ". A value, such as a token, may end with a newline: remove that" if "LF" in reason else ""
            raise ParsingError(reason + advice) from None


class ListeningServer(TcpWSGIServer):  # type: ignore[misc]
    """A waitress server on a socket that is already listening."""

    def __init__(self, app: object, listener: socket.socket, **options: Any) -> None:  # noqa: ANN401
        """`options` are passed to waitress."""
        sockinfo = (listener.family, listener.type, listener.proto, listener.getsockname())
        super().__init__(app, _sock=listener, bind_socket=False, sockinfo=sockinfo, **options)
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


class _Channel(HTTPChannel):  # type: ignore[misc]
    parser_class = RedactingParser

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
