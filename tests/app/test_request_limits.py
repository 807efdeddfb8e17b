"""Bad requests to every HTTP port of the replica, the controller and the backup service, which run as processes."""

import signal
import socket
import subprocess
import sys
from contextlib import ExitStack, suppress
from itertools import islice

import pytest

from tests.app.environments import BACKUP, CONTROLLER, COUNTER
from tests.ports import unused_ports
from tests.waiting import TIMEOUT, wait_until

KIB = 1024
POST = b"POST /unknown HTTP/1.1\r\nHost: a\r\nConnection: close\r\n"
SLOPPY_POST = POST.replace(b"Host: a", b"Host: :80") + b"Content-Type: a\r\nContent-Type: b\r\n"
CHUNKED = POST + b"Transfer-Encoding: chunked\r\n\r\n"


def with_headers_of(size):
    return (POST + b"X: ").ljust(size - 4, b"a") + b"\r\n\r\n"


def with_length(size):
    return POST + b"Content-Length: %d\r\n\r\n" % size


# Each request with its status. The server reads all these bytes, so it closes the connection without a reset.
STATUSES = {
    "the largest headers": (with_headers_of(16 * KIB - 1), 404),
    "larger headers": (with_headers_of(16 * KIB), 431),
    "the largest body": (with_length(64 * KIB - 1) + bytes(64 * KIB - 1), 404),
    "a larger body": (with_length(64 * KIB), 413),
    "a larger body in chunks": (CHUNKED + b"fffff\r\n".ljust(64 * KIB, b"a"), 413),
    "a chunk size without an end": (CHUNKED + b"0" * (8 * KIB + 1), 413),
    "a trailer without an end": (CHUNKED + b"0\r\n" + b"a" * (16 * KIB + 1), 431),
    "harmless mistakes": (SLOPPY_POST + b"\r\n", 404),
    "a long invalid Host": (POST.replace(b"Host: a", b"Host: " + b"a|" * 8000) + b"\r\n", 404),
    "many content types": (SLOPPY_POST + b"Content-Type:\r\n" * 1000 + b"\r\n", 404),
    "harmless mistakes, and a second Host": (SLOPPY_POST + b"Host: :80\r\n\r\n", 400),
    "harmless mistakes, and two lengths": (SLOPPY_POST + b"Content-Length: 0\r\n" * 2 + b"\r\n", 400),
    "harmless mistakes, and a folded header": (SLOPPY_POST + b" c\r\n\r\n", 400),
    "harmless mistakes, and a bad chunk": (SLOPPY_POST + b"Transfer-Encoding: chunked\r\n\r\nx\r\n", 400),
    # Regular expressions that backtrack would take minutes for the first of these.
    "a URL of digits": (b"GET a://" + b"1" * 16_000 + b" x y\r\n\r\n", 400),
    "a URL of words": (b"GET http://" + b"a" * 8000 + b"://" + b"b" * 8000 + b" x y\r\n\r\n", 400),
    "a value of spaces": (POST + b"X:" + b" " * 16_000 + b"\x01\r\n\r\n", 400),
    "a value of many lines": (POST + b"X:" + b"\r\n " * 5000 + b"\x01\r\n\r\n", 400),
}

# waitress would write these bodies to a temporary file.
UPLOADS = (with_length(200 << 20) + bytes(2 << 20), CHUNKED + b"fffffff\r\n" + bytes(2 << 20))

# The kernel ends the process if a file grows beyond 4 KiB, which is enough for the backup service's own files.
WITHOUT_DISK = """
import resource, signal, sys
sys.dont_write_bytecode = True
signal.signal(signal.SIGXFSZ, signal.SIG_DFL)
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
resource.setrlimit(resource.RLIMIT_FSIZE, (4096, 4096))
"""

WITHOUT_KUBERNETES = """
from kubernetes import client, config
config.load_incluster_config = lambda: client.Configuration.set_default(client.Configuration("http://127.0.0.1:1"))
"""


@pytest.mark.parametrize(
    ("program", "variable"),
    [
        *((program, name) for program in ("counter", "controller", "backup") for name in ("PORT", "METRICS_PORT")),
        ("counter", "LOOPBACK_PORT"),
    ],
)
def test_port_refuses_slow_and_oversized_requests(tmp_path, program, variable):
    ports = dict(zip(["PORT", "METRICS_PORT", "LOOPBACK_PORT", "PEER_PORT"], islice(unused_ports(), 4), strict=True))
    port = ports[variable]
    with ExitStack() as stack:
        process = stack.enter_context(start(program, tmp_path, ports))
        stack.callback(process.kill)
        wait_until(lambda: process.poll() is not None or is_listening(port), timeout=60)

        for upload in UPLOADS:
            with suppress(ConnectionError):
                status_of(upload, port)
        assert process.poll() != -signal.SIGXFSZ, "a body was written to disk"
        for description, (request, status) in STATUSES.items():
            assert status_of(request, port) == status, description


def start(program, folder, ports):
    variables = {
        **BACKUP | CONTROLLER | COUNTER,
        **{name: str(port) for name, port in ports.items()},
        **{"MY_POD_IP": "127.0.0.1", "ETCD_ENDPOINTS": "http://127.0.0.1:1"},
        **{"SNAPSHOTS_DIR": str(folder), "SCRATCH_DIR": str(folder)},
        "MAX_UPLOAD_BYTES": str(8 * KIB),  # the port for uploads then has the same limit as the others
    }
    setup = (WITHOUT_KUBERNETES if program == "controller" else "") + WITHOUT_DISK
    script = f"from {program}.__main__ import main\n{setup}\nmain()"
    # pytest's capture file is on the disk, too.
    output = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    return subprocess.Popen([sys.executable, "-c", script], env=variables, **output)


def is_listening(port):
    with socket.socket() as connection:
        return connection.connect_ex(("127.0.0.1", port)) == 0


def status_of(request, port):
    """Return the status of the response, or None if the connection is closed without one."""
    with socket.create_connection(("127.0.0.1", port), TIMEOUT) as connection, connection.makefile("rb") as response:
        connection.sendall(request)
        status_line = response.readline()
    return int(status_line.split()[1]) if status_line else None
