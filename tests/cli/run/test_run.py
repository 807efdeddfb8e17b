"""Unit tests for the parts of `make run`, using small stand-in programs. `tests/members` tests the whole command."""

import asyncio
import os
import shutil
import signal
import socket
import sys
import threading
from contextlib import suppress
from types import SimpleNamespace

import pytest

from cli.run.folder import PORTS, first_port, ports_reserved, require_compatible_etcd, require_disk_space
from cli.run.program import Program, supervised
from cli.run.supervisor import LOCALHOST, _reaches_replicas, run
from ha_counter.errors import CommandError
from tests.app.fake_http_server import Answer, FakeHttpServer
from tests.ports import unused_port


async def _wait_until(condition):
    async with asyncio.timeout(60):
        while not condition():
            await asyncio.sleep(0.01)


async def _kill(program):
    """Kill the program, and wait until it runs again. Returns its old and its new process ID."""
    await _wait_until(lambda: program.pid)
    killed = program.pid
    os.kill(killed, signal.SIGKILL)
    await _wait_until(lambda: program.pid != killed)
    os.kill(program.pid, 0)
    return killed, program.pid


@pytest.fixture
def program(tmp_path):
    return Program("etcd0", ["sleep", "600"], tmp_path / "log", [signal.SIGTERM])


def test_killed_program_is_restarted(program, capfd):
    async def run():
        async with supervised([program]):
            killed, restarted = await _kill(program)
        with pytest.raises(ProcessLookupError):
            os.kill(restarted, 0)
        return killed, restarted

    killed, restarted = asyncio.run(run())
    message = f"etcd0 (process {killed}) was killed by SIGKILL, and was restarted as process {restarted}"
    assert message in capfd.readouterr().out


@pytest.mark.parametrize("seconds", [0, 30], ids=["reader has exited", "reader is blocked"])
def test_unread_output_does_not_block_restarts(program, monkeypatch, seconds):
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    os.write(writer, bytes(1 << 20))  # fills the pipe, so that the next write blocks
    os.set_blocking(writer, True)
    reader_end = threading.Timer(seconds, os.close, [reader])
    reader_end.start()

    async def run():
        async with supervised([program]):
            for _ in range(3):
                await _kill(program)
            assert not (seconds and reader_end.finished.is_set()), "the restarts have waited for the reader to exit"
        if reader_end.is_alive():
            reader_end.cancel()
            os.close(reader)

    output = os.fdopen(writer, "w")
    monkeypatch.setattr(sys, "stdout", output)
    asyncio.run(run())
    with suppress(BrokenPipeError):
        output.close()


def test_taken_port_is_rejected(tmp_path):
    with socket.create_server((LOCALHOST, 0)) as server:
        port = server.getsockname()[1]
        with pytest.raises(CommandError, match=f"can't listen on {LOCALHOST}:{port}: another program "):
            run(str(port), tmp_path)


@pytest.mark.parametrize(("answer", "is_own"), [(b'{"pod": "etcd0"}', True), (b'{"pod": "etcd0-7d4"}', False)])
def test_foreign_response_on_client_port_is_detected(program, answer, is_own):
    with FakeHttpServer({"GET /static": Answer(answer)}) as server:
        assert _reaches_replicas(f"{LOCALHOST}:{server.port}", [program]) == is_own


def test_refused_connection_on_client_port_is_detected(program):
    assert not _reaches_replicas(f"{LOCALHOST}:{unused_port()}", [program])


def test_next_run_uses_the_same_ports(tmp_path):
    assert len({first_port(tmp_path, 30180) for _ in range(3)}) == 1


def test_members_and_replicas_leave_the_port_for_clients_free(tmp_path, monkeypatch):
    monkeypatch.setattr("cli.run.folder._taken_ports", lambda _: [])
    monkeypatch.setattr("random.sample", lambda ports, k: ports[:k])
    assert first_port(tmp_path, PORTS[0] + 5) == PORTS[1]
    with pytest.raises(CommandError, match=f"use port {PORTS[1] + 5}: choose another"):
        first_port(tmp_path, PORTS[1] + 5)


def test_copy_never_starts_beside_its_original(tmp_path):
    original, copy = tmp_path / "original", tmp_path / "copy"
    first = first_port(original, 30180)
    (original / "etcd1").mkdir()
    shutil.copytree(original, copy)

    with (
        ports_reserved(original, first),
        pytest.raises(CommandError, match="is already running, from this checkout or a copy"),
    ):
        run(str(unused_port()), copy)
    with ports_reserved(copy, first_port(copy, 30180)):  # once the original has stopped, the copy may start
        pass
    (copy / "first-port").unlink()
    with pytest.raises(CommandError, match="first-port is missing"):
        run(str(unused_port()), copy)


def test_full_disk_is_reported_before_start(tmp_path, monkeypatch):
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(free=300 << 20))
    with pytest.raises(CommandError, match=r"not enough disk space for .*: 300 MiB are free"):
        run(str(unused_port()), tmp_path)

    for number in range(3):
        (tmp_path / f"etcd{number}").mkdir()
    require_disk_space(tmp_path)


def test_etcd_older_than_its_data_is_rejected(install, tmp_path):
    def run(version):
        require_compatible_etcd(install("etcd", f"echo 'etcd Version: {version}'", accepts=["--version"]), tmp_path)

    for version in ("3.6.16", "3.6.0", "3.10.0"):
        run(version)
    for _ in range(2):
        with pytest.raises(CommandError, match=r"is too old for the data in .*, which need etcd 3\.10 or later"):
            run("3.9.16")
