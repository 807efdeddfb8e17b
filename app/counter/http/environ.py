"""The keys that the server adds to waitress's WSGI environment, and the two-step app that reads them."""

from collections.abc import Callable
from concurrent.futures import Future
from typing import Any, NamedTuple
from wsgiref.types import WSGIApplication

from counter.protocol.inbox import PendingIncrement

# The request's arrival time (time.monotonic), its parse error if any, and the Work that its response waits for, if any.
ARRIVED = "counter.arrived"
PARSE_ERROR = "counter.parse_error"
PENDING = "counter.pending"

# The key for the name of the request's client, once it is identified. The name is "" if the config has no `clients`.
CLIENT_NAME = "counter.client_name"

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
