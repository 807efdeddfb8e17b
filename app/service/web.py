"""HTTP requests to other pods. They ignore proxy environment variables, which are meant for external traffic."""

import hashlib
import json
import ssl
from collections.abc import Iterator
from http import HTTPStatus
from http.client import HTTPException, HTTPResponse
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import HTTPSHandler, ProxyHandler, Request, build_opener

from service.tls import Identity

_BLOCK_SIZE = 1 << 20

# Without a context, Python loads the system's CAs for each opener, even for plain HTTP. That takes 40 ms.
_CONTEXT_WITHOUT_CAS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


class WebError(Exception):
    """A request to another pod failed. The message includes the URL and the reason."""


class NotFoundError(WebError):
    """The pod has answered that the resource does not exist, so a retry is useless."""


def send(request: Request, timeout: float, identity: Identity | None = None) -> HTTPResponse:
    """Send a request, and return the response, whose body is yet to be read. Raises WebError.

    `identity` holds the client certificate to present, or is None without TLS.
    """
    try:
        handler = HTTPSHandler(context=identity.client_context if identity is not None else _CONTEXT_WITHOUT_CAS)
        response: HTTPResponse = build_opener(ProxyHandler({}), handler).open(request, timeout=timeout)
    except HTTPError as error:
        with error:
            error_type = NotFoundError if error.code == HTTPStatus.NOT_FOUND else WebError
            raise error_type(f"{request.full_url} answers {error.code}: {_description(error)}") from None
    except (OSError, HTTPException) as error:
        raise WebError(f"no answer from {request.full_url}: {error}") from None
    return response


def call(url: str, timeout: float, identity: Identity | None = None, body: bytes | None = None) -> bytes:
    """Send a GET, or a POST if there is a body, and return the response's body. Raises WebError."""
    return response_body(Request(url, body, {"Content-Type": "application/json"}), timeout, identity)


def response_body(request: Request, timeout: float, identity: Identity | None = None) -> bytes:
    """Send a request, and return the response's body. Raises WebError."""
    with send(request, timeout, identity) as response:
        return _read(response)


def save(response: HTTPResponse, path: Path) -> None:
    """Write a response's body to a file, and verify the header X-Sha256 if there is one. Raises WebError, OSError."""
    digest = hashlib.sha256()
    with path.open("wb") as file:
        while block := _read(response, _BLOCK_SIZE):
            file.write(block)
            digest.update(block)
    expected = response.headers.get("X-Sha256", digest.hexdigest())
    if digest.hexdigest() != expected:
        raise WebError(f"damaged download of {response.url}: its sha256 is {digest.hexdigest()}, not {expected}")


def read_lines(url: str, timeout: float, identity: Identity | None = None) -> Iterator[bytes]:
    """Yield the complete lines of a response's body as they arrive, without line feeds. Raises WebError."""
    with send(Request(url), timeout, identity) as response:
        partial_line = b""
        while block := _read(response, _BLOCK_SIZE):
            *lines, partial_line = (partial_line + block).split(b"\n")
            yield from lines


def _read(response: HTTPResponse, size: int | None = None) -> bytes:
    try:
        return response.read(size)
    except (OSError, HTTPException) as error:
        raise WebError(f"incomplete response from {response.url}: {error!r}") from None


def _description(error: HTTPError) -> str:
    try:
        return str(json.loads(error.read(10_000))["description"])
    except OSError, HTTPException, ValueError, KeyError, TypeError:
        return error.reason
