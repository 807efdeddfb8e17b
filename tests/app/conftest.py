import itertools
import os

import pytest

from tests import ports
from tests.app.counter.in_memory_etcd import InMemoryEtcd
from tests.app.fake_http_server import FakeHttpServer
from tests.app.identities import Identities
from tests.servers import close_servers  # noqa: F401


class Clock:
    """A fake clock that moves only when a test advances it."""

    now = 1000.0

    def __call__(self):
        return self.now

    def advance(self, seconds):
        self.now += seconds


@pytest.fixture
def clock():
    return Clock()


@pytest.fixture
def store():
    return InMemoryEtcd()


@pytest.fixture
def server():
    with FakeHttpServer() as server:
        yield server


@pytest.fixture
def identities(tmp_path):
    (folder := tmp_path / "identities").mkdir()
    return Identities(folder)


@pytest.fixture
def fsync_calls(tmp_path, monkeypatch):
    """Record each os.fsync call as the file's inode and the contents of `tmp_path` at that time."""
    calls = []
    monkeypatch.setattr(os, "fsync", lambda file: calls.append((os.fstat(file).st_ino, sorted(tmp_path.iterdir()))))
    return calls


@pytest.fixture
def unused_ports():
    """Three TCP ports of 127.0.0.1 that nothing listens on."""
    return list(itertools.islice(ports.unused_ports(), 3))


@pytest.fixture
def unused_port(unused_ports):
    return unused_ports[0]
