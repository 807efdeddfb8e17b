"""A stricter waitress parser, which rejects requests that waitress would parse too slowly or incorrectly."""

import re

from waitress.parser import ParsingError
from waitress.utilities import BadRequest

from counter.http.idempotency_key import is_key_name
from service.http_server import RedactingParser

# waitress matches start lines and headers with regular expressions that backtrack, so parsing time is quadratic in the
# length. One 16 KiB request can block all clients for a minute. These patterns reject such input before waitress sees
# it.
_PATH = r'/[!"$-~]*'  # without #, which clients never send
_START_LINE = re.compile(
    rf"[A-Z]+ (?:{_PATH}|https?://[^/?#@\s]+(?:{_PATH})?|(?<=OPTIONS )\*) HTTP/1\.[01]\r\n".encode()
)
_LONG_SPACE = re.compile(rb"[ \t\r\n]{64}")

_BARE_LF = re.compile(rb"(?<!\r)\n")
_HOST = re.compile(r"(?:[^\s,/?#@:]+|\[[0-9A-Fa-f:.]+\])?(?::[0-9]*)?")

# The value of each Transfer-Encoding header, which may continue on further lines.
_TRANSFER_CODINGS = re.compile(rb"\r\ntransfer-encoding:((?:[^\r]|\r\n[ \t])*)")


class Parser(RedactingParser):
    """An incremental parser for one request.

    Attributes:
        misspelled_key_header: The name of a header that looks like a misspelled Idempotency-Key, or "".
        connection_close: Whether the connection is closed after this request, and nothing more is read from it.
    """

    completed: bool
    misspelled_key_header = ""

    # The app gets these values if a request could not be parsed.
    command = "GET"
    path = query = request_uri = ""
    url_scheme = "http"

    def received(self, data: bytes) -> int:
        """Parse more of the request, and return how many bytes of `data` belong to it."""
        already_checked = len(self.header_plus)
        consumed: int = super().received(data)
        # waitress would wait for a CR LF that never comes.
        if not self.headers_finished and not self.completed and _BARE_LF.search(self.header_plus, already_checked):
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
            raise ParsingError("The request's URL or Content-Length is invalid") from None
        host = self.headers.get("HOST", "" if self.version == "1.0" else "?")
        if not _HOST.fullmatch(host):
            raise ParsingError("There must be one Host, a name or an address, and maybe a port")
        # A proxy may disagree with waitress about where a chunked body ends, and so about where the next request
        # begins.
        lowercase = header_plus.lower()
        codings = _TRANSFER_CODINGS.findall(lowercase)
        if codings and b"\r\ncontent-length:" in lowercase:
            raise ParsingError("The request has both Content-Length and Transfer-Encoding, but may have only one")
        if codings and (self.version == "1.0" or b"".join(codings).count(b"chunked") > 1):
            raise ParsingError("It is not clear where the request ends")
        if "//" in self.path:  # some clients add a second slash when they join a URL and a path
            self.path = re.sub("//+", "/", self.path)
        # waitress only recognizes `close` if it is the header's only value.
        self.connection_close |= bool(codings) or "close" in self.headers.get("CONNECTION", "").lower()
        # waitress drops headers whose names have an underscore, so search the raw request.
        if b"mpot" in lowercase and not self.headers.keys() & {"IDEMPOTENCY_KEY", "X_IDEMPOTENCY_KEY"}:
            names = (line.partition(":")[0] for line in header_plus.decode("latin-1").split("\r\n")[1:])
            self.misspelled_key_header = next(filter(is_key_name, names), "")
