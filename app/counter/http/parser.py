"""The client port's parser, which catches mistakes that waitress would overlook, and that could miscount."""

import re

from waitress.parser import ParsingError
from waitress.utilities import BadRequest

from counter.http.idempotency_key import is_key_name
from service.http_parser import INVALID_START_LINE, BaseParser

_BARE_LF = re.compile(rb"(?<!\r)\n")

# A name or an address, and maybe a port. Either may be empty.
_HOST = re.compile(r"(?:[^\s,/?#@:]+|\[[0-9A-Fa-f:.]+\])?(?::[0-9]*)?")


class Parser(BaseParser):
    """An incremental parser for one request.

    Attributes:
        misspelled_key_header: The name of a header that looks like a misspelled Idempotency-Key, or "".
        connection_close: Whether the connection is closed after this request, and nothing more is read from it.
    """

    completed: bool
    path: str
    misspelled_key_header = ""

    # The app gets these values if a request could not be parsed.
    query = request_uri = ""
    url_scheme = "http"

    def received(self, data: bytes) -> int:
        """Parse more of the request, and return how many bytes of `data` belong to it."""
        already_checked = self.header_bytes_received
        consumed = super().received(data)
        # waitress would wait for a CR LF that never comes.
        if not self.headers_finished and not self.completed and _BARE_LF.search(self.header_plus, already_checked):
            self.error, self.completed = BadRequest("Lines must end with CR LF, as with `nc -C`"), True
        return consumed

    def parse_header(self, header_plus: bytes) -> None:
        """Parse the start line and the headers. waitress calls this. Raises ParsingError."""
        super().parse_header(header_plus)
        # Either way, a part of the counter's name or of the parameters may be missing.
        if not self.version or self.fragment:
            raise ParsingError(INVALID_START_LINE)
        if "//" in self.path:  # some clients add a second slash when they join a URL and a path
            self.path = re.sub("//+", "/", self.path)
        # waitress drops headers whose names have an underscore, so search the raw request.
        if b"mpot" in header_plus.lower() and not self.headers.keys() & {"IDEMPOTENCY_KEY", "X_IDEMPOTENCY_KEY"}:
            names = (line.partition(":")[0] for line in header_plus.decode("latin-1").split("\r\n")[1:])
            self.misspelled_key_header = next(filter(is_key_name, names), "")

    def tolerates_host(self, host: str, /) -> bool:
        """Return whether an invalid Host is still a single name or address, unlike `a/b` or `a, b`."""
        return _HOST.fullmatch(host) is not None
