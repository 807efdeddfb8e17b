"""An HTTP server on 127.0.0.1 that returns canned responses and records all requests."""

import json
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Self

from service.tls import Identity


@dataclass(frozen=True)
class Answer:
    """A canned response. `content_length` overrides the body's real length, and `sha256` is sent as X-Sha256."""

    body: bytes = b""
    status: int = 200
    content_length: int | None = None
    sha256: str = ""


def json_answer(content: object) -> Answer:
    return Answer(json.dumps(content).encode())


# A response, or a function that returns one for the request's headers.
AnswerSource = Answer | Callable[[Message], Answer]


@dataclass
class FakeHttpServer:
    """The server, which runs while it is used as a context manager.

    Attributes:
        answers: The responses by method and path, such as "GET /snapshots". Other requests get 404. The responses in a
            list are returned in order, and the last one is reused for all further requests.
        requests: The method and path of each request, the oldest first.
        bodies: The bodies of these requests.
        headers: The headers of these requests.
        identity: The server's identity for TLS, or None if it does not use TLS.
    """

    answers: dict[str, AnswerSource | list[AnswerSource]] = field(default_factory=dict)
    requests: list[str] = field(default_factory=list)
    bodies: list[bytes] = field(default_factory=list)
    headers: list[Message] = field(default_factory=list)
    identity: Identity | None = None

    def __enter__(self) -> Self:
        self._server = ThreadingHTTPServer(("127.0.0.1", 0), self._handler())
        if self.identity is not None:
            self._server.socket = self.identity.server_context.wrap_socket(
                self._server.socket, server_side=True, do_handshake_on_connect=False
            )
        self._thread = threading.Thread(target=self._server.serve_forever, kwargs={"poll_interval": 0.01})
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()
        self._thread.join()

    @property
    def port(self) -> int:
        return self._server.server_address[1]

    @property
    def url(self) -> str:
        return f"{'http' if self.identity is None else 'https'}://127.0.0.1:{self.port}"

    def _answer(self, request: str, headers: Message) -> Answer:
        source = self.answers.get(request, Answer(b"nothing here", 404))
        if isinstance(source, list):
            source = source.pop(0) if len(source) > 1 else source[0]
        return source if isinstance(source, Answer) else source(headers)

    def _handler(self) -> type[BaseHTTPRequestHandler]:
        fake_server = self

        class Handler(BaseHTTPRequestHandler):
            def answer(self) -> None:
                request = f"{self.command} {self.path}"
                fake_server.requests.append(request)
                fake_server.headers.append(self.headers)
                fake_server.bodies.append(self.rfile.read(int(self.headers.get("Content-Length", 0))))
                answer = fake_server._answer(request, self.headers)
                self.send_response(answer.status)
                self.send_header("Content-Length", str(answer.content_length or len(answer.body)))
                if answer.sha256:
                    self.send_header("X-Sha256", answer.sha256)
                self.end_headers()
                self.wfile.write(answer.body)

            do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = answer  # noqa: N815  # the base class looks for these

            def log_message(self, *_: object) -> None:
                """Keep the requests out of the tests' output."""

        return Handler
