"""Downloading Go on machines where it is missing or too old."""

import hashlib
import io
import platform
import zipfile

import pytest

from ha_counter.errors import CommandError
from service import versions
from tests.app.fake_http_server import Answer, FakeHttpServer
from tools import go_compiler
from tools.commands import run


@pytest.fixture
def machine(install, monkeypatch):
    """Return a function that fakes this machine's OS and CPU architecture. The Go on PATH is too old."""
    install("go", "echo go1.26", accepts=["version"])

    def machine(system, processor):
        monkeypatch.setattr(platform, "system", lambda: system)
        monkeypatch.setattr(platform, "machine", lambda: processor)

    return machine


def test_pinned_go_is_new_enough():
    assert f"go{versions.format_version(go_compiler.MIN_VERSION)}." in go_compiler.RELEASE


def test_mac_downloads_the_release_once(machine, monkeypatch):
    machine("Darwin", "arm64")
    release = io.BytesIO()
    with zipfile.ZipFile(release, "w") as archive:
        root = "golang.org/toolchain@v0.0.1-go1.27.5.darwin-arm64"
        archive.writestr(f"{root}/bin/go", '#!/bin/sh\nexec "${0%/*}"/../pkg/tool/darwin_arm64/compile\n')
        archive.writestr(f"{root}/pkg/tool/darwin_arm64/compile", '#!/bin/sh\ncat "${0%/*}"/../../../src/go.mod\n')
        archive.writestr(f"{root}/src/_go.mod", "module std")
    sha256 = hashlib.sha256(release.getvalue()).hexdigest()
    monkeypatch.setitem(go_compiler.RELEASES, "Darwin arm64", ("darwin-arm64", sha256))
    monkeypatch.setenv("no_proxy", "127.0.0.1")

    with FakeHttpServer() as server:
        server.answers["GET /darwin-arm64.zip"] = Answer(release.getvalue())
        monkeypatch.setattr(go_compiler, "RELEASE", server.url + "/{platform}.zip")
        assert [run([go_compiler.find(print)]) for _ in range(2)] == ["module std"] * 2
        assert len(server.requests) == 1


def test_unsupported_platform_is_reported(machine):
    machine("FreeBSD", "amd64")

    with pytest.raises(CommandError, match="no Go download is available for FreeBSD amd64"):
        go_compiler.find(print)
