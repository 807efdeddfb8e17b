"""A small app on the server for clients, and a client that sends raw requests to it."""

import http.client
import socket
import struct
import threading
from concurrent.futures import Future
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from email.message import Message
from unittest.mock import patch

from waitress import wasyncore

from counter.http.responses import serialize_error
from counter.http.server import Server
from counter.http.telemetry import TelemetryMiddleware
from counter.http.two_step_app import TwoStepApp, TwoStepResource
from counter.metrics import Metrics
from service.sockets import listen
from tests.waiting import TIMEOUT, wait_until


def close_waitress(waitress):
    """Close the files of a ThreadlessServer that is not running."""
    wasyncore.close_all(waitress._map)
    waitress._selector.close()


@contextmanager
def serving(server):
    """Run a server in a thread, and yield that thread. Afterwards, stop the server without a delay, and close it."""
    thread = threading.Thread(target=server.run, daemon=True)
    thread.start()
    try:
        yield thread
    finally:
        with patch.multiple("counter.http.server", _MIN_SHUTDOWN_TIME=0, _SHUTDOWN_TIMEOUT=0):
            server.stop()
            server.stop()  # skips the drain time
            server._waitress.trigger.pull_trigger()
            thread.join(TIMEOUT)
        close_waitress(server._waitress)


class Quick:
    def on_get(self, _request, response):
        response.data = b"quick"

    def on_post(self, request, response):
        response.data = request.stream.read()


class Slow(TwoStepResource):
    def __init__(self, futures):
        self._futures = futures

    def begin(self, _environ):
        self._futures.append(Future())
        return self._futures[-1]

    def on_get(self, _request, response, work):
        response.data = work.result()


class Large:
    def on_get(self, request, response):
        response.data = bytes(request.get_param_as_int("size", default=64 * 1024))


class Url:
    def on_get(self, request, response):
        response.text = request.url


class InvalidHeader:
    def on_get(self, _request, response):
        response.set_header("X-Lines", "one\ntwo")


class RunningServer(ExitStack):
    """A server in a thread of its own. As a context manager, it closes the server and its clients.

    Attributes:
        slow_work: The futures that requests to /slow wait for, in order of arrival.
    """

    def __init__(self, listener=None):
        super().__init__()
        self.slow_work = []
        self.metrics = Metrics()
        app = TwoStepApp(
            {
                "/quick": Quick(),
                "/slow": Slow(self.slow_work),
                "/large": Large(),
                "/url": Url(),
                "/invalid": InvalidHeader(),
            }
        )
        app.falcon_app.add_middleware(TelemetryMiddleware(self.metrics))
        app.falcon_app.set_error_serializer(serialize_error)
        self.server = Server(app, listener or listen(0), threading.Event())
        self.thread = self.enter_context(serving(self.server))

    def connect(self):
        connection = socket.create_connection(("127.0.0.1", self.server.port), timeout=TIMEOUT)
        return self.enter_context(closing(Client(connection)))

    def request(self, path):
        client = self.connect()
        client.send_request(path)
        return client

    def wait_for_slow_requests(self, requests):
        wait_until(lambda: len(self.slow_work) == requests)


@dataclass(frozen=True)
class Response:
    status: int
    headers: Message
    body: bytes


class Client:
    """A client with one connection."""

    def __init__(self, connection):
        self.connection = connection
        self._received = connection.makefile("rb")

    def send_request(self, path, *headers, body=b""):
        lines = [f"{'POST' if body else 'GET'} {path} HTTP/1.1", "Host: test", *headers]
        if body:
            lines.append(f"Content-Length: {len(body)}")
        self.connection.sendall("\r\n".join([*lines, "", ""]).encode() + body)

    def read_response(self):
        """Read the next response."""
        status = int(self._received.readline().split()[1])
        headers = http.client.parse_headers(self._received)
        return Response(status, headers, self._received.read(int(headers["Content-Length"])))

    def status_and_body(self):
        """Read the next response, and return its status and body."""
        response = self.read_response()
        return response.status, response.body

    def close(self):
        self._received.close()
        self.connection.close()

    def reset(self):
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close()

    def is_closed(self):
        """Whether the server closes the connection without sending more."""
        return self._received.read(1) == b""


GET = b"GET %s HTTP/1.1\r\nHost: test\r\n\r\n"
