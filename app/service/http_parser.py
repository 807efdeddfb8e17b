"""The request parser of all HTTP ports."""

import re

from waitress.parser import HTTPRequestParser, ParsingError
from waitress.utilities import Error

INVALID_START_LINE = "Start line is invalid"  # in waitress's words

# Advice for the errors of common mistakes, by the error's first words.
_ADVICE = {
    ("Bare CR or LF",): "A value, such as a token, may end with a newline: remove that",
    (INVALID_START_LINE, "Malformed HTTP method", "Bad URI"): (
        "Send a method in capitals, a path in ASCII without #, and HTTP/1.1, with a space between them"
    ),
}

_HOST_LINE = re.compile(rb"\r\nHost:[^\r]*", re.IGNORECASE)
_CONTENT_TYPE_NAME = re.compile(rb"\r\nContent-Type:", re.IGNORECASE)


class BaseParser(HTTPRequestParser):  # type: ignore[misc]
    """A waitress parser that tolerates harmless mistakes of real clients.

    Its errors quote no headers, because headers may contain tokens and clients log errors.
    """

    error: Error | None

    def received(self, data: bytes) -> int:
        """Parse more of the request, including a chunked body's trailer. Returns how many bytes belong to it."""
        consumed: int = super().received(data)
        if self.error:
            reason = self.error.body.partition(' "')[0]
            advice = [text for beginnings, text in _ADVICE.items() if reason.startswith(beginnings)]
            self.error.body = ". ".join([reason, *advice])
        return consumed

    def parse_header(self, header_plus: bytes) -> None:
        """Parse the start line and the headers. waitress calls this. Raises ParsingError.

        After a harmless error, waitress parses the corrected request again, so all its other checks still apply.
        """
        try:
            super().parse_header(header_plus)
        except ParsingError as error:
            reason = str(error).lower()
            if reason == "duplicate header: content-type":
                # Some clients add their default to the caller's. Under another name, waitress joins the values.
                self.parse_header(_CONTENT_TYPE_NAME.sub(b"\r\nRepeated-Content-Type:", header_plus))
                self.headers["CONTENT_TYPE"] = self.headers.pop("REPEATED_CONTENT_TYPE")
            elif reason == "invalid host header" and self.tolerates_host(self.headers["HOST"]):
                self.parse_header(_HOST_LINE.sub(b"\r\nHost: localhost", header_plus))
            else:
                raise

    def tolerates_host(self, _host: str, /) -> bool:
        """Return whether to accept an invalid Host, such as the `:80` of an nginx without a name. No app reads it."""
        return True
