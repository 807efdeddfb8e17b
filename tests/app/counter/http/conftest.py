import socket
import threading
import time
from contextlib import ExitStack, closing
from unittest.mock import Mock

import pytest

from counter.coalesced_read import CoalescedRead
from counter.http import server
from counter.http.access import Clients
from counter.http.api import Dependencies, create_app
from counter.http.environ import ARRIVED
from counter.http.threadless_waitress import ThreadlessServer
from counter.http.two_step_app import TwoStepApp
from counter.metrics import Metrics
from service.falcon_app import FunctionResource
from service.sockets import listen
from tests.app.counter.http.running_server import Client, Large, RunningServer, close_waitress
from tests.app.counter.http.validating_client import ValidatingClient
from tests.waiting import TIMEOUT


@pytest.fixture
def stopping():
    return threading.Event()


@pytest.fixture
def clients():
    return Clients()


@pytest.fixture
def requires_key():
    return False


@pytest.fixture
def dependencies(store, replica, clients, stopping, requires_key):
    return Dependencies(
        replica,
        clients,
        CoalescedRead(lambda _: len(store.members().members)).submit,
        stopping.is_set,
        Metrics(clients=clients.names),
        {"node": "node-1", "pod": "pod-1"},
        read_status=CoalescedRead(lambda _: b'{"count": 0}').submit,
        requires_key=requires_key,
    )


@pytest.fixture
def client(dependencies):
    """A test client for the app. It starts each request's work as the server does, but in the test's thread."""
    app = create_app(dependencies)

    def call_app(environ, start_response):
        environ[ARRIVED] = time.monotonic()
        app.begin(environ)
        return app.falcon_app(environ, start_response)

    return ValidatingClient(call_app)


@pytest.fixture
def running(monkeypatch):
    monkeypatch.setattr(server, "_CHECK_INTERVAL", 0.01)
    monkeypatch.setattr(server, "_DRAIN_TIME", 0.0)
    monkeypatch.setattr(server, "_MIN_SHUTDOWN_TIME", 0.1)
    with RunningServer() as running:
        yield running


@pytest.fixture
def is_shared():
    return False


@pytest.fixture
def get_body():
    return Mock(return_value=b"quick")


@pytest.fixture
def stepped_app(get_body):
    return TwoStepApp({"/quick": FunctionResource(get_body), "/large": Large()})


@pytest.fixture
def stepped(is_shared, stepped_app):
    """A server whose loop runs only when the test calls `serve_once`."""
    waitress = ThreadlessServer(stepped_app, listen(0, "127.0.0.1"), threading.Event(), is_shared=is_shared)
    yield waitress
    close_waitress(waitress)


@pytest.fixture
def connect(stepped):
    with ExitStack() as stack:
        yield lambda: stack.enter_context(
            closing(Client(socket.create_connection(stepped.socket.getsockname(), TIMEOUT)))
        )
