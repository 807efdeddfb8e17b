"""waitress' server for the ports that get few requests, and the parser of all ports."""

from collections import Counter
from typing import Any

from waitress.channel import HTTPChannel
from waitress.parser import HTTPRequestParser, ParsingError
from waitress.server import TcpWSGIServer

from service.sockets import listen

MAX_CONNECTIONS = 50


class RedactingParser(HTTPRequestParser):  # type: ignore[misc]
    """waitress' parser, but its errors quote no header. A header may have a token, and clients log errors."""

    def parse_header(self, header_plus: bytes) -> None:
        """Parse the start line and the headers. waitress calls this. Raises ParsingError."""
        try:
            super().parse_header(header_plus)
        except ParsingError as error:
            reason = str(error).partition(' "')[0]
            advice = ". A value, such as a token, may end with a newline: remove that" if "LF" in reason else ""
            raise ParsingError(reason + advice) from None


class _Channel(HTTPChannel):  # type: ignore[misc]
    parser_class = RedactingParser


class HttpServer(TcpWSGIServer):  # type: ignore[misc]
    """A server that always accepts another connection, and closes an old one if it has too many.

    waitress itself would stop accepting, so idle connections would keep Kubernetes' probes from their answers.
    """

    channel_class = _Channel

    def __init__(self, app: object, port: int, address: str = "", **options: Any) -> None:  # noqa: ANN401
        """Listen as `listen` does, and serve when `run` is called. `options` are waitress'. Raises OSError."""
        listener = listen(port, address)
        super().__init__(
            app,
            _sock=listener,
            bind_socket=False,
            sockinfo=(listener.family, listener.type, listener.proto, listener.getsockname()),
            connection_limit=2 * MAX_CONNECTIONS,  # never reached
            asyncore_use_poll=True,
            **options,
        )

    def handle_accept(self) -> None:
        """Accept a connection. If that is one too many, the host that has the most loses its least active one."""
        super().handle_accept()
        channels = list(self.active_channels.values())
        if len(channels) > MAX_CONNECTIONS:
            counts = Counter(channel.addr[0] for channel in channels)
            max(channels, key=lambda channel: (counts[channel.addr[0]], -channel.last_activity)).handle_close()
