"""Authentication and authorization: the clients, and the counters that each may use.

Each handler checks the permission that its route requires.

A client sends a bearer token with each request (RFC 6750). Replicas know only the token hashes. Tokens are long and
random, so a fast hash is enough, and the timing of a lookup reveals nothing about a token.
"""

import hashlib
import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum

import falcon

from counter.http.environ import CLIENT_NAME, Environ

_HASH = re.compile("sha256:[0-9a-f]{64}")
_CHALLENGE = 'Bearer realm="ha-counter"'


class Refusal(StrEnum):
    """The reasons why a request is refused."""

    NO_TOKEN = "no_token"
    UNKNOWN_TOKEN = "unknown_token"
    NOT_ALLOWED = "not_allowed"


class RefusedError(falcon.HTTPError):
    """The error for a request that has no valid token (401), or whose client lacks permission (403)."""

    def __init__(self, reason: Refusal, description: str) -> None:
        self.reason = reason
        if reason is Refusal.NOT_ALLOWED:
            super().__init__(falcon.HTTP_403, description=description)
        else:
            challenge = _CHALLENGE if reason is Refusal.NO_TOKEN else f'{_CHALLENGE}, error="invalid_token"'
            super().__init__(falcon.HTTP_401, description=description, headers={"WWW-Authenticate": challenge})


class CounterSet:
    """The counters that match a list of patterns. A pattern is a counter name, or a prefix followed by `*`."""

    def __init__(self, patterns: Sequence[str]) -> None:
        self.names = frozenset(pattern for pattern in patterns if not pattern.endswith("*"))
        self.prefixes = tuple(pattern.removesuffix("*") for pattern in patterns if pattern.endswith("*"))

    def __contains__(self, name: str) -> bool:
        return name in self.names or name.startswith(self.prefixes)


@dataclass(frozen=True)
class Client:
    """A client and its permissions. The `require_` methods raise RefusedError if the client lacks permission."""

    name: str
    countable: CounterSet
    readable: CounterSet

    def require_count(self, counter: str) -> None:
        if counter not in self.countable:
            raise self._refusal(f"increment {_describe(counter)}")

    def require_read(self, counter: str) -> None:
        if counter not in self.readable:
            raise self._refusal(f"read {_describe(counter)}")

    def require_read_all(self) -> None:
        if "" not in self.readable.prefixes:
            raise self._refusal("read all counters, as this path requires")

    def _refusal(self, action: str) -> RefusedError:
        return RefusedError(Refusal.NOT_ALLOWED, f"The client {self.name!r} may not {action}.")


# All requests are attributed to this client if the config has no `clients`.
EVERYBODY = Client("", countable=CounterSet(["*"]), readable=CounterSet(["*"]))


@dataclass(frozen=True)
class Clients:
    """All clients, indexed by token hash. If `by_hash` is None, no token is needed."""

    by_hash: Mapping[str, Client] | None = None

    @property
    def names(self) -> set[str]:
        return {client.name for client in (self.by_hash or {}).values()}

    def identify(self, environ: Environ) -> Client:
        """Return the client that owns the request's token, and store its name in `environ` for logs and metrics.

        Raises RefusedError if the token is missing or unknown.
        """
        client = self._token_owner(environ.get("HTTP_AUTHORIZATION", ""))
        environ[CLIENT_NAME] = client.name
        return client

    def _token_owner(self, authorization: str) -> Client:
        if self.by_hash is None:
            return EVERYBODY
        scheme, _, token = authorization.partition(" ")
        if scheme.lower() != "bearer" or not token.strip():
            raise RefusedError(Refusal.NO_TOKEN, "This request needs the header `Authorization: Bearer TOKEN`.")
        client = self.by_hash.get(token_hash(token.strip()))
        if client is None:
            raise RefusedError(Refusal.UNKNOWN_TOKEN, "No client has this token. Send the token, not its hash.")
        return client


def token_hash(token: str) -> str:
    """Return a token's hash in the format of the config. WSGI decodes headers as Latin-1, so encode it that way."""
    return f"sha256:{hashlib.sha256(token.encode('latin-1')).hexdigest()}"


def parse_clients(text: str) -> Clients:
    """Parse the JSON that `infra/ha_counter/config/clients.py` writes. Raises ValueError without quoting the text."""
    try:
        by_hash: dict[str, Client] = {}
        for name, entry in json.loads(text).items():
            tokens, count, read = (_texts(entry[field]) for field in ("tokens", "count", "read"))
            client = Client(name, countable=CounterSet(count), readable=CounterSet([*count, *read]))
            by_hash |= dict.fromkeys(tokens, client)
    except ValueError, TypeError, KeyError, AttributeError:
        raise ValueError("is not a JSON object of clients, each with the lists `tokens`, `count` and `read`") from None
    if not by_hash or not all(map(_HASH.fullmatch, by_hash)):
        raise ValueError("must have at least one token hash, and each must be `sha256:` and 64 hexadecimal digits")
    return Clients(by_hash)


def _texts(value: object) -> list[str]:
    if not isinstance(value, list) or not all(isinstance(item, str) for item in value):
        raise TypeError
    return value


def _describe(counter: str) -> str:
    return f"the counter {counter!r}" if counter else "the counter without a name"
