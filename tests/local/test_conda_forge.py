"""Programs from conda-forge, with a channel on this machine."""

import hashlib
import io
import json
import subprocess
import tarfile
import zipfile
from concurrent.futures import ThreadPoolExecutor

import pytest

from ha_counter.errors import CommandError
from local import conda_forge
from tests.app.fake_http_server import Answer, FakeHttpServer
from tests.ports import unused_port
from tools.folders import cache_root


@pytest.fixture
def channel(monkeypatch, tmp_path):
    monkeypatch.setattr(conda_forge, "PINS", tmp_path / "pins.json")
    with FakeHttpServer() as server:
        monkeypatch.setattr(conda_forge, "CHANNEL", server.url)
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        yield server


@pytest.fixture
def publish(channel):
    """Return a function that publishes and pins a package. It has a program and a symlink."""
    pins = {}

    def publish(name, text="hello", path="libexec/{name}"):
        script, files, content = f"#!/bin/sh\necho {text}\n".encode(), io.BytesIO(), io.BytesIO()
        with tarfile.open(fileobj=files, mode="w:zst") as archive:
            program, link = tarfile.TarInfo(path.format(name=name)), tarfile.TarInfo(f"bin/{name}")
            program.size, program.mode = len(script), 0o755
            link.type, link.linkname = tarfile.SYMTYPE, f"../{program.name}"
            archive.addfile(program, io.BytesIO(script))
            archive.addfile(link)
        with zipfile.ZipFile(content, "w") as archive:
            archive.writestr(f"pkg-{name}-1.0-h1_0.tar.zst", files.getvalue())
        channel.answers[f"GET /{name}-1.0-h1_0.conda"] = Answer(content.getvalue())
        pins[name] = {"version": "1.0", "build": "h1_0", "sha256": hashlib.sha256(content.getvalue()).hexdigest()}
        conda_forge.PINS.write_text(json.dumps(pins))
        return name

    return publish


def install(*packages):
    return conda_forge.install(packages, lambda _: None)


def output_of(program):
    return subprocess.check_output([program], text=True).strip()


def cached_folders():
    return [path for path in cache_root().iterdir() if path.is_dir()]


def test_packages_are_installed_into_one_folder(publish):
    reports = []

    folder = conda_forge.install([publish("server", "serves"), publish("client", "asks")], reports.append)

    assert [output_of(folder / name) for name in ("server", "client")] == ["serves", "asks"]
    assert cached_folders() == [folder.parent]
    assert sorted(path.name for path in folder.parent.iterdir()) == ["bin", "libexec"]
    assert "downloading client-1.0-h1_0.conda: 0 MB" in reports


def test_concurrent_commands_download_once(publish, channel):
    package = publish("server")

    with ThreadPoolExecutor() as pool:
        assert len({*pool.map(install, [package] * 3)}) == 1

    assert len(channel.requests) == 1


def test_changed_pin_is_downloaded(publish):
    server = publish("server")
    install(server, publish("client", "old"))

    assert output_of(install(server, publish("client", "new")) / "client") == "new"


@pytest.mark.parametrize(
    ("answer", "message"),
    [
        (Answer(b"a proxy's login page"), "is incomplete or was changed: its SHA-256 is"),
        (Answer(b"PK", content_length=1000), "is incomplete or was changed"),
        (Answer(b"", 503), r"can't download http://.*/client-1\.0-h1_0\.conda: HTTP Error 503"),
    ],
)
def test_failed_download_installs_nothing_and_can_be_retried(publish, channel, answer, message):
    packages = publish("server"), publish("client")
    request = [*channel.answers][-1]
    channel.answers[request] = [answer, channel.answers[request]]

    with pytest.raises(CommandError, match=message):
        install(*packages)

    assert cached_folders() == []
    assert output_of(install(*packages) / "client") == "hello"


def test_unreachable_channel_is_reported(publish, monkeypatch):
    monkeypatch.setattr(conda_forge, "CHANNEL", f"http://127.0.0.1:{unused_port()}")

    with pytest.raises(CommandError, match=r"can't download .*refused.* Check the network"):
        install(publish("server"))


def test_file_outside_of_the_folder_is_refused(publish):
    with pytest.raises(CommandError, match="outside the destination"):
        install(publish("server", path="../../outside"))

    assert not (cache_root() / "outside").exists()
