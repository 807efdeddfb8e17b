import asyncio
import errno
import socket
import ssl
from concurrent.futures import Future
from contextlib import contextmanager, suppress

import pytest

from service.tls import Identity
from service.tls_proxy import start_tls_proxy
from tests.app.fake_http_server import Answer, FakeHttpServer
from tests.app.identities import Flaw, Identities
from tests.waiting import wait_until

# The address at which others reach this pod. The server behind the proxy listens at 127.0.0.1.
POD_IP = "::1"  # macOS has no 127.0.0.2

REQUEST = b"GET /a HTTP/1.0\r\n\r\n"


@pytest.fixture(autouse=True)
def close_proxies(monkeypatch):
    """Have proxies serve until the test ends, and not forever."""
    end_of_test = Future()

    async def serve(server):
        await asyncio.wrap_future(end_of_test)
        server.close()

    monkeypatch.setattr(asyncio.Server, "serve_forever", serve)
    yield
    end_of_test.set_result(None)


@pytest.fixture
def server_behind_proxy(identities):
    with behind_proxy(identities.make("backup")) as server:
        yield server


@contextmanager
def behind_proxy(identity):
    """Start a server behind a proxy that accepts members and the controller."""
    while True:
        with FakeHttpServer({"GET /a": Answer(b"the answer")}) as server:
            try:
                address = start_tls_proxy(identity, POD_IP, server.port, ("root", "controller"))
            except OSError as error:
                if error.errno == errno.EADDRINUSE:  # another test uses this port at POD_IP
                    continue
                raise
            assert address == "127.0.0.1"
            yield server
            return


def send_request(server, client, request=REQUEST):
    """Send a request over TLS, and return everything that the client receives."""
    context = client.client_context if isinstance(client, Identity) else client
    with (
        socket.create_connection((POD_IP, server.port), 10) as connection,
        context.wrap_socket(connection, server_hostname="backup") as encrypted,
    ):
        encrypted.sendall(request)
        return read_all(encrypted)


def read_all(connection):
    blocks = []
    with suppress(ConnectionError, ssl.SSLError):  # the proxy closes a connection that it refuses
        while block := connection.recv(1 << 16):
            blocks.append(block)
    return b"".join(blocks)


@pytest.mark.parametrize("role", ["root", "controller"])
def test_large_request_and_response_pass_unchanged(server_behind_proxy, identities, role):
    body = bytes(range(256)) * (1 << 15)
    server_behind_proxy.answers["POST /a"] = Answer(body)
    request = b"POST /a HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)
    assert send_request(server_behind_proxy, identities.make(role), request).endswith(b"\r\n\r\n" + body)
    assert server_behind_proxy.bodies == [body]


@pytest.mark.parametrize(
    ("role", "flaw", "reason"),
    [
        ("counter", None, "the certificate of 'counter' is not accepted here: the role must be root or controller"),
        ("root", Flaw.EXPIRED, "certificate has expired"),
        ("root", Flaw.UNKNOWN_AUTHORITY, "unable to get local issuer certificate"),
    ],
)
def test_unaccepted_certificate_is_refused_and_logged(server_behind_proxy, identities, caplog, role, flaw, reason):
    assert send_request(server_behind_proxy, identities.make(role, flaw)) == b""
    wait_until(lambda: f"refused a connection: {reason}" in caplog.text)
    assert server_behind_proxy.requests == []


@pytest.mark.parametrize("intermediate_days", [0, 3])
def test_renewed_certificates_are_used_by_both_ends(tmp_path, intermediate_days):
    identities = Identities(tmp_path, intermediate_days=intermediate_days)
    own, client = identities.make("backup", Flaw.EXPIRED), identities.make("root", Flaw.EXPIRED)
    with behind_proxy(own) as server:
        with pytest.raises(ssl.SSLError, match="certificate has expired"):
            send_request(server, client)

        identities.renew(own, "backup")
        identities.renew(client, "root")

        assert send_request(server, client).endswith(b"the answer")


def test_client_without_certificate_is_refused_and_logged(server_behind_proxy, identities, caplog):
    assert (
        send_request(server_behind_proxy, ssl.create_default_context(cafile=str(identities.make("root").authorities)))
        == b""
    )
    wait_until(lambda: "refused a connection: peer did not return a certificate" in caplog.text)
    assert server_behind_proxy.requests == []


def test_plain_http_request_is_refused_and_logged(server_behind_proxy, caplog):
    with socket.create_connection((POD_IP, server_behind_proxy.port), 10) as connection:
        connection.sendall(REQUEST)
        assert b"the answer" not in read_all(connection)
    wait_until(lambda: "refused a connection: http request" in caplog.text)
    assert server_behind_proxy.requests == []


def test_tcp_probe_is_not_logged(server_behind_proxy, identities, caplog):
    socket.create_connection((POD_IP, server_behind_proxy.port), 10).close()
    assert send_request(server_behind_proxy, identities.make("root"))
    assert caplog.text == ""


def test_without_identity_no_proxy_is_started(unused_port):
    assert start_tls_proxy(None, POD_IP, unused_port, ("root",)) == ""
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((POD_IP, unused_port), 10)
