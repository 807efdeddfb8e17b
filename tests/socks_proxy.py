"""A SOCKS 5 proxy (RFC 1928) that requires a password (RFC 1929), and resolves host names that DNS does not know."""

import select
import socket
import threading
from contextlib import contextmanager, suppress
from socketserver import StreamRequestHandler, ThreadingTCPServer

_WITH_PASSWORD = b"\x05\x02"
_CONNECT_TO_NAME = b"\x05\x01\x00\x03"
_CONNECTED = b"\x05\x00\x00\x01" + bytes(6)


@contextmanager
def socks_proxy(routes):
    """Yield the proxy's URL. `routes` maps each (host name, port) pair to the HOST:PORT to connect to."""

    class Handler(StreamRequestHandler):
        rbufsize = 0

        def handle(self):
            self.rfile.read(1), self.read_field()  # the version, and the methods that the client knows
            self.wfile.write(_WITH_PASSWORD)
            assert (self.rfile.read(1), self.read_field(), self.read_field()) == (b"\x01", b"me", b"open sesame")
            self.wfile.write(b"\x01\x00")
            assert self.rfile.read(4) == _CONNECT_TO_NAME
            host, port = routes[self.read_field().decode(), int.from_bytes(self.rfile.read(2))].split(":")
            with socket.create_connection((host, int(port))) as target, suppress(ConnectionError):
                self.wfile.write(_CONNECTED)
                _relay(self.connection, target)

        def read_field(self):
            return self.rfile.read(self.rfile.read(1)[0])

    with ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        try:
            yield f"socks5://me:open%20sesame@127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


def _relay(first, second):
    other_end = {first: second, second: first}
    while True:
        for readable in select.select([first, second], [], [])[0]:
            if not (data := readable.recv(65536)):
                return
            other_end[readable].sendall(data)
