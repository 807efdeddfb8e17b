"""Tests of the FUSE file system, with an in-memory server that can be down, and loses its sessions on restart."""

import errno
import os
import stat
from types import SimpleNamespace

import pytest
from nfs_rs import Client, FileType, FsStat, NfsNotFoundError, NfsOperationOutcomeError, NfsOSError

from local.nfs import filesystem
from local.nfs.filesystem import Filesystem


class Server:
    """A fake NFS server that stores files by path, and records all requests."""

    def __init__(self):
        self.files = {}
        self.requests = []
        self.down = False
        self.starts = 0
        self.responses_to_lose = 0  # this many of the next changes are applied, but their response is lost

    def connect(self, url, **_):
        assert url in ("nfs://server/", "nfs://server/export")
        if self.down:
            raise ConnectionRefusedError(errno.ECONNREFUSED, "refused")
        return FakeClient(self)


class FakeClient:
    def __init__(self, server):
        self.server = server
        self.start = server.starts

    def request(self, text):
        self.server.requests.append(text)
        if self.server.down:
            raise TimeoutError("deadline exceeded")
        if self.start != self.server.starts:
            raise NfsOperationOutcomeError(message="recovery=Retry")

    def lose_response(self):
        if self.server.responses_to_lose:
            self.server.responses_to_lose -= 1
            raise TimeoutError("deadline exceeded")

    def content(self, path):
        if path not in self.server.files:
            raise NfsNotFoundError(message="no such file", errno=errno.ENOENT)
        return self.server.files[path]

    def stat(self, path):
        self.request(f"stat {path}")
        kind, size = (FileType.DIRECTORY, 0) if path == "export" else (FileType.FILE, len(self.content(path)))
        return SimpleNamespace(
            type=kind, mode=0o640, nlink=1, uid=7, gid=8, size=size, used=size, atime=1, mtime=2, ctime=3
        )

    def scandir(self, path):
        return (SimpleNamespace(name=name.removeprefix(f"{path}/"), info=self.stat(name)) for name in self.server.files)

    def unlink(self, path):
        self.request(f"unlink {path}")
        self.content(path)
        del self.server.files[path]
        self.lose_response()

    def rename(self, old, new):
        self.server.files[new] = self.content(old)
        del self.server.files[old]

    def chmod(self, path, mode):
        self.request(f"chmod {path} {mode:o}")

    def chown(self, path, user, group):
        self.request(f"chown {path} {user} {group}")

    def truncate(self, path, size):
        self.server.files[path] = self.content(path)[:size]

    def fs_stat(self):
        return FsStat(1 << 20, 1 << 19, 1 << 18, 100, 50, 50, 0)

    def open(self, path, mode):
        self.request(f"open {path} {mode}")
        if mode == "ab":
            self.server.files.setdefault(path, b"")
        self.content(path)

        def write_at(data, offset):
            self.request(f"write {path}")
            if data == b"too much":
                raise NfsOSError(message="no space", errno=errno.ENOSPC)
            before = self.content(path)
            self.server.files[path] = before[:offset] + data + before[offset + len(data) :]
            self.lose_response()
            return len(data)

        def read_at(offset, size):
            self.request(f"read {path}")
            return self.content(path)[offset : offset + size]

        return SimpleNamespace(write_at=write_at, read_at=read_at, close=lambda: self.request(f"close {path}"))


@pytest.fixture
def server(monkeypatch):
    monkeypatch.setattr(filesystem, "RETRY_INTERVAL", 0.005)
    fake = Server()
    monkeypatch.setattr(Client, "connect", fake.connect)
    return fake


@pytest.fixture
def files(server):
    return Filesystem("server", "export", timeout=0.05, attempts=2, caller=lambda: (1, 2))


def test_names_attributes_and_space_come_from_server(server, files):
    server.files["export/a"] = b"x" * 513

    attributes = files.getattr("/a")
    assert (attributes["st_mode"], attributes["st_size"], attributes["st_blocks"]) == (stat.S_IFREG | 0o640, 513, 2)
    assert stat.S_ISDIR(files.getattr("/")["st_mode"])
    assert [name for name, *_ in files.readdir("/", 0)] == [".", "..", "a"]
    assert files.statfs("/")["f_bavail"] * 4096 == 1 << 18


def test_open_file_survives_restart_and_rename(server, files):
    handle = files.create("/part", 0o100600, os.O_RDWR)
    assert {"chmod export/part 600", "chown export/part 1 2"} <= set(server.requests)
    files.write("/part", b"abc", 0, handle)
    files.rename("/part", "/whole")
    server.starts += 1
    server.responses_to_lose = 1

    files.write("/whole", b"def", 3, handle)  # libfuse passes the file's current name

    assert files.read("/whole", 100, 0, handle) == b"abcdef"
    server.down = True
    files.release("/whole", handle)


def test_creating_existing_file_keeps_its_content(server, files):
    server.files["export/a"] = b"theirs"
    files.create("/a", 0o600, os.O_WRONLY)
    assert server.files["export/a"] == b"theirs"

    files.open("/a", os.O_WRONLY | os.O_TRUNC)
    assert server.files["export/a"] == b""


def test_error_from_server_is_not_retried(server, files):
    handle = files.create("/a", 0o600, os.O_WRONLY)

    with pytest.raises(OSError, match="no space") as error:
        files.write("/a", b"too much", 0, handle)

    assert error.value.errno == errno.ENOSPC
    assert server.requests.count("write export/a") == 1


def test_server_that_stays_down_causes_io_error(server, files):
    server.down = True
    with pytest.raises(OSError, match="Input/output") as error:
        files.getattr("/")
    assert error.value.errno == errno.EIO

    server.down = False
    assert files.getattr("/")


def test_retried_change_succeeds_after_lost_response(server, files):
    server.files["export/a"] = b""
    server.responses_to_lose = 1

    files.unlink("/a")

    assert server.requests == ["unlink export/a"] * 2
    with pytest.raises(OSError, match="no such file"):
        files.unlink("/a")
