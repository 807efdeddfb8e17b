"""Fixtures for tests in every folder."""

import os
import shlex
import shutil
import signal

import pytest

from service.sockets import raise_open_file_limit
from tests.app.fake_http_server import FakeHttpServer


def pytest_configure():
    raise_open_file_limit()  # some tests open hundreds of connections
    for name in [name for name in os.environ if name.startswith("ETCD")]:
        del os.environ[name]  # the tests' etcd and etcdctl would take it for a flag


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Yield a function that puts a stub script on PATH, and returns the script's path. All stubs share one folder.

    `accepts` is a list of extended regular expressions. The stub joins its arguments with spaces, and rejects the call
    unless one expression matches the whole string. A rejected call fails the test, even if the test expects the program
    to fail. A stub without `accepts` must check its arguments itself.
    """
    (folder := tmp_path / "programs").mkdir()
    monkeypatch.setenv("PATH", str(folder), prepend=os.pathsep)
    grep, refused = shutil.which("grep"), tmp_path / "refused_calls"

    def install(name, script="", *, accepts=None):
        if accepts is not None:
            patterns = [f"--regexp={pattern}" for pattern in accepts]
            check = f"printf '%s\\n' \"$*\" | {shlex.join([grep, '-Eqx', *patterns])}" if patterns else "false"
            script = f'{check} || {{ echo "{name} $*" >> {shlex.quote(str(refused))}; exit 64; }}\n{script}'
        (folder / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / name).chmod(0o755)
        return folder / name

    yield install
    assert not refused.exists(), f"a stand-in does not know these arguments:\n{refused.read_text()}"


@pytest.fixture
def no_aws(monkeypatch):
    """Point obstore's sources of credentials at a server on loopback, and fail the test if that gets a request.

    Otherwise, a store without credentials would ask the metadata service of the machine that runs the tests.
    """
    for name in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    with FakeHttpServer() as server:
        for name in ("AWS_METADATA_ENDPOINT", "AWS_ENDPOINT_URL_STS", "AWS_CONTAINER_CREDENTIALS_FULL_URI"):
            monkeypatch.setenv(name, server.url)
        yield
    assert server.requests == []


@pytest.fixture
def ctrl_c_enabled():
    """Make SIGINT raise KeyboardInterrupt. A shell's background job ignores SIGINT, and its children inherit that."""
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)
