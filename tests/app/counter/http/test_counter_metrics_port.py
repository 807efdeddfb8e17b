"""The port for probes and metrics."""

import threading

import pytest
import requests

from counter.http import metrics_port, server
from counter.http.api import create_app
from counter.http.server import Server
from service.metrics_port import serve_metrics
from service.sockets import listen
from tests.app.counter.http.running_server import close_waitress, serving
from tests.waiting import wait_until

PATHS = ["healthz", "livez", "metrics", "version"]


@pytest.fixture
def client_server(dependencies, monkeypatch):
    """A client-facing server that is not running yet, so it appears to hang once a test shortens _HANG_TIMEOUT."""
    monkeypatch.setattr(server, "_HANG_TIMEOUT", 60.0)
    client_server = Server(create_app(dependencies), listen(0), threading.Event())
    yield client_server
    close_waitress(client_server._waitress)


@pytest.fixture
def get(dependencies, client_server, unused_port):
    """Return a function that GETs a path, and returns the status code and the text of the response."""

    def get(path):
        answer = requests.get(f"http://127.0.0.1:{unused_port}/{path}", timeout=60)
        return answer.status_code, answer.text

    resources = metrics_port.resources(dependencies, {"version": "abc"}, client_server.is_hanging)
    serve_metrics(unused_port, dependencies.metrics.registry, None, resources, "127.0.0.1")
    return get


def test_metrics_port_serves_probes_metrics_and_version(get):
    assert [get(path)[0] for path in PATHS] == [200] * 4
    assert "counter_increments_total" in get("metrics")[1]
    assert '"node": "node-1", "pod": "pod-1", "version": "abc"' in get("version")[1]
    assert get("increment")[0] == 404, "clients have a port of their own"


def test_replica_stopping_or_without_etcd_is_only_live(get, store, stopping):
    stopping.set()
    assert [get(path)[0] for path in PATHS] == [503, 200, 200, 200]
    stopping.clear()
    store.is_down = True
    assert [get(path)[0] for path in PATHS] == [503, 200, 200, 200]


def test_hanging_loop_fails_probes_until_it_continues(get, client_server, monkeypatch):
    monkeypatch.setattr(server, "_HANG_TIMEOUT", 0.5)
    wait_until(lambda: [get(path)[0] for path in PATHS] == [503, 503, 200, 200])
    with serving(client_server):
        wait_until(lambda: [get(path)[0] for path in PATHS] == [200] * 4)
