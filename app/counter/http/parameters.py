"""The parameters of a request, from its path, address and headers. All functions raise falcon.HTTPError."""

import re
from collections.abc import Mapping
from typing import Any, TypeVar
from urllib.parse import parse_qsl

import falcon

from counter.http.idempotency_key import normalized_key
from counter.http.mistaken_parameters import reject_misplaced_key, reject_mistaken_parameters
from counter.http.wsgi import MISSPELLED_KEY_HEADER
from service.falcon_app import MAX_QUOTED

_Default = TypeVar("_Default", str, None)

# `.` and `..` are not allowed, because clients resolve such paths before they send them.
_NAME = re.compile(r"(?!\.\.?$)[A-Za-z0-9._~-]{1,100}")
_MAX_BY = 1_000_000

# JavaScript can't represent all larger numbers.
_MAX_LIMIT = 2**53 - 1

# This leaves seven trillion more numbers that JavaScript can represent.
_MAX_ABOVE = 9 * 10**15

# Headers in which browsers and Turbo name the purpose of a request, and those that Next.js and htmx send only in
# advance.
_PURPOSE_HEADERS = {"HTTP_SEC_PURPOSE", "HTTP_X_SEC_PURPOSE", "HTTP_PURPOSE", "HTTP_X_PURPOSE", "HTTP_X_MOZ"}
_PREFETCH_HEADERS = {"HTTP_NEXT_ROUTER_PREFETCH", "HTTP_X_MIDDLEWARE_PREFETCH", "HTTP_HX_PRELOADED"}
_SUSPECT_HEADERS = _PURPOSE_HEADERS | _PREFETCH_HEADERS
_IN_ADVANCE = re.compile("prefetch|prerender|preview", re.IGNORECASE)


def check_name(environ: Mapping[str, Any], counter_name: str) -> None:
    """Reject an invalid name. Without a name, the path must not end with a slash: a script's variable may be empty."""
    if (counter_name or environ["PATH_INFO"].endswith("/")) and not _NAME.fullmatch(counter_name):
        raise falcon.HTTPBadRequest(
            description=f"The counter's name is {_quote(counter_name)}, but must be 1 to 100 letters of ASCII, digits, "
            "'.', '_', '~' or '-', and not '.' or '..' alone."
        )


def by(environ: Mapping[str, Any]) -> int | None:
    """Return the number to add to a counter, or None if the request names none."""
    body = environ["wsgi.input"].read(-1)
    if not body and not environ["QUERY_STRING"]:  # as nearly always
        return None
    reject_mistaken_parameters(environ, body)
    if key_header(environ) is None:
        reject_misplaced_key(environ, body)
    return _whole_number(environ, "by", 1, _MAX_BY)


def limit_and_above(environ: Mapping[str, Any]) -> tuple[int | None, int]:
    """Return the largest total that an increment may lead to, or None, and the number that it must get above."""
    if not environ["QUERY_STRING"]:  # as nearly always
        return None, 0
    return _whole_number(environ, "limit", 0, _MAX_LIMIT), _whole_number(environ, "above", 0, _MAX_ABOVE) or 0


def key(environ: Mapping[str, Any]) -> str | None:
    """Return an increment's normalized key, or None if it has no key."""
    header = key_header(environ)
    if header is None:
        if misspelled := environ.get(MISSPELLED_KEY_HEADER):
            raise falcon.HTTPBadRequest(description=f"The header {_quote(misspelled)} must be called Idempotency-Key.")
        return None
    try:
        return normalized_key(header)
    except ValueError as error:
        raise falcon.HTTPBadRequest(description=f"Idempotency-Key is {_quote(header)}, but {error}.") from None


def reject_prefetch(environ: Mapping[str, Any]) -> None:
    """Reject an increment that a browser sends before its user opens the address."""
    for header in environ.keys() & _SUSPECT_HEADERS:
        if header in _PREFETCH_HEADERS or _IN_ADVANCE.search(environ[header]):
            raise falcon.HTTPForbidden(description="An increment is counted when somebody asks for it, not in advance.")


def prefix_and_after(environ: Mapping[str, Any]) -> tuple[str, str]:
    """Return what the names on a page of counters begin with, and the name that they come after."""
    return _parameter(environ, "prefix", ""), _parameter(environ, "after", "")


def key_header(environ: Mapping[str, Any]) -> str | None:
    """Return the header with the key. Go's HTTP client repeats a request on its own if it has either of these two."""
    header: str | None = environ.get("HTTP_IDEMPOTENCY_KEY", environ.get("HTTP_X_IDEMPOTENCY_KEY"))
    return header


def _whole_number(environ: Mapping[str, Any], parameter: str, minimum: int, maximum: int) -> int | None:
    """Return a parameter of the address as a number, or None if the address lacks it."""
    text = _parameter(environ, parameter, None)
    if text is None:
        return None
    if not (text.isascii() and text.isdigit() and len(text) <= len(str(maximum)) and minimum <= int(text) <= maximum):
        raise falcon.HTTPBadRequest(
            description=f"`{parameter}` is {text[:MAX_QUOTED]!r}, but must be a whole number from "
            f"{minimum} to {maximum}."
        )
    return int(text)


def _parameter(environ: Mapping[str, Any], name: str, default: _Default) -> str | _Default:
    """Return a parameter of the address.

    Fails if the parameter is in capitals or occurs twice, because nobody would notice that it is ignored.
    """
    pairs = [pair for pair in parse_qsl(environ["QUERY_STRING"], keep_blank_values=True) if pair[0].lower() == name]
    if [spelling for spelling, _ in pairs] not in ([], [name]):
        quoted = "&".join(map("=".join, pairs))[:MAX_QUOTED]
        raise falcon.HTTPBadRequest(
            description=f"The address has {quoted!r}, but must have `{name}` once, in small letters."
        )
    return pairs[0][1] if pairs else default


def _quote(value: str) -> str:
    """Return a path or a header as errors quote it. In WSGI, each of its characters stands for a byte."""
    return repr(value.encode("latin-1").decode(errors="replace")[:MAX_QUOTED])
