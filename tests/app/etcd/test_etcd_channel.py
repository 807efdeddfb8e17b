"""The keepalive pings that detect a lost member."""

import socket
import threading
from contextlib import suppress
from itertools import islice

from etcd import channel
from etcd.endpoints import Endpoint
from etcd.errors import EtcdUnavailableError
from etcd.member import MemberClient

# HTTP/2 frames (RFC 9113): the length of the content in 3 bytes, type, flags, and the stream in 4 bytes.
SETTINGS = bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])
PING_ANSWER = bytes([0, 0, 8, 6, 1, 0, 0, 0, 0])
PING = PING_ANSWER[3]
PREFACE_BYTES = 24


def answered_pings(connection):
    """Answer a client's pings and nothing else, as a member does on a watch without events."""
    connection.sendall(SETTINGS)
    frames = connection.makefile("rb")
    frames.read(PREFACE_BYTES)
    while header := frames.read(len(PING_ANSWER)):
        content = frames.read(int.from_bytes(header[:3], "big"))
        if header[3] == PING:
            connection.sendall(PING_ANSWER + content)
            yield content


def test_idle_watch_keeps_pinging(monkeypatch):
    options = {**dict(channel._OPTIONS), "grpc.keepalive_time_ms": 20}
    monkeypatch.setattr(channel, "_OPTIONS", tuple(options.items()))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        watch = MemberClient(Endpoint("127.0.0.1", listener.getsockname()[1])).watch(1, cluster=1)

        def follow():
            with suppress(EtcdUnavailableError):
                list(watch)

        follower = threading.Thread(target=follow)
        follower.start()
        connection, _ = listener.accept()
        connection.settimeout(10)
        with connection:
            # By default, gRPC sends two pings and then waits for a minute.
            assert len(list(islice(answered_pings(connection), 3))) == 3
        watch.close()
        follower.join()
