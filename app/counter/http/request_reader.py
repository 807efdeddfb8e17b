"""Splits the byte stream of one connection into requests."""

from collections.abc import Callable

from counter.http.parser import LIMITS, Parser
from counter.http.previous_request import PreviousRequest
from counter.http.wsgi import Environ, environ_of


class RequestReader:
    """Parses requests, one after the other.

    Attributes:
        unread: The bytes that have arrived, and are not parsed yet.
        has_ended: Whether the most recent request must be the last one on this connection.
    """

    def __init__(self, send: Callable[[bytes], None]) -> None:
        """`send` writes to the client. The reader uses it for `100 Continue`."""
        self.unread = b""
        self.has_ended = False
        self._send = send
        self._parser: Parser | None = None
        self._previous: PreviousRequest | None = None  # the last request that was parsed

    @property
    def is_arriving(self) -> bool:
        """Whether a request has been read only partially."""
        return self._parser is not None

    def read(self) -> Environ | None:
        """Return the next request, or None if it has not fully arrived."""
        while self.unread:
            if environ := self._match_previous() or self._parse():
                return environ
        return None

    def _match_previous(self) -> Environ | None:
        if self._parser is not None or self._previous is None:
            return None
        environ, self.unread = self._previous.match(self.unread) or (None, self.unread)
        return environ

    def _parse(self) -> Environ | None:
        parser = self._parser = self._parser or Parser(LIMITS)
        self.unread = self.unread[parser.received(self.unread) :]
        if not parser.completed:
            if parser.expect_continue and parser.headers_finished:
                parser.expect_continue = False
                self._send(b"HTTP/1.1 100 Continue\r\n\r\n")
            return None
        self._parser = None
        if parser.empty:
            return None
        # After a parse error, the connection can't be reused, because the server does not read the request's body.
        self.has_ended = parser.connection_close or parser.error is not None
        environ = environ_of(parser)
        self._previous = PreviousRequest(parser.raw, environ) if parser.raw else None
        return environ
