"""The overrides of waitress's server, and the traps that they avoid."""

import json
import select
import socket
import tempfile
import threading
import time
import tracemalloc
from contextlib import ExitStack
from unittest.mock import Mock, patch

import pytest
from falcon.routing import CompiledRouter
from waitress import wasyncore
from waitress.adjustments import Adjustments

from counter.http import channel
from counter.http.channel import Channel
from counter.http.parser import Parser
from counter.http.threadless_waitress import ThreadlessServer
from counter.http.two_step_app import TwoStepApp
from service import http_parser, http_server
from service.sockets import listen
from tests.app.counter.http.cpu_time import cpu_time
from tests.app.counter.http.running_server import GET, close_waitress
from tests.waiting import TIMEOUT, wait_until

# If waitress renamed one of these, it would silently stop calling ours.
OVERRIDES = {
    Channel: {
        "parser_class",
        "task_class",
        "error_task_class",
        "received",
        "service",
        "handle_write",
        "del_channel",
    },
    ThreadlessServer: {"channel_class", "pull_trigger", "readable", "handle_accept"},
    Parser: {"received", "parse_header"},
    http_parser.BaseParser: {"received", "parse_header"},
    http_server._SingleRequestParser: {"connection_close"},
    http_server._Channel: {"parser_class", "handle_expt"},
    http_server.ListeningServer: {"accept"},
    http_server.HttpServer: {"channel_class", "readable", "handle_accept"},
}


@pytest.mark.parametrize("subclass", OVERRIDES)
def test_everything_overridden_exists_in_waitress(subclass):
    waitress_class = next(base for base in subclass.__mro__ if base.__module__.startswith("waitress."))
    overridden = {name for name in vars(subclass) if not name.startswith("__") and hasattr(waitress_class, name)}
    assert overridden == OVERRIDES[subclass]


def test_environment_is_complete(running):
    assert running.request("/url?a=b").status_and_body() == (200, b"http://test/url?a=b")


def test_error_inside_waitress_has_unknown_outcome(running):
    response = running.request("/invalid").read_response()
    assert (response.status, json.loads(response.body)["outcome"]) == (500, "unknown")
    assert response.headers["X-Request-Id"]


def test_no_worker_threads_are_started():
    with patch.object(threading.Thread, "start") as start:
        server = ThreadlessServer(TwoStepApp({}), listen(0), threading.Event(), is_shared=False)
    close_waitress(server)
    start.assert_not_called()


def test_unread_responses_block_nobody_and_use_no_file(running, monkeypatch):
    monkeypatch.setattr(tempfile, "TemporaryFile", Mock(side_effect=OSError("read-only file system")))
    size = 2 * Adjustments.outbuf_high_watermark
    client = running.connect()
    client.connection.sendall(GET % (b"/large?size=%d" % size) * 2)
    select.select([client.connection], [], [], TIMEOUT)
    assert running.request("/quick").status_and_body() == (200, b"quick")
    assert [len(client.read_response().body) for _ in range(2)] == [size, size]


def test_connection_does_not_keep_old_responses(running):
    client = running.connect()
    tracemalloc.start()
    try:
        for _ in range(200):
            client.send_request("/large")
            assert client.read_response().status == 200
        in_use, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert in_use < 50 * 64 * 1024


def test_headers_and_body_are_sent_together(running):
    with patch.object(wasyncore.dispatcher, "send", autospec=True, side_effect=wasyncore.dispatcher.send) as send:
        assert running.request("/quick").status_and_body() == (200, b"quick")
    assert send.call_count == 1


@pytest.mark.parametrize(("lifetime", "headers"), [(TIMEOUT, ["Keep-Alive"]), (0, ["close"])])
def test_http_1_0_gets_one_connection_header(running, monkeypatch, lifetime, headers):
    monkeypatch.setattr(channel, "_LIFETIME", (lifetime, lifetime))
    client = running.connect()
    client.connection.sendall(b"GET /quick HTTP/1.0\r\nConnection: keep-alive\r\n\r\n")
    assert client.read_response().headers.get_all("Connection") == headers


def test_loop_does_not_visit_idle_connections(stepped, connect):
    active, *_idle = [connect() for _ in range(20)]
    while len(stepped.active_channels) < 20:
        stepped.serve_once(TIMEOUT)
    active.send_request("/quick")
    with patch.object(Channel, "readable", autospec=True, side_effect=Channel.readable) as readable:
        stepped.serve_once(TIMEOUT)
    assert active.status_and_body() == (200, b"quick")
    assert len({call.args[0] for call in readable.call_args_list}) == 1


def test_kernel_does_not_visit_idle_connections(stepped, connect):
    def cost_of_rounds():
        return cpu_time(lambda: [stepped.serve_once(0) for _ in range(1000)])

    alone = cost_of_rounds()
    for _ in range(850):
        connect()
        stepped.serve_once(TIMEOUT)
    assert cost_of_rounds() < 5 * alone


def test_file_descriptor_above_the_limit_of_select_is_served(running):
    with ExitStack() as stack:
        for _ in range(1024):
            stack.enter_context(socket.socket())
        assert running.request("/quick").status_and_body() == (200, b"quick")


def test_pipelined_request_does_not_spin_the_loop(running):
    client = running.request("/slow")
    running.wait_for_slow_requests(1)
    client.send_request("/quick")
    [connection] = running.server.connections
    wait_until(lambda: connection.socket not in running.server._waitress._selector.get_map())
    running.slow_work[0].set_result(b"slow")
    assert [client.status_and_body(), client.status_and_body()] == [(200, b"slow"), (200, b"quick")]


def test_route_is_looked_up_once(running):
    with patch.object(CompiledRouter, "find", autospec=True, side_effect=CompiledRouter.find) as find:
        assert running.request("/quick").status_and_body() == (200, b"quick")
    assert find.call_count == 1


def test_urgent_data_does_not_wake_the_loop(stepped, connect):
    client = connect()
    stepped.serve_once(TIMEOUT)
    client.connection.send(b"!", socket.MSG_OOB)
    started_at = time.monotonic()
    stepped.serve_once(0.1)
    assert time.monotonic() - started_at >= 0.1


@pytest.mark.parametrize(("is_shared", "accepted"), [(False, Adjustments.connection_limit + 20), (True, 1)])
def test_one_round_accepts_all_unless_port_is_shared(stepped, connect, accepted):
    for _ in range(Adjustments.connection_limit + 20):
        connect()
    stepped.serve_once(TIMEOUT)
    assert len(stepped.active_channels) == accepted


def test_new_client_can_reuse_a_closed_file_descriptor(stepped, connect):
    connect()
    stepped.serve_once(TIMEOUT)
    [old] = stepped.active_channels.values()
    new = connect()
    old.handle_close()
    stepped.serve_once(TIMEOUT)
    new.send_request("/quick")
    stepped.serve_once(TIMEOUT)
    assert new.status_and_body() == (200, b"quick")


def test_app_answers_even_if_client_has_reset(stepped, connect, get_body):
    """Otherwise, an increment would be counted, but be missing from the metrics."""
    client = connect()
    stepped.serve_once(TIMEOUT)
    client.send_request("/quick")
    client.reset()
    while stepped.active_channels:
        stepped.serve_once(TIMEOUT)
    get_body.assert_called_once()
