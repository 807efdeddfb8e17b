"""The setting `clients`: who may count and read which counters. `app/counter/http/access.py` enforces it.

Error messages never quote a value under `tokens`, or a malformed client entry, because either may be a real token.
"""

import hashlib
import json
import re
from collections.abc import Iterator
from typing import Any, TypedDict

# The default. It is not "", because Pulumi passes "" for a `clients:` whose last client was removed, and that must not
# open the counter to everybody.
EVERYBODY = "everybody"

_CLIENT_NAME = re.compile("[A-Za-z0-9._-]{1,63}")
_PATTERN = re.compile(r"(?!\.\.?$)[A-Za-z0-9._~-]{0,100}\*?")
_HASH = re.compile("sha256:[0-9a-f]{64}")

# The hashes that result from piping `printf` or `echo` into `sha256sum` while the token's shell variable is unset.
_EMPTY_TOKEN_HASHES = {f"sha256:{hashlib.sha256(empty).hexdigest()}" for empty in (b"", b"\n")}


class Client(TypedDict):
    """A client as `ClientArgs` describes it, but with all fields, and without Outputs."""

    tokens: list[str]
    count: list[str]
    read: list[str]


def parse_clients(text: str) -> dict[str, Client]:
    """Return the clients by name, or {} if no token is needed. The text must have passed `client_problems`."""
    entries = {} if text == EVERYBODY else json.loads(text)
    return {
        name: {"tokens": _hashes(entry), "count": _items(entry, "count"), "read": _items(entry, "read")}
        for name, entry in entries.items()
    }


def client_problems(text: str) -> Iterator[str]:
    """Yield a message for each mistake in the setting. `text` is its value as JSON."""
    if text == EVERYBODY:
        return
    try:
        entries = json.loads(text or "{}")
    except ValueError:
        entries = None
    if not isinstance(entries, dict):
        yield "clients is not a map: it must have each client's name, with `tokens` and `count` or `read` below it"
        return
    if not entries:
        yield f"clients is empty: it must have a client. To let everybody count, remove it, or set it to {EVERYBODY}"
    owners: dict[str, str] = {}  # the clients' names, by hash
    for name, entry in entries.items():
        if not _CLIENT_NAME.fullmatch(name):
            yield f"clients has a client {name!r}: its name must be 1 to 63 of A-Z, a-z, 0-9, '.', '_' and '-'"
        if not isinstance(entry, dict):
            yield f"clients.{name} is not a map: it must have `tokens`, and `count` or `read`"
            continue
        yield from _token_problems(name, _hashes(entry), owners)
        yield from _permission_problems(name, entry)


def _token_problems(name: str, hashes: list[str], owners: dict[str, str]) -> Iterator[str]:
    """Yield the mistakes in a client's token hashes, and add the valid hashes to `owners`."""
    if not hashes:
        yield f"clients.{name}.tokens is not set: it must list a token's hash, as `ha-counter token` prints it"
    for index, token_hash in enumerate(hashes):
        key = f"clients.{name}.tokens[{index}]"
        if not _HASH.fullmatch(token_hash):
            yield (
                f"{key} is not a hash: it must be `sha256:` and 64 hexadecimal digits. If it is a token, others may "
                "have seen it, so create a new one with `ha-counter token`"
            )
        elif token_hash in _EMPTY_TOKEN_HASHES:
            yield f"{key} is the hash of an empty string: it must be a token's hash, as `ha-counter token` prints it"
        elif (owner := owners.setdefault(token_hash, name)) != name:
            yield f"{key} is also a token of {owner}: each client must have its own"


def _permission_problems(name: str, entry: dict[str, Any]) -> Iterator[str]:
    if entry.keys() - Client.__annotations__:
        # The message doesn't quote the unknown key, because YAML may parse a token or a hash as a key if the `- `
        # before it is missing.
        yield f"clients.{name} has an unknown key: it may have only `tokens`, `count` and `read`"
    elif not _items(entry, "count") and not _items(entry, "read"):
        yield f"clients.{name} has no permissions: it must have `count` or `read`, with a list of counters"
    for permission in ("count", "read"):
        for index, pattern in enumerate(_items(entry, permission)):
            key = f"clients.{name}.{permission}[{index}]"
            if not isinstance(pattern, str):  # Pulumi reads 007 as 7
                yield f"{key} is not a string: it must be a counter's name or a prefix, in quotes"
            elif not _PATTERN.fullmatch(pattern):
                yield f"{key} is {pattern!r}: it must be one counter's name, or a prefix with a final *"


def _hashes(entry: dict[str, Any]) -> list[str]:
    return [str(token).strip().lower() for token in _items(entry, "tokens")]


def _items(entry: dict[str, Any], key: str) -> list[Any]:
    """Return one of a client's lists. A single item without brackets is accepted, too."""
    value = entry.get(key)
    return value if isinstance(value, list) else [] if value is None else [value]
