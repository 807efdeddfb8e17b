"""Properties that hold for whatever a client sends to the real app."""

import http.client
import io
import json
import random
import socket
from contextlib import closing, suppress
from itertools import pairwise

import pytest

from counter.http.api import create_app
from tests.app.counter.http.cpu_time import cpu_time
from tests.waiting import TIMEOUT


def request(start, headers="", body=""):
    return f"{start} HTTP/1.1\r\nHost: test\r\n{headers}Content-Length: {len(body)}\r\n\r\n{body}".encode()


def chunked(body):
    return f"GET /static HTTP/1.1\r\nHost: test\r\nTransfer-Encoding: chunked\r\n\r\n{body}".encode()


# Requests with the statuses of their responses.
VALID = [
    (request("GET /static"), [200]),
    (request("GET /healthz"), [200]),
    (request("GET /nothing"), [404]),
    (request("GET /fetch/orders") + b"\r\n", [200]),
    (b"\r\n\r\n" + request("POST /increment", "Idempotency-Key: a\r\n"), [200]),
    (request("POST /increment", body='\r\n\r\n{"by": 2}'), [400]),
    (request("PUT /static", body=request("GET /static").decode()), [405]),
    (request("GET /static", body=" " * 9000), [200]),
    (request("GET /static", "Expect: 100-continue\r\n"), [100, 200]),
    (request("POST /increment", "Expect: 100-continue\r\n", "limit=2"), [100, 400]),
    (b"GET /static HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", [200]),
]
# The server closes the connection after these.
LAST = [
    (request("GET /static", "Connection: close\r\n"), [200]),
    (chunked("2;a=b\r\n\r\n\r\n1\r\n.\r\n0\r\nX-Sum: 1\r\n\r\n"), [200]),
]


def form(parameter="", name=""):
    body = f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n\r\n--b--'
    return request("POST /increment", f'Content-Type: multipart/form-data; boundary=b; a="{parameter}"\r\n', body)


@pytest.fixture
def replica_timeout():
    return TIMEOUT


@pytest.fixture
def stepped_app(dependencies):
    return create_app(dependencies)


def exchange(server, pieces):
    """Send each piece before another round of the loop, and return the status and the body of each response."""
    received = b""
    with closing(socket.create_connection(server.socket.getsockname())) as client:
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while not server.active_channels:
            server.serve_once(TIMEOUT)
        for piece in pieces:
            client.sendall(piece)
            server.serve_once(0)
        client.shutdown(socket.SHUT_WR)
        while server.active_channels:
            with suppress(BlockingIOError):
                received += client.recv(1 << 20, socket.MSG_DONTWAIT)
            server.serve_once(TIMEOUT)
        with client.makefile("rb") as rest:
            stream = io.BytesIO(received + rest.read())
    return [
        (int(line.split()[1]), stream.read(int(http.client.parse_headers(stream).get("Content-Length", 0))))
        for line in stream
    ]


def cut(data, generator):
    """Cut bytes at a few or at many random positions."""
    positions = generator.choices(range(len(data)), k=generator.choice([1, 10, 500]))
    return [data[start:end] for start, end in pairwise(sorted({0, *positions, len(data)}))]


def test_responses_do_not_depend_on_reads(stepped):
    for seed in range(100):
        generator = random.Random(seed)
        sequence = [*generator.choices(VALID, k=generator.randrange(6)), generator.choice(VALID + LAST)]
        expected = [response for data, _ in sequence for response in exchange(stepped, [data])]
        assert [status for status, _ in expected] == [status for _, statuses in sequence for status in statuses]
        assert exchange(stepped, cut(b"".join(data for data, _ in sequence), generator)) == expected, f"{seed=}"


def test_random_bytes_get_json_error_or_nothing(stepped, caplog):
    statuses = set()
    for seed in range(200):
        generator = random.Random(seed)
        data = generator.randbytes(generator.choice([1, 100, 20_000])) + generator.choice([b"", b"\r\n\r\n"])
        for status, body in exchange(stepped, cut(data, generator)):
            assert json.loads(body)["outcome"] == "not_counted", f"{seed=}"
            statuses.add(status)
    assert {400} <= statuses <= {400, 431}
    assert caplog.text == ""


def test_damaged_requests_cause_no_internal_error(stepped, caplog):
    for seed in range(1000):
        generator = random.Random(seed)
        data = bytearray(generator.choice(VALID + LAST)[0])
        start = generator.randrange(len(data))
        data[start : start + generator.randrange(3)] = generator.randbytes(generator.randrange(3))
        for status, body in exchange(stepped, [data]):
            assert status < 400 or json.loads(body)["outcome"] == "not_counted", f"{seed=}"
    assert caplog.text == ""


@pytest.mark.parametrize("place", ["parameter", "name"])
def test_semicolons_in_form_cost_like_letters(stepped, place):
    def cost(character):
        return cpu_time(lambda: exchange(stepped, [form(**{place: character * 7900})]))

    assert cost(";") < 10 * cost("a")
