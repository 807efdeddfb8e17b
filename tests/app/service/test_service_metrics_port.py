import json
import socket
import urllib.request
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection

from prometheus_client import CollectorRegistry, Gauge

from service.certificate_expiry import own_deadlines
from service.metrics_port import serve_metrics
from tests.app.identities import Flaw

CERTIFICATE = "ha_counter_certificate_expiry_timestamp_seconds"
DUE = "ha_counter_certificate_due_timestamp_seconds"


class Status:
    def on_get(self, _request, response):
        response.data = b'{"well": true}'


def test_metrics_port_serves_metrics_status_and_health(unused_port):
    registry = CollectorRegistry()
    Gauge("something", "It is there.", registry=registry).set(3)
    serve_metrics(unused_port, registry, None, {"/status": Status()})

    def get(path, host="127.0.0.1"):
        with urllib.request.urlopen(f"http://{host}:{unused_port}{path}", timeout=60) as response:
            return response.read()

    assert b"something 3.0" in get("/metrics")
    assert json.loads(get("/status")) == {"well": True}
    assert json.loads(get("/healthz")) == json.loads(get("/healthz", host="[::1]")) == {"status": "ok"}
    assert registry.get_sample_value(CERTIFICATE) is None


def test_metrics_show_when_certificate_expires(identities, unused_ports, caplog):
    identity, registry = identities.make("backup"), CollectorRegistry()
    serve_metrics(unused_ports[0], registry, identity, {})
    assert registry.get_sample_value(CERTIFICATE) == own_deadlines(identity).expires_at
    assert registry.get_sample_value(DUE) == own_deadlines(identity).due_at
    assert caplog.text == ""

    identity, registry = identities.make("backup", Flaw.EXPIRED), CollectorRegistry()
    serve_metrics(unused_ports[1], registry, identity, {})
    assert f"the certificate in {identity.folder} would be rejected by peers: certificate has expired. " in caplog.text
    assert registry.get_sample_value(CERTIFICATE) == registry.get_sample_value(DUE) == 0


def test_probes_are_answered_beside_thousand_idle_connections(unused_port):
    serve_metrics(unused_port, CollectorRegistry(), None, {})

    def probe(connection):
        connection.request("GET", "/healthz")
        return connection.getresponse().read()

    with ExitStack() as stack:
        # The kubelet connects from a different address than the idle clients, and is slow to send its request.
        kubelet = stack.enter_context(closing(HTTPConnection("::1", unused_port, timeout=60)))
        kubelet.connect()
        for number in range(1000):
            idle = stack.enter_context(socket.create_connection(("127.0.0.1", unused_port), 60))
            idle.sendall(b"GET /metr" * (number % 2))
        neighbor = stack.enter_context(closing(HTTPConnection("127.0.0.1", unused_port, timeout=60)))
        assert probe(neighbor) == probe(kubelet) == b'{"status": "ok"}'


def test_error_does_not_quote_a_header(unused_port):
    serve_metrics(unused_port, CollectorRegistry(), None, {})
    with socket.create_connection(("127.0.0.1", unused_port), 60) as connection, connection.makefile("rb") as stream:
        connection.sendall(b"GET /metrics HTTP/1.1\r\nAuthorization: Bearer s3cret\n\r\nHost: a\r\n\r\n")
        answer = stream.read()
    assert (b" 400 " in answer, b"s3cret" in answer) == (True, False)


def test_client_with_urgent_data_is_disconnected(unused_port):
    serve_metrics(unused_port, CollectorRegistry(), None, {})
    with socket.create_connection(("127.0.0.1", unused_port), 60) as connection, suppress(ConnectionResetError):
        connection.send(b"!", socket.MSG_OOB)
        assert connection.recv(1) == b""


def test_connection_gets_only_one_response(unused_port):
    """Responses that a client does not read would pile up on the disk."""
    serve_metrics(unused_port, CollectorRegistry(), None, {})
    with socket.create_connection(("127.0.0.1", unused_port), 60) as connection, connection.makefile("rb") as stream:
        request = b"GET /metrics HTTP/1.1\r\nHost: a\r\n"
        connection.sendall((request + b"\r\n") * 20 + request + b"Connection: close\r\n\r\n")
        assert stream.read().count(b"HTTP/1.1 200") == 1
