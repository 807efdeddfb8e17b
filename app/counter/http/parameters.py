"""Parses a request's parameters from its path, query string and headers. Invalid ones raise falcon.HTTPError."""

import re
from collections.abc import Mapping
from typing import Any
from urllib.parse import parse_qsl

import falcon

from counter.http.environ import MISSPELLED_KEY_HEADER
from counter.http.idempotency_key import normalized_key
from etcd.keys import MAX_ABOVE, NAME_PATTERN, NAME_RULE
from service.falcon_app import MAX_QUOTED

_MAX_BY = 1_000_000

# JavaScript's Number.MAX_SAFE_INTEGER. Larger integers lose precision there.
_MAX_LIMIT = 2**53 - 1

# Browsers and Turbo state a request's purpose in _PURPOSE_HEADERS. Next.js and htmx send _PREFETCH_HEADERS only when
# they prefetch.
_PURPOSE_HEADERS = {"HTTP_SEC_PURPOSE", "HTTP_X_SEC_PURPOSE", "HTTP_PURPOSE", "HTTP_X_PURPOSE", "HTTP_X_MOZ"}
_PREFETCH_HEADERS = {"HTTP_NEXT_ROUTER_PREFETCH", "HTTP_X_MIDDLEWARE_PREFETCH", "HTTP_HX_PRELOADED"}
_SUSPECT_HEADERS = _PURPOSE_HEADERS | _PREFETCH_HEADERS
_PREFETCH_PURPOSE = re.compile("prefetch|prerender|preview", re.IGNORECASE)


def check_name(environ: Mapping[str, Any], counter_name: str) -> None:
    """Reject an invalid counter name.

    A trailing slash without a name is also rejected, because it usually comes from an empty variable in a script.
    """
    if (counter_name or environ["PATH_INFO"].endswith("/")) and not NAME_PATTERN.fullmatch(counter_name):
        raise falcon.HTTPBadRequest(
            description=f"The counter's name is {_quote(counter_name)}, but must be {NAME_RULE}."
        )


def by(environ: Mapping[str, Any]) -> int | None:
    """Return the number to add to the counter, or None if the request has no `by`."""
    if not environ["QUERY_STRING"]:  # the common case
        return None
    return _whole_number(environ, "by", 1, _MAX_BY)


def limit_and_above(environ: Mapping[str, Any]) -> tuple[int | None, int]:
    """Return the parameters `limit` (None if absent) and `above` (0 if absent)."""
    if not environ["QUERY_STRING"]:  # the common case
        return None, 0
    return _whole_number(environ, "limit", 0, _MAX_LIMIT), _whole_number(environ, "above", 0, MAX_ABOVE) or 0


def key(environ: Mapping[str, Any], *, is_required: bool) -> str | None:
    """Return the request's normalized idempotency key, or None if it has none and needs none."""
    header = key_header(environ)
    if header is None:
        if misspelled := environ.get(MISSPELLED_KEY_HEADER):
            raise falcon.HTTPBadRequest(description=f"The header {_quote(misspelled)} must be called Idempotency-Key.")
        if is_required:
            raise falcon.HTTPBadRequest(
                description="not counted: the header Idempotency-Key is missing, and this counter requires it. Send a "
                "new key with each increment, and the same key with its retries. curl omits a header that is empty."
            )
        return None
    try:
        return normalized_key(header)
    except ValueError as error:
        raise falcon.HTTPBadRequest(description=f"Idempotency-Key is {_quote(header)}, but {error}.") from None


def reject_prefetch(environ: Mapping[str, Any]) -> None:
    """Reject a prefetch, which a browser sends before the user opens the URL."""
    for header in environ.keys() & _SUSPECT_HEADERS:
        if header in _PREFETCH_HEADERS or _PREFETCH_PURPOSE.search(environ[header]):
            raise falcon.HTTPForbidden(description="An increment is counted when somebody asks for it, not in advance.")


def prefix_and_after(environ: Mapping[str, Any]) -> tuple[str, str]:
    """Return the parameters `prefix` and `after`, which select a page of counters."""
    return _parameter(environ, "prefix", ""), _parameter(environ, "after", "")


def key_header(environ: Mapping[str, Any]) -> str | None:
    """Return the value of Idempotency-Key or X-Idempotency-Key, or None if both are absent.

    Both names are accepted, because Go's HTTP client automatically retries a request that has either header.
    """
    header: str | None = environ.get("HTTP_IDEMPOTENCY_KEY", environ.get("HTTP_X_IDEMPOTENCY_KEY"))
    return header


def _whole_number(environ: Mapping[str, Any], parameter: str, minimum: int, maximum: int) -> int | None:
    """Return a query parameter as an integer, or None if it is absent."""
    text = _parameter(environ, parameter, None)
    if text is None:
        return None
    if not (text.isascii() and text.isdigit() and len(text) <= len(str(maximum)) and minimum <= int(text) <= maximum):
        raise falcon.HTTPBadRequest(
            description=f"`{parameter}` is {text[:MAX_QUOTED]!r}, but must be a whole number from "
            f"{minimum} to {maximum}."
        )
    return int(text)


def _parameter[Default: (str, None)](environ: Mapping[str, Any], name: str, default: Default) -> str | Default:
    """Return a query parameter, or `default` if it is absent.

    Rejects a parameter that has uppercase letters or occurs twice, because it would otherwise be silently ignored.
    """
    pairs = [pair for pair in parse_qsl(environ["QUERY_STRING"], keep_blank_values=True) if pair[0].lower() == name]
    if [spelling for spelling, _ in pairs] not in ([], [name]):
        quoted = "&".join(map("=".join, pairs))[:MAX_QUOTED]
        raise falcon.HTTPBadRequest(description=f"The URL has {quoted!r}, but must have `{name}` once, in lowercase.")
    return pairs[0][1] if pairs else default


def _quote(value: str) -> str:
    """Quote a path or a header for an error message. WSGI decodes them as Latin-1, so decode them again as UTF-8."""
    return repr(value.encode("latin-1").decode(errors="replace")[:MAX_QUOTED])
