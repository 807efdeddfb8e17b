"""Detects increment parameters that are misplaced, garbled or misnamed.

If such a parameter were ignored, the increment would silently count differently than the client intended, so the
request is rejected. All other unknown parameters and bodies are ignored, because webhooks send their own bodies, and
cache busters and ad trackers add parameters.
"""

import json
import re
from collections.abc import Mapping, Set
from difflib import get_close_matches
from typing import Any
from urllib.parse import parse_qsl, unquote_plus

import falcon

from counter.http.idempotency_key import is_key_name
from service.falcon_app import MAX_QUOTED

# The names that other counter services use for our parameters, in lowercase and without `-` and `_`. For example,
# CountAPI has `amount`, Abacus `value`, Infinispan `delta` and `upper-bound`, Redis `increment` and `ubound`, and
# PostgreSQL `minvalue`.
_OTHER_NAMES = {
    "by": {
        "amount",
        "count",
        "delta",
        "inc",
        "incr",
        "increment",
        "incrementby",
        "qty",
        "quantity",
        "step",
        "value",
    },
    "limit": {"cap", "max", "maximum", "maxvalue", "ubound", "upperbound"},
    "above": {
        *("atleast", "floor", "greaterthan", "lbound", "lowerbound", "min", "minimum", "minvalue"),
        *("init", "initial", "initialvalue", "start", "startafter", "startat", "startfrom", "startvalue", "startwith"),
    },
}

# These names are taken to mean `above` only if the URL has no other unknown parameter. They have other uses, too:
# pagination uses `offset`, and SMS webhooks send a phone number as `from`.
_AMBIGUOUS_NAMES = {"after", "from", "last", "offset", "since"}

# Longer names can't be a misspelled `limit` or `above`, so skip the slow comparison for them.
_MAX_MISSPELLED_LENGTH = 8

# A name counts as a misspelled `limit` or `above` if its similarity (0 to 1) is at least this. A missing letter scores
# 0.89 and two swapped letters 0.8, whereas `list` scores only 0.67 and `about` 0.6.
_MIN_SIMILARITY = 0.8

# Also matches out-of-range numbers, which clients still intend as `by`, and 10.0, which Python clients may send for 10.
_WHOLE_NUMBER = re.compile(r"\s*[+-]?[0-9]+(\.0)?\s*")

# Parameter separators, including mistaken ones: a second `?`, the `;` of HTML's `&amp;`, and JSON's escape for `&`.
_SEPARATOR = re.compile(r"[&?;]|(?:\\|%5C)u0026", re.IGNORECASE)

# A name and its value, with any punctuation around the name: `limit=2`, but also ` limit[]=2` and `amp;limit:2`.
_LOOSE_PARAMETER = re.compile(r"(?:\W|amp;)*([A-Za-z][A-Za-z_-]{0,30})\W+(.*)", re.DOTALL)

# The parameters of a multipart form's Content-Type, and of each part's Content-Disposition. Quotes are optional.
# A comma separates the values of a repeated Content-Type.
_BOUNDARY = re.compile(r';\s*boundary="?([^";,]{1,70})', re.IGNORECASE)
_PART_NAME = re.compile(r';\s*name="?([^";\r]+)', re.IGNORECASE)


def reject_mistaken_parameters(environ: Mapping[str, Any], body: bytes) -> None:
    """Raise HTTPBadRequest if the client apparently intended a parameter that would be ignored."""
    parameters = parse_qsl(environ["QUERY_STRING"], keep_blank_values=True)
    names = {name.lower() for name, _ in parameters}
    unknown_names = names - _OTHER_NAMES.keys()
    for name, value in _loose_parameters(environ["QUERY_STRING"]):
        is_alone = unknown_names == {name.lower()}
        intended = _intended_parameter(name, is_alone=is_alone) if _is_whole_number(value) else None
        if not intended or intended in names:
            continue
        if name.lower() == intended:
            raise falcon.HTTPBadRequest(
                description=f"The URL has {environ['QUERY_STRING'][:MAX_QUOTED]!r}, in which `{intended}` is "
                "garbled. Parameters look like this: ?by=N&limit=N."
            )
        raise falcon.HTTPBadRequest(
            description=f"The URL has {f'{name}={value}'[:MAX_QUOTED]!r}, but the parameter is called "
            f"`{intended}`: ?{intended}=N.{' The value is then at least N + 1.' if intended == 'above' else ''}"
        )
    if body and (misplaced := _parameter_in_body(body, environ.get("CONTENT_TYPE", ""), names)):
        raise falcon.HTTPBadRequest(
            description=f"`{misplaced}` is in the body, but belongs in the URL: ?{misplaced}=N."
        )


def reject_misplaced_key(environ: Mapping[str, Any], body: bytes) -> None:
    """Raise HTTPBadRequest if the idempotency key is in the URL, or in a body with only our parameters."""
    names = [name for name, _ in _loose_parameters(environ["QUERY_STRING"])]
    content = _content(body, environ.get("CONTENT_TYPE", "")) if body else None
    if isinstance(content, dict):
        # `axios.post(url, {headers: {...}})` sends its options as the body.
        if isinstance(content.get("headers"), dict) and content.keys() <= {"headers", "params"}:
            names += content["headers"]
        elif all(name.lower() in _OTHER_NAMES or is_key_name(name) for name in content):
            names += content
    if misplaced := next(filter(is_key_name, names), None):
        raise falcon.HTTPBadRequest(
            description=f"`{misplaced[:MAX_QUOTED]}` is in the URL or the body, but the key belongs in the header "
            "Idempotency-Key."
        )


def _loose_parameters(query: str) -> list[tuple[str, str]]:
    """Parse a query string leniently, and return its names and values even if they are garbled."""
    matches = (_LOOSE_PARAMETER.fullmatch(unquote_plus(part)) for part in _SEPARATOR.split(query))
    return [(match[1], match[2]) for match in matches if match]


def _intended_parameter(name: str, *, is_alone: bool) -> str | None:
    """Return the parameter that the client probably means by `name`, or None if it means none of ours.

    `is_alone` says whether `name` is the only unknown parameter in the URL.
    """
    plain_name = re.sub("[-_]", "", name.lower())
    if is_alone and plain_name in _AMBIGUOUS_NAMES:
        return "above"
    for parameter, other_names in _OTHER_NAMES.items():
        if plain_name == parameter or plain_name in other_names:
            return parameter
    if len(plain_name) > _MAX_MISSPELLED_LENGTH:
        return None
    return next(iter(get_close_matches(plain_name, ["limit", "above"], cutoff=_MIN_SIMILARITY)), None)


def _parameter_in_body(body: bytes, content_type: str, names_in_url: Set[str]) -> str | None:
    """Return the name of a parameter that is only in the body, or None if there is none."""
    content = _content(body, content_type)
    # `axios.post(url, {params: {by: 10}})` sends its options as the body.
    options = content.get("params") if isinstance(content, dict) else None
    for fields in (content, options):
        if isinstance(fields, dict):
            numbers: set[str] = {name.lower() for name, value in fields.items() if _is_whole_number(value)}
            numbers -= names_in_url
            if "by" in numbers:
                return "by"
            # Many webhooks have a `limit` or an `above` among other fields.
            if numbers and {name.lower() for name in fields} <= _OTHER_NAMES.keys():
                return min(numbers)
    return None


def _content(body: bytes, content_type: str) -> object:
    """Parse a body as JSON or as a form. Many clients send the wrong Content-Type, so it only identifies multipart."""
    try:
        return json.loads(body)
    except ValueError, RecursionError:
        pass
    text = body.decode(errors="replace")
    if "multipart/form-data" in content_type.lower():
        return _multipart_fields(text, content_type)
    return dict(parse_qsl(text, keep_blank_values=True))


def _multipart_fields(text: str, content_type: str) -> dict[str, str]:
    """Return a multipart form's values by name. Falcon's parser takes quadratic time on quoted semicolons."""
    boundary = _BOUNDARY.search(content_type)
    parts = [part.partition("\r\n\r\n") for part in text.split(f"--{boundary[1]}")[1:-1]] if boundary else []
    return {name[1]: value for headers, _, value in parts if (name := _PART_NAME.search(headers))}


def _is_whole_number(value: object) -> bool:
    return isinstance(value, str | int | float) and _WHOLE_NUMBER.fullmatch(str(value)) is not None
