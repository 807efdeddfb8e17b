"""The middleware that gives each request an ID, counts it in the metrics, and logs it at level debug."""

import logging
import re
import secrets
import time
from collections.abc import Iterator

import falcon

from counter.http.environ import ARRIVED, CLIENT_NAME, LOG_FIELDS, PARSE_ERROR
from counter.metrics import Metrics
from service.logs import current_request_id

_log = logging.getLogger(__name__)

_is_valid_id = re.compile("[A-Za-z0-9_.:-]{1,64}").fullmatch


class TelemetryMiddleware:
    """Falcon middleware, for use by one thread. It adds the request ID to the response and to the request's logs."""

    def __init__(self, metrics: Metrics) -> None:
        self._metrics = metrics
        self._ids = _random_ids()

    def process_request(self, request: falcon.Request, response: falcon.Response) -> None:
        request_id = request.env.get("HTTP_X_REQUEST_ID", "")
        if not _is_valid_id(request_id):
            request_id = next(self._ids)
        current_request_id.set(request_id)
        response.set_header("X-Request-Id", request_id)
        if error := request.env.get(PARSE_ERROR):
            raise falcon.HTTPError(f"{error.code} {error.reason}", description=f"{error.reason}: {error.body}")

    def process_response(
        self, request: falcon.Request, response: falcon.Response, _resource: object, _succeeded: bool
    ) -> None:
        response.set_header("Cache-Control", "no-store")
        status = str(response.status)
        seconds = time.monotonic() - request.env[ARRIVED]
        self._metrics.request_answered(request.uri_template, status, seconds)
        if _log.isEnabledFor(logging.DEBUG):
            extra = {"fields": {"client": request.env.get(CLIENT_NAME) or None, **request.env.get(LOG_FIELDS, {})}}
            _log.debug("%s %s %s %.6f s", request.method, request.path, status[:3], seconds, extra=extra)
        current_request_id.set(None)


def _random_ids() -> Iterator[str]:
    """Yield random request IDs. Sequential IDs would reveal the traffic volume to every client."""
    while True:
        # Generate many IDs at once, because each system call releases the GIL to another thread.
        yield from secrets.token_bytes(4096).hex(" ", 16).split()
