"""Parameters of an increment that a client has put into the wrong place, has garbled, or has given another name.

Such an increment would count, but not as the client means, and nobody would notice. So it is rejected. All other
unknown parameters and bodies are ignored, because webhooks have bodies of their own, and caches and advertisers add
parameters.
"""

import json
import re
from collections.abc import Mapping
from difflib import get_close_matches
from io import BytesIO
from typing import Any
from urllib.parse import parse_qsl, unquote_plus

import falcon
from falcon.media import MultipartFormHandler

from counter.http.idempotency_key import is_key_name
from service.falcon_app import MAX_QUOTED

# What other counters call our parameters, in small letters, without `-` and `_`. For example, CountAPI has `amount`,
# Abacus `value`, Infinispan `delta` and `upper-bound`, Redis `increment` and `ubound`, PostgreSQL `minvalue`.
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

# These mean `above` only in an address that has nothing else but our parameters. Pages of lists have an `offset`, and
# webhooks for text messages have a phone number as `from`.
_AMBIGUOUS_NAMES = {"after", "from", "last", "offset", "since"}

# Longer names can't be a misspelled `limit` or `above`, and comparing them takes long.
_MAX_MISSPELLED_LENGTH = 8

# From 0 to 1: how similar to `limit` or `above` a misspelled name is. With a letter too few it has 0.89, with two
# letters swapped 0.8, but `list` has only 0.67, and `about` 0.6.
_MIN_SIMILARITY = 0.8

# Numbers out of range are meant as `by`, too. Python's clients may send 10 as 10.0.
_WHOLE_NUMBER = re.compile(r"\s*[+-]?[0-9]+(\.0)?\s*")

# What separates parameters, also by mistake: a second `?`, the `;` of HTML's `&amp;`, and JSON's escape for `&`.
_SEPARATOR = re.compile(r"[&?;]|(?:\\|%5C)u0026", re.IGNORECASE)

# A name and its value, with any signs around them: `limit=2`, but also ` limit[]=2` and `amp;limit:2`.
_LOOSE_PARAMETER = re.compile(r"(?:\W|amp;)*([A-Za-z][A-Za-z_-]{0,30})\W+(.*)", re.DOTALL)


def reject_mistaken_parameters(environ: Mapping[str, Any], body: bytes) -> None:
    """Reject an increment if its client means a parameter that would be ignored. Raises HTTPBadRequest."""
    parameters = parse_qsl(environ["QUERY_STRING"], keep_blank_values=True)
    names = {name.lower() for name, _ in parameters}
    for name, value in _loose_parameters(environ["QUERY_STRING"]):
        is_alone = names - _OTHER_NAMES.keys() == {name.lower()}
        intended = _intended_parameter(name, is_alone=is_alone) if _is_whole_number(value) else None
        if not intended or intended in names:
            continue
        if name.lower() == intended:
            raise falcon.HTTPBadRequest(
                description=f"The address has {environ['QUERY_STRING'][:MAX_QUOTED]!r}, in which `{intended}` is "
                "garbled. Parameters look like this: ?by=N&limit=N."
            )
        raise falcon.HTTPBadRequest(
            description=f"The address has {f'{name}={value}'[:MAX_QUOTED]!r}, but the parameter is called "
            f"`{intended}`: ?{intended}=N.{' The value is then at least N + 1.' if intended == 'above' else ''}"
        )
    # A client that has `by` in the address knows where parameters belong, so its body is for something else.
    if not body or "by" in names:
        return
    if misplaced := _parameter_in_body(body, environ.get("CONTENT_TYPE", "")):
        raise falcon.HTTPBadRequest(
            description=f"`{misplaced}` is in the body, but belongs in the address: ?{misplaced}=N."
        )


def reject_misplaced_key(environ: Mapping[str, Any], body: bytes) -> None:
    """Reject an increment whose key is in the address, or in a body with only our parameters. Raises HTTPBadRequest."""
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
            description=f"`{misplaced[:MAX_QUOTED]}` is in the address or the body, but the key belongs in the header "
            "Idempotency-Key."
        )


def _loose_parameters(query: str) -> list[tuple[str, str]]:
    """Return the names and values that a person would read in a query, however garbled it is."""
    matches = (_LOOSE_PARAMETER.fullmatch(unquote_plus(part)) for part in _SEPARATOR.split(query))
    return [(match[1], match[2]) for match in matches if match]


def _intended_parameter(name: str, *, is_alone: bool) -> str | None:
    """Return the parameter that people mean by a name, or None if they mean something else.

    `is_alone`: whether all other parameters of the address are ours.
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


def _parameter_in_body(body: bytes, content_type: str) -> str | None:
    """Return the parameter that a client has put into the body, or None if the body is for something else."""
    content = _content(body, content_type)
    # `axios.post(url, {params: {by: 10}})` sends its options as the body.
    options = content.get("params") if isinstance(content, dict) else None
    for fields in (content, options):
        if isinstance(fields, dict):
            numbers: set[str] = {name.lower() for name, value in fields.items() if _is_whole_number(value)}
            if "by" in numbers:
                return "by"
            # Many webhooks have a `limit` or an `above` among other fields.
            if numbers and {name.lower() for name in fields} <= _OTHER_NAMES.keys():
                return min(numbers)
    return None


def _content(body: bytes, content_type: str) -> object:
    """Return a body's content, which may be JSON or a form. Many clients send both without the right type."""
    try:
        return json.loads(body)
    except (ValueError, RecursionError):
        pass
    if not content_type.lower().startswith("multipart/form-data"):
        return dict(parse_qsl(body.decode(errors="replace"), keep_blank_values=True))
    try:
        parts = MultipartFormHandler().deserialize(BytesIO(body), content_type, len(body))
        return {part.name: part.get_data().decode(errors="replace") for part in parts if part.name}
    except (ValueError, falcon.HTTPError):
        return None


def _is_whole_number(value: object) -> bool:
    return isinstance(value, str | int | float) and _WHOLE_NUMBER.fullmatch(str(value)) is not None
