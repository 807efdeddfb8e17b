"""A fast path for parsing requests that are similar to the previous one on the same connection.

A counter's clients send nearly identical requests again and again. waitress takes longer to parse a request than the
app takes to handle it, so waitress parses only the first request of such a series.
"""

import re
from typing import Any

# The method, and a target that needs no decoding: a path, and perhaps a query.
_METHOD_AND_TARGET = re.compile(rb'([A-Z]+) ((?:/[\w.~-]{1,100}){1,2})(?:\?([!"$-~]{0,100}))?')
_KEY = re.compile(rb"(?<=\r\nidempotency-key: )[!-~]{0,300}(?=\r\n)", re.IGNORECASE)


class PreviousRequest:
    """A parsed request without a body, used as a template. Only the method, target and idempotency key may differ."""

    def __init__(self, raw: bytes, environ: dict[str, Any]) -> None:
        """`raw` is the request as it was sent, and `environ` its WSGI environment."""
        self._environ = environ.copy()  # the server modifies the original
        self._before_key, self._after_key = raw[raw.index(b" HTTP/") :], b""
        key = _KEY.search(self._before_key)
        if key and key[0].decode() == environ["HTTP_IDEMPOTENCY_KEY"]:  # there is only one such header
            self._before_key, self._after_key = self._before_key[: key.start()], self._before_key[key.end() :]

    def match(self, data: bytes) -> tuple[dict[str, Any], bytes] | None:
        """Return the WSGI environment of the request that `data` begins with, and the bytes after that request.

        Returns None if the request is not similar to this one, or has not fully arrived.
        """
        start = _METHOD_AND_TARGET.match(data)
        if start is None or not data.startswith(self._before_key, start.end()):
            return None
        method, path, query = start.groups(b"")
        changed = {"REQUEST_METHOD": method.decode(), "PATH_INFO": path.decode(), "QUERY_STRING": query.decode()}
        end = start.end() + len(self._before_key)
        if self._after_key:
            key = _KEY.match(data, end)
            if key is None or not data.startswith(self._after_key, key.end()):
                return None
            changed["HTTP_IDEMPOTENCY_KEY"] = key[0].decode()
            end = key.end() + len(self._after_key)
        return self._environ | changed, data[end:]
