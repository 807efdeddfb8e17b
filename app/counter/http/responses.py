"""Builds response bodies, including those of errors.

Falcon gets the bodies as bytes, precomputed where possible, because serializing with `Response.media` takes twice as
long.
"""

import json
import logging
import re
from collections.abc import Mapping
from functools import lru_cache
from http import HTTPStatus
from typing import Any

import falcon

from etcd.errors import EtcdRefusedError, EtcdUnavailableError

_log = logging.getLogger(__name__)

MEDIA_PROBLEM = "application/problem+json"

# The status codes of temporary errors, and their Retry-After header in seconds.
_TEMPORARY_ERRORS = (429, 503)
_RETRY_AFTER = "1"


class UnknownOutcomeError(falcon.HTTPError):
    """An error after which the increment may have been counted. Any other error except 500 means that it was not."""


def result(work: Any) -> Any:  # noqa: ANN401  # each path has its own type
    """Return the result of a request's work. Raises a 503 error if etcd is unavailable or refused the call."""
    try:
        return work.result()
    except EtcdUnavailableError:
        raise falcon.HTTPServiceUnavailable(
            description="etcd, which keeps the count, does not answer. Please try again."
        ) from None
    except EtcdRefusedError as error:
        _log.error("can't read the count: %s", error)
        raise falcon.HTTPServiceUnavailable(
            description="etcd, which keeps the count, has no answer that can be used. The server's log has the reason."
        ) from None


def json_body(content: str, **fields: str | int) -> bytes:
    return json.dumps({"content": content, "message": "Status OK", **fields}).encode()


def respond_with_value(
    request: falcon.Request, response: falcon.Response, value: int, body: bytes, count_epoch: int
) -> None:
    """Respond with a counter's value: `body` by default, or the bare number if the client prefers plain text."""
    response.set_header("X-Count-Epoch", str(count_epoch))
    if _prefers_text(request.accept):
        response.content_type = "text/plain"
        body = b"%d\n" % value
    response.data = body


def serialize_error(request: falcon.Request, response: falcon.Response, error: falcon.HTTPError) -> None:
    """Serialize an error as JSON, or as problem details (RFC 9457) if the client accepts that media type."""
    if error.status_code in _TEMPORARY_ERRORS:
        response.set_header("Retry-After", _RETRY_AFTER)
    is_unknown = isinstance(error, UnknownOutcomeError) or error.status_code == HTTPStatus.INTERNAL_SERVER_ERROR
    extra_fields = {"outcome": "unknown" if is_unknown else "not_counted", **getattr(error, "extra_fields", {})}
    detail = error.description or error.title
    if _qualities(request.accept).get(MEDIA_PROBLEM):
        code, _, title = str(error.status).partition(" ")
        response.content_type = MEDIA_PROBLEM
        response.data = json.dumps({"title": title, "status": int(code), "detail": detail, **extra_fields}).encode()
    else:
        response.content_type = falcon.MEDIA_JSON
        response.data = json.dumps({"message": detail, **extra_fields}).encode()


@lru_cache(maxsize=64)  # clients send the same header again and again
def _prefers_text(accept: str) -> bool:
    """Return whether an Accept header prefers text/plain to JSON.

    The header must list text/plain explicitly. On equal quality, text/plain wins against a wildcard, but loses against
    an explicit application/json.
    """
    qualities = _qualities(accept)
    text, any_type = qualities.get("text/plain", 0), qualities.get("application/*", qualities.get("*/*", 0))
    return text > qualities[falcon.MEDIA_JSON] if falcon.MEDIA_JSON in qualities else text > 0 and text >= any_type


def _qualities(accept: str) -> Mapping[str, float]:
    """Return the quality of each media type in an Accept header. 0 means "not acceptable" (RFC 9110 12.4.2)."""
    qualities = {}
    for media_range in accept.lower().replace(" ", "").split(","):
        quality = re.search(r";q=([01](?:\.[0-9]{0,3})?)", media_range)
        qualities[media_range.partition(";")[0].strip()] = float(quality[1]) if quality else 1.0
    return qualities
