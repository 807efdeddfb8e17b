"""The bodies of answers and errors.

Falcon gets them as bytes, which are encoded in advance where possible. Its own encoding, `media`, takes twice as long.
"""

import json
import logging
import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Any

import falcon

from etcd.errors import EtcdRefusedError, EtcdUnavailableError

_log = logging.getLogger(__name__)

MEDIA_PROBLEM = "application/problem+json"

# Statuses of temporary errors, and the seconds after which a client may try again.
_TEMPORARY_ERRORS = (429, 503)
_RETRY_AFTER = "1"


class UnknownOutcomeError(falcon.HTTPError):
    """An error after which an increment may have been counted. After all others except 500, it was not."""


def result(work: Any) -> Any:  # noqa: ANN401  # each path has its own type
    """Return the result of the work for a request. Raises falcon.HTTPError if etcd has none."""
    try:
        return work.result()
    except EtcdUnavailableError:
        raise falcon.HTTPServiceUnavailable(
            description="etcd, which keeps the count, does not answer. Please try again."
        ) from None
    except EtcdRefusedError as error:
        _log.error("the count can't be read: %s", error)
        raise falcon.HTTPServiceUnavailable(
            description="etcd, which keeps the count, has no answer that can be used. The server's log has the reason."
        ) from None


def json_body(content: str, **fields: str | int) -> bytes:
    return json.dumps({"content": content, "message": "Status OK", **fields}).encode()


def respond_with_value(
    request: falcon.Request, response: falcon.Response, value: int, body: bytes, count_epoch: int
) -> None:
    """Answer with a counter's value: with `body`, or only the number if the client prefers text to JSON."""
    response.set_header("X-Count-Epoch", str(count_epoch))
    if _prefers_text(request.accept):
        response.content_type = "text/plain"
        body = b"%d\n" % value
    response.data = body


def serialize_error(request: falcon.Request, response: falcon.Response, error: falcon.HTTPError) -> None:
    """Answer with an error in JSON, as a problem of RFC 9457 if the client accepts that type."""
    if error.status_code in _TEMPORARY_ERRORS:
        response.set_header("Retry-After", _RETRY_AFTER)
    is_unknown = isinstance(error, UnknownOutcomeError | falcon.HTTPInternalServerError)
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
    """Return whether a client asks for text by name, and for JSON either not by name, or with a lower quality."""
    qualities = _qualities(accept)
    text, any_type = qualities.get("text/plain", 0), qualities.get("application/*", qualities.get("*/*", 0))
    return text > qualities[falcon.MEDIA_JSON] if falcon.MEDIA_JSON in qualities else text > 0 and text >= any_type


def _qualities(accept: str) -> Mapping[str, float]:
    """Return the quality of each type in the header Accept. 0 means that the client refuses it (RFC 9110 12.4.2)."""
    qualities = {}
    for media_range in accept.lower().replace(" ", "").split(","):
        quality = re.search(r";q=([01](?:\.[0-9]{0,3})?)", media_range)
        qualities[media_range.partition(";")[0].strip()] = float(quality[1]) if quality else 1.0
    return qualities
