"""An HTTP proxy in front of a real replica. It forwards each request, but can replace or damage the response."""

import http.client
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

# A function that gets the body of the replica's response, and returns all bytes that the proxy sends instead.
Fault = Callable[[bytes], bytes]

_LOGIN_PAGE = b'<h1>Sign in</h1><script>form = {"value": 7}</script>\n'


def response(status: int, body: bytes, *headers: str) -> bytes:
    """Return a response that ends with its connection, so that a client can't tell whether the body is complete."""
    return "\r\n".join([f"HTTP/1.0 {status} Status", *headers, "", ""]).encode() + body


def _cut_short(body: bytes) -> bytes:
    """Return the response up to the first digit of its value, in JSON or in plain text."""
    start, field_name, value = body.rpartition(b'"value": ')
    return response(200, start + field_name + value[:1])


FAULTS: dict[str, Fault] = {
    "login page": lambda _: response(200, _LOGIN_PAGE),
    "empty body": lambda _: response(200, b""),
    "number of its own": lambda _: response(200, b"7\n"),
    "JSON of its own": lambda _: response(200, b'{"status": "ok", "value": null}'),
    "response cut short": _cut_short,
    "no response": lambda _: b"",
    "502": lambda _: response(502, b"Bad Gateway"),
    "404": lambda _: response(404, b"404 page not found"),
}


def redirect_to(url: str) -> Fault:
    return lambda _: response(301, b"", f"Location: {url}")


@dataclass
class MisbehavingProxy:
    """The proxy's behavior, which a test may change at any time.

    Attributes:
        faults: The faults for the next increments, one for each. Later increments get the replica's response.
        drops_query: Whether the proxy forwards URLs without their parameters.
        keys: The Idempotency-Key of each increment so far.
    """

    url: str = ""
    faults: list[Fault] = field(default_factory=list)
    drops_query: bool = False
    keys: list[str | None] = field(default_factory=list)


@contextmanager
def misbehaving_proxy(replica_url: str) -> Iterator[MisbehavingProxy]:
    proxy = MisbehavingProxy()

    class Handler(BaseHTTPRequestHandler):
        def forward(self) -> None:
            path = urlsplit(self.path).path if proxy.drops_query else self.path
            with closing(http.client.HTTPConnection(urlsplit(replica_url).netloc)) as replica:
                replica.request(self.command, path, headers=dict(self.headers))
                answer = replica.getresponse()
                body = answer.read()
            if self.command == "POST":
                proxy.keys.append(self.headers["Idempotency-Key"])
            if self.command == "POST" and proxy.faults:
                self.wfile.write(proxy.faults.pop(0)(body))
            else:
                self.wfile.write(response(answer.status, body, *map(": ".join, answer.getheaders())))

        do_GET = do_POST = forward  # noqa: N815  # the base class looks for these

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        proxy.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield proxy
        finally:
            server.shutdown()
