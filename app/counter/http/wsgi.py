"""The WSGI interface (PEP 3333) between the server and the app.

waitress has its own WSGI layer, but that layer supports everything that a WSGI app may do, which reduces throughput by
a seventh (measured with 200 connections). This app needs only the variables in `environ_of`, and always returns its
whole response at once, with a Content-Length.
"""

import sys
import time
from collections.abc import Callable
from concurrent.futures import Future
from functools import lru_cache
from typing import Any, NamedTuple
from wsgiref.types import WSGIApplication

from waitress.utilities import build_http_date

from counter.http.parser import Parser
from counter.protocol.inbox import PendingIncrement

# Additional keys in the WSGI environment: the request's arrival time (time.monotonic), its parse error if any, and the
# Work that its response waits for, if any.
ARRIVED = "counter.arrived"
PARSE_ERROR = "counter.parse_error"
PENDING = "counter.pending"

# The key for fields that a handler adds to the request's debug log line.
LOG_FIELDS = "counter.log_fields"

# See `Parser.misspelled_key_header`.
MISSPELLED_KEY_HEADER = "counter.misspelled_key_header"


Environ = dict[str, Any]
Work = Future[Any] | PendingIncrement  # both have `result` and `add_done_callback`


class App(NamedTuple):
    """An application that handles a request in two non-blocking steps.

    Attributes:
        begin_work: Starts the work that the response must wait for and returns it, or returns None if there is no such
            work.
        answer: Builds the response when the work is done.
    """

    begin_work: Callable[[Environ], Work | None]
    answer: WSGIApplication


def environ_of(request: Parser) -> Environ:
    """Return the WSGI environment of a request that is complete, or that failed to parse."""
    return {f"HTTP_{name}": value for name, value in request.headers.items()} | {
        "REQUEST_METHOD": request.command,
        "PATH_INFO": request.path,
        "QUERY_STRING": request.query,
        "CONTENT_TYPE": request.headers.get("CONTENT_TYPE", ""),
        "wsgi.errors": sys.stderr,
        "wsgi.input": request.get_body_stream(),
        PARSE_ERROR: request.error,
        MISSPELLED_KEY_HEADER: request.misspelled_key_header,
    }


def call_app(application: WSGIApplication, environ: Environ, *, is_last: bool) -> bytes:
    """Call the app, and return its response as bytes. If `is_last`, the response has `Connection: close`."""
    response_start: list[Any] = []

    def start_response(*status_and_headers: Any) -> Any:  # noqa: ANN401 - the app does not use the result
        response_start.extend(status_and_headers)

    content = b"".join(application(environ, start_response))
    status, headers, *_ = response_start
    lines = [
        f"HTTP/1.1 {status}",
        *(f"{_usual_spelling(name)}: {value}" for name, value in headers),
        f"Connection: {'close' if is_last else 'keep-alive'}",
        f"Date: {_http_date(int(time.time()))}\r\n\r\n",
    ]
    return "\r\n".join(lines).encode("latin-1") + content


@lru_cache
def _usual_spelling(name: str) -> str:
    """Return a header name in its usual capitalization. The app uses few headers, so the results are cached."""
    return "-".join(part.capitalize() for part in name.split("-"))


@lru_cache(maxsize=1)
def _http_date(second: int) -> str:
    date: str = build_http_date(second)
    return date
