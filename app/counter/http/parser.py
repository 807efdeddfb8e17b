"""waitress' parser, but it rejects requests that would keep waitress busy for long, or that waitress would misread."""

import re

from waitress.adjustments import Adjustments
from waitress.parser import ParsingError
from waitress.utilities import BadRequest

from counter.http.idempotency_key import is_key_name
from service.http_server import RedactingParser

LIMITS = Adjustments(max_request_header_size=16 * 1024, max_request_body_size=64 * 1024)

# waitress matches start lines and headers with patterns that backtrack, so their time grows with the square of the
# length. One request of 16 KiB can take a minute, in which nobody else is served. So waitress only gets what its
# patterns match without backtracking.
_PATH = r'/[!"$-~]*'  # without #, which clients never send
_START_LINE = re.compile(
    rf"[A-Z]+ (?:{_PATH}|https?://[^/?#@\s]+(?:{_PATH})?|(?<=OPTIONS )\*) HTTP/1\.[01]\r\n".encode()
)
_LONG_SPACE = re.compile(rb"[ \t\r\n]{64}")

# Bytes. Connections don't remember longer requests, because idle connections must not use much memory.
_MAX_RAW_BYTES = 1024

_HOST = re.compile(r"(?:[^\s,/?#@:]+|\[[0-9A-Fa-f:.]+\])?(?::[0-9]*)?")


class Parser(RedactingParser):
    """One request as it arrives.

    Attributes:
        raw: The whole request as the client sent it, or empty if it has a body or is long.
        misspelled_key_header: The name of a header that is meant as Idempotency-Key, but is not, or "".
        connection_close: Whether the connection is closed after this request, and nothing more is read from it.
    """

    completed: bool
    raw = b""
    misspelled_key_header = ""

    # The app gets these values if a request could not be parsed.
    command = "GET"
    path = query = ""

    def received(self, data: bytes) -> int:
        """Read a part of the request, and return how many of these bytes belong to it."""
        consumed: int = super().received(data)
        if not self.headers_finished and not self.completed:
            # waitress would wait for a CR LF that never comes.
            lines = self.header_plus.lstrip()
            if lines.count(b"\n") > lines.count(b"\r\n"):
                self.error, self.completed = BadRequest("Lines must end with CR LF, as with `nc -C`"), True
        return consumed

    def parse_header(self, header_plus: bytes) -> None:
        """Parse the start line and the headers. waitress calls this. Raises ParsingError."""
        if not _START_LINE.match(header_plus):
            raise ParsingError(
                "The first line must be a method in capitals, a path in ASCII and HTTP/1.1, with a space between them"
            )
        if _LONG_SPACE.search(header_plus):
            raise ParsingError("There is too much space between two words")
        try:
            super().parse_header(header_plus)
        except ValueError:  # waitress does not catch it
            raise ParsingError("The request's address or Content-Length is invalid") from None
        host = self.headers.get("HOST", "" if self.version == "1.0" else "?")
        if not _HOST.fullmatch(host):
            raise ParsingError("There must be one Host, a name or an address, and maybe a port")
        # A proxy may disagree with waitress about where a chunked body ends, and so about where the next request
        # begins.
        has_chunks = b"\r\ntransfer-encoding:" in header_plus.lower()
        if has_chunks and (b"\r\ncontent-length:" in header_plus.lower() or self.version == "1.0"):
            raise ParsingError("It is not clear where the request ends")
        self.path = re.sub("//+", "/", self.path)  # some clients send two slashes where they join an address and a path
        # waitress only recognizes `close` if it is the header's only value.
        self.connection_close |= has_chunks or "close" in self.headers.get("CONNECTION", "").lower()
        # waitress drops headers with an underscore, so this looks at the request as it was sent.
        if b"mpot" in header_plus.lower() and not self.headers.keys() & {"IDEMPOTENCY_KEY", "X_IDEMPOTENCY_KEY"}:
            names = (line.partition(":")[0] for line in header_plus.decode("latin-1").split("\r\n")[1:])
            self.misspelled_key_header = next(filter(is_key_name, names), "")
        if self.body_rcv is None and len(header_plus) <= _MAX_RAW_BYTES:
            self.raw = header_plus
