"""The HTTP server, tested on a local port with a small app."""

import json
import socket
import time
from contextlib import closing
from types import SimpleNamespace

import pytest
from prometheus_client import generate_latest

from counter.http import channel, server
from tests.app.counter.http.running_server import GET, RunningServer
from tests.waiting import TIMEOUT, wait_until


def test_one_connection_serves_many_requests(running):
    client = running.request("/quick")
    response = client.read_response()
    assert (response.status, response.body) == (200, b"quick")
    names = ["Cache-Control", "Connection", "Content-Length", "Content-Type", "Date", "Server", "X-Request-Id"]
    assert sorted(response.headers) == names
    assert response.headers["Server"] == "waitress"
    for body in (b"one", b"two"):
        client.send_request("/quick", body=body)
        assert client.status_and_body() == (200, body)
    client.send_request("/quick", "Connection: close")
    assert client.status_and_body() == (200, b"quick")
    assert client.is_closed()


def test_pipelined_requests_are_answered_in_order(running):
    client = running.connect()
    quick = GET % (b"/quick?" + b"a" * 300)  # together longer than the server's buffer
    client.connection.sendall(GET % b"/slow" + quick * 500 + GET % b"/nothing" + GET % b"/quick")
    running.wait_for_slow_requests(1)
    running.slow_work[0].set_result(b"slow")
    responses = [client.read_response() for _ in range(503)]
    assert [response.status for response in responses] == [200] * 501 + [404, 200]
    assert responses[0].body == b"slow"
    assert len({response.headers["X-Request-Id"] for response in responses}) == 503, (
        "identical requests each get their own response"
    )


def test_waiting_clients_do_not_block_others(running):
    waiting = [running.request("/slow") for _ in range(300)]
    running.wait_for_slow_requests(300)
    assert running.request("/quick").status_and_body() == (200, b"quick")
    for work in running.slow_work:
        work.set_result(b"slow")
    assert [client.status_and_body() for client in waiting] == [(200, b"slow")] * 300


def test_client_that_reads_nothing_is_disconnected(running, monkeypatch):
    client = running.connect()
    client.connection.settimeout(0.1)
    with pytest.raises(TimeoutError):
        client.connection.sendall(GET % b"/large" * 1_000_000)
    assert running.request("/quick").status_and_body() == (200, b"quick")
    assert max(len(one.requests) * len(GET) + one.total_outbufs_len for one in running.server.connections) < 200_000
    monkeypatch.setattr(channel, "_IDLE_TIMEOUT", 0.1)
    wait_until(lambda: not running.server.connections)


@pytest.mark.parametrize("headers", [(), ("Connection: close",)])
def test_client_is_answered_after_sending_eof(running, monkeypatch, headers):
    monkeypatch.setattr(channel, "_ARRIVAL_TIMEOUT", TIMEOUT * 2)
    client = running.request("/slow")
    client.send_request("/quick", *headers)
    client.connection.shutdown(socket.SHUT_WR)
    running.wait_for_slow_requests(1)
    running.slow_work[0].set_result(b"slow")
    assert [client.status_and_body(), client.status_and_body()] == [(200, b"slow"), (200, b"quick")]
    assert client.is_closed()
    wait_until(lambda: not running.server.connections)


@pytest.mark.parametrize("headers", [(), ("Connection: close",)])
def test_disconnected_client_does_not_affect_others(running, headers):
    client = running.connect()
    client.send_request("/slow", *headers)
    running.wait_for_slow_requests(1)
    other = running.request("/slow")
    running.wait_for_slow_requests(2)
    client.close()
    # Both requests finish at the same moment, like the increments of one batch.
    running.server._waitress.trigger.pull_trigger(lambda: [work.set_result(b"slow") for work in running.slow_work])
    assert other.status_and_body() == (200, b"slow")


def test_rejected_client_can_read_error_while_sending(running, monkeypatch):
    monkeypatch.setattr(channel, "_ARRIVAL_TIMEOUT", 0.5)
    client = running.connect()
    client.connection.sendall(
        b"POST /quick HTTP/1.1\r\nHost: test\r\nContent-Length: 10000000\r\n\r\n" + bytes(10_000_000)
    )
    status, body = client.status_and_body()
    assert (status, "exceeds" in json.loads(body)["message"]) == (413, True)
    assert client.is_closed()
    wait_until(lambda: not running.server.connections)


def test_metrics_have_every_response_and_its_duration(running, monkeypatch):
    client = running.request("/slow")
    running.wait_for_slow_requests(1)
    time.sleep(0.1)
    monkeypatch.setattr(time, "time", lambda: 0.0)  # the node's clock is set back
    running.slow_work[0].set_result(b"slow")
    assert client.status_and_body() == (200, b"slow")
    client.connection.sendall(b"no request\r\n\r\n")
    assert client.status_and_body()[0] == 400
    metrics = generate_latest(running.metrics.registry).decode()
    assert 'counter_http_requests_total{code="200",route="/slow"} 1.0' in metrics
    assert 'counter_http_requests_total{code="400",route="other"} 1.0' in metrics
    assert 'counter_http_request_duration_seconds_bucket{le="0.1",route="/slow"} 0.0' in metrics
    assert 'counter_http_request_duration_seconds_bucket{le="5.0",route="/slow"} 1.0' in metrics


@pytest.mark.parametrize(
    ("limit", "sent"), [("_ARRIVAL_TIMEOUT", b"GET /quick HTTP/1.1\r\nHost: "), ("_IDLE_TIMEOUT", b"")]
)
def test_only_inactive_clients_are_disconnected_after_timeout(running, monkeypatch, limit, sent):
    waiting, slow = running.request("/slow"), running.connect()
    slow.connection.sendall(sent)
    monkeypatch.setattr(channel, limit, 0.1)
    assert slow.is_closed()
    running.slow_work[0].set_result(b"slow")
    assert waiting.status_and_body() == (200, b"slow")


def test_trickling_request_times_out(running, monkeypatch):
    monkeypatch.setattr(channel, "_ARRIVAL_TIMEOUT", 0.5)
    client = running.connect()
    client.connection.sendall(b"GET /quick?")

    def is_reset():
        try:
            client.connection.sendall(b"a")
        except ConnectionError:
            return True
        return False

    wait_until(is_reset)


def test_idle_connections_are_closed_when_crowded(running, monkeypatch):
    monkeypatch.setattr(server, "_CROWD_SIZE", 5)
    monkeypatch.setattr(channel, "_CROWDED_TIMEOUT", 0.1)
    idle = [running.connect() for _ in range(10)]
    wait_until(lambda: len(running.server.connections) <= 5)
    assert idle[0].is_closed()


def test_stopping_server_answers_waiting_clients(running):
    client, idle = running.request("/slow"), running.connect()
    running.wait_for_slow_requests(1)
    running.server.stop()
    wait_until(lambda: refuses_connections(running))
    running.slow_work[0].set_result(b"slow")
    response = client.read_response()
    assert (response.body, response.headers["Connection"]) == (b"slow", "close")
    assert client.is_closed()
    assert idle.is_closed()
    running.thread.join(TIMEOUT)
    assert not running.thread.is_alive()


def test_draining_server_serves_but_closes_connections(running, monkeypatch):
    monkeypatch.setattr(server, "_DRAIN_TIME", TIMEOUT)
    old = running.request("/quick")
    assert old.status_and_body() == (200, b"quick")
    running.server.stop()
    for client in (old, running.connect()):
        client.send_request("/quick")
        response = client.read_response()
        assert (response.body, response.headers["Connection"]) == (b"quick", "close")
        assert client.is_closed()
    running.server.stop()
    wait_until(lambda: refuses_connections(running))


def test_stopping_server_accepts_connections_during_drain_time(monkeypatch, clock):
    monkeypatch.setattr(server, "time", SimpleNamespace(monotonic=clock))
    monkeypatch.setattr(server, "_MIN_SHUTDOWN_TIME", 0.0)
    with RunningServer() as running:
        running.server.stop()
        for _ in range(4):
            clock.advance(1)
            wait_until(lambda: running.server._checked_at == clock.now)
        assert running.request("/quick").status_and_body() == (200, b"quick")


def test_new_connection_is_served_after_drain_time(running, monkeypatch):
    monkeypatch.setattr(server, "_MIN_SHUTDOWN_TIME", 2.0)
    client = running.connect()
    running.server.stop()
    wait_until(lambda: refuses_connections(running))
    running.thread.join(0.1)  # the server keeps running, because a request may be on its way
    client.send_request("/quick")
    assert client.status_and_body() == (200, b"quick")


def test_server_on_shared_port_stops_without_errors(running, monkeypatch):
    monkeypatch.setattr(server, "_MIN_SHUTDOWN_TIME", 2.0)  # on a busy machine, a request may lag behind its connection
    port = running.server._waitress.socket.dup()
    with RunningServer(port) as ending:
        ending.server.stop()
        while ending.thread.is_alive():
            with closing(running.request("/quick")) as client:
                assert client.status_and_body() == (200, b"quick")


def refuses_connections(running):
    try:
        running.connect().close()
    except ConnectionRefusedError:
        return True
    except ConnectionResetError:
        return False  # the port closed in the middle of this connection
    return False
