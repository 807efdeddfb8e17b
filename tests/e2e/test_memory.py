"""A replica's memory does not grow with the number of requests and connections. `make soak` runs a longer version."""

import http.client
import os
import socket
import struct
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from chaos import processes

pytestmark = pytest.mark.long

CONNECTIONS = int(os.environ.get("CONNECTIONS") or 1000)
CLIENTS = 8

# Limits for a replica's memory use, and for its growth after the warm-up, in bytes.
MAX_MEMORY = 100 * 1024 * 1024
MAX_GROWTH = 4 * 1024 * 1024

# How often the memory is measured, and how many of these measurements belong to the warm-up.
SAMPLES = 20
WARM_UP = 5

# The requests that are sent on each connection, each with its expected HTTP status.
REQUESTS = [
    *[(b"GET /static HTTP/1.1\r\nHost: test\r\n\r\n", 200)] * 4,
    *[(b"GET /increment HTTP/1.1\r\nHost: test\r\n\r\n", 200)] * 4,
    *[(b"GET /healthz HTTP/1.1\r\nHost: test\r\n\r\n", 200)] * 2,
    (b"GET /fetch HTTP/1.1\r\nHost: test\r\n\r\n", 200),
    (
        b"POST /increment HTTP/1.1\r\nHost: test\r\nIdempotency-Key: %(new)s\r\nContent-Length: 10000\r\n\r\n"
        + bytes(10_000),
        200,
    ),
    (b"GET /%(new)s HTTP/1.1\r\nHost: test\r\nX-Request-Id: %(new)s\r\nX-%(new)s: %(new)s\r\n\r\n", 404),
    (b"GET /static?%(new)s=" + b"x" * 10_000 + b" HTTP/1.1\r\nHost: test\r\n\r\n", 200),
    (b"GET /" + b"x" * 10_000 + b" HTTP/1.1\r\nHost: test\r\n\r\n", 404),
    (b"DELETE /increment HTTP/1.1\r\nHost: test\r\n\r\n", 405),
    (b"GET /increment HTTP/1.1\r\nHost: test\r\nIdempotency-Key: not %(new)s\r\n\r\n", 400),
    (b"GET /increment HTTP/1.1\r\nHost: test\r\nPurpose: prefetch\r\n\r\n", 403),
]


def test_memory_does_not_grow(system):
    pod = system.ready_pods("counter")[0]
    [process] = processes.of_pod(system, pod)
    address = pod["status"]["podIP"]
    measured = [memory(process)]
    with ThreadPoolExecutor(CLIENTS) as clients:
        for sample in range(1, SAMPLES + 1):
            for _ in clients.map(lambda number: use(address, number), range(CONNECTIONS // SAMPLES)):
                pass
            measured.append(memory(process))
            connections = sample * (CONNECTIONS // SAMPLES)
            print(
                f"{connections} connections, {connections * len(REQUESTS)} requests: {measured[-1] / 2**20:.1f} MiB",
                flush=True,
            )
    assert max(measured) < MAX_MEMORY
    assert max(measured[WARM_UP:]) < measured[WARM_UP] + MAX_GROWTH


def memory(process):
    """Return a process's resident memory, in bytes."""
    lines = Path(f"/proc/{process}/smaps_rollup").read_text().splitlines()
    return next(int(line.split()[1]) * 1024 for line in lines if line.startswith("Rss:"))


def use(address, number):
    """Open a connection, send all kinds of requests, and close it in one of three ways."""
    with closing(socket.create_connection((address, 8080), timeout=10)) as connection:
        received = statuses(connection)
        for request, status in REQUESTS:
            connection.sendall(request.replace(b"%(new)s", uuid.uuid4().hex.encode()))
            assert next(received) in (status, 503)  # with this many requests, etcd may time out occasionally
        if number % 3 == 0:
            connection.shutdown(socket.SHUT_WR)
            assert list(received) == []
        elif number % 3 == 1:
            connection.sendall(b"no request\r\n\r\n")
            assert list(received) == [400]
        else:  # reset the connection while a response and a request are both in progress
            connection.sendall(b"GET /increment HTTP/1.1\r\nHost: test\r\n\r\n" * 2 + b"POST /increment")
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def statuses(connection):
    """Yield the status of each response until the connection is closed."""
    with connection.makefile("rb") as received:
        while line := received.readline():
            headers = http.client.parse_headers(received)
            received.read(int(headers["Content-Length"]))
            yield int(line.split()[1])
