"""The cost and the timeouts of one connection, on a server whose loop the test runs round by round."""

import select
import time
from unittest.mock import patch

import pytest

from counter.http import channel
from counter.http.parser import Parser
from tests.app.counter.http.running_server import GET
from tests.waiting import TIMEOUT, wait_until

# The response is larger than the kernel's buffers.
HUGE = GET % b"/large?size=30000000"


@pytest.fixture
def client(connect):
    return connect()


@pytest.fixture
def connection(stepped, client):
    """The server's end of the client's connection."""
    stepped.serve_once(TIMEOUT)
    [connection] = stepped.active_channels.values()
    return connection


def times_out_after(connection, seconds, *, is_crowded=False):
    return connection.has_timed_out(time.monotonic() + seconds, is_crowded=is_crowded)


@pytest.mark.usefixtures("connection")
@pytest.mark.parametrize("first", [HUGE, b"invalid\r\n\r\n"])
def test_parsing_stops_at_unread_response_or_error(stepped, client, first):
    client.connection.sendall(first + GET % b"/quick" * 200)
    with patch.object(Parser, "parse_header", autospec=True, side_effect=Parser.parse_header) as parse_header:
        for timeout in (TIMEOUT, 0, 0):
            stepped.serve_once(timeout)
    assert parse_header.call_count == 1


def test_late_loop_does_not_time_out_request(stepped, client, connection, get_body):
    client.connection.sendall(b"GET /quick HTTP/1.1\r\nHost: test\r\nContent-Length: 30000\r\n\r\n" + bytes(30_000))
    while not get_body.called:
        select.select([connection.socket], [], [], TIMEOUT)
        assert not times_out_after(connection, 60, is_crowded=True)
        stepped.serve_once(TIMEOUT)
    assert times_out_after(connection, 60, is_crowded=True)


def test_late_loop_does_not_time_out_response(stepped, client, connection):
    client.connection.sendall(HUGE)
    stepped.serve_once(TIMEOUT)
    wait_until(lambda: stepped.serve_once(0) or times_out_after(connection, 60, is_crowded=True))
    while times_out_after(connection, 60, is_crowded=True):
        assert client.connection.recv(1 << 20)
    assert connection.is_busy()


def test_rejected_client_times_out_while_sending(stepped, client, connection):
    client.connection.sendall(b"invalid\r\n\r\n" + bytes(30_000))
    stepped.serve_once(TIMEOUT)
    assert times_out_after(connection, 11)


def test_idle_connection_outlasts_load_balancers(connection):
    assert not times_out_after(connection, 610)
    assert times_out_after(connection, 700)


@pytest.mark.parametrize("reads", [[GET % b"/quick" + b"\r\n"], [GET % b"/quick", b"\r", b"\n"]])
def test_empty_line_leaves_connection_idle(stepped, client, connection, reads):
    for data in reads:
        client.connection.sendall(data)
        stepped.serve_once(TIMEOUT)
    assert client.status_and_body() == (200, b"quick")
    assert not connection.is_busy()
    assert not times_out_after(connection, 60)


@pytest.mark.usefixtures("connection")
def test_reset_after_expect_logs_nothing(stepped, client, caplog):
    client.send_request("/quick", "Expect: 100-continue", body=b"{}")
    client.reset()
    while stepped.active_channels:
        stepped.serve_once(TIMEOUT)
    assert caplog.text == ""


def test_expired_connection_answers_all_pipelined_requests(running, monkeypatch):
    monkeypatch.setattr(channel, "_LIFETIME", (0.0, 0.0))
    request = b"GET /quick HTTP/1.1\r\nHost: test\r\nX: ".ljust(1020, b"x") + b"\r\n\r\n"
    client = running.connect()
    client.connection.sendall(request * 12 + b"\r\n")  # the server's first read ends between two requests
    assert [client.read_response().headers["Connection"] for _ in range(12)] == ["keep-alive"] * 11 + ["close"]
    assert client.is_closed()
