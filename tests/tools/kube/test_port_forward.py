"""Failures of exec and port forwards, against an API server on loopback. `tests/e2e` covers the successful cases."""

import base64
import hashlib
import socket
import struct
import threading

import pytest

from ha_counter.errors import CommandError
from tests.api_server import write_kubeconfig
from tests.app.fake_http_server import Answer, FakeHttpServer
from tools.kube.kube import Kube

GUID = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11"  # RFC 6455
DATA, ERROR = b"\x00", b"\x01"


def client_of(port, folder):
    """Return a client of the cluster whose API server listens at this port."""
    kube = Kube("test", write_kubeconfig(folder, f"http://127.0.0.1:{port}"))
    kube._kinds["v1"] = {"Pod": {"name": "pods", "namespaced": True}}
    return kube


def frame(channel, data):
    return struct.pack("!BB", 0x82, len(data) + 1) + channel + data


def refuse(listener):
    """Accept a WebSocket connection, and report on its error channel that nothing listens on the pod's port."""
    connection, _ = listener.accept()
    with connection:
        request = connection.recv(65536)
        assert request.startswith(b"GET /api/v1/namespaces/app/pods/web/portforward?ports=8080 ")
        [key] = [line[19:] for line in request.split(b"\r\n") if line.lower().startswith(b"sec-websocket-key: ")]
        accepted = base64.b64encode(hashlib.sha1(key + GUID).digest())
        connection.sendall(
            b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
            b"Sec-WebSocket-Accept: " + accepted + b"\r\n\r\n"
        )
        number = struct.pack("<H", 8080)
        connection.sendall(frame(DATA, number) + frame(ERROR, number) + frame(ERROR, b"connection refused"))


def test_closed_pod_port_gives_reason(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        server = threading.Thread(target=refuse, args=[listener])
        server.start()
        forward = client_of(listener.getsockname()[1], tmp_path).forward("app", "web", 8080)

        assert forward.socket(8080).recv(100) == b""
        assert forward.error(8080) == "connection refused"
        forward.close()
        server.join()


def test_missing_pod_is_named(tmp_path):
    expected = r"^Pod app/web: port 8080 can't be reached: nothing here$"
    with FakeHttpServer() as server, pytest.raises(CommandError, match=expected):
        client_of(server.port, tmp_path).forward("app", "web", 8080)


def test_missing_permission_is_named(tmp_path):
    request = "GET /api/v1/namespaces/app/pods/web/exec?container=app&command=date&stdout=true&stderr=true"
    expected = r"can't run date: forbidden. You need the permissions `get` and `create` on pods/exec$"
    with (
        FakeHttpServer({request: Answer(b'{"message": "forbidden"}', 403)}) as server,
        pytest.raises(CommandError, match=expected),
    ):
        client_of(server.port, tmp_path).execute("app", "web", "app", ["date"])
