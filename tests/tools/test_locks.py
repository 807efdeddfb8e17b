"""Locks between processes, with a real second process."""

import io
import subprocess
import sys
from contextlib import contextmanager

import pytest

from tests.local.conftest import is_locked
from tools.locks import held

HOLDER = """
import sys, time
from pathlib import Path
from tools.locks import held
file = Path(sys.argv[1])
with held(file):
    print("holds", flush=True)
    sys.stdin.readline()
    time.sleep(0.05)  # so that the test fails if the other process does not wait
    file.with_name("done").touch()
"""


@contextmanager
def lock_holder(file):
    """Run another process that holds the lock until it reads a line."""
    command = [sys.executable, "-c", HOLDER, str(file)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder:
        assert holder.stdout.readline() == "holds\n"
        try:
            yield holder
        finally:
            holder.kill()


@pytest.fixture
def file(tmp_path):
    return tmp_path / "locks" / "lock"


class ReleasingOutput(io.StringIO):
    """An output stream that tells the lock holder to exit as soon as something is written."""

    def __init__(self, holder):
        super().__init__()
        self._holder = holder

    def write(self, text):
        self._holder.stdin.write("go\n")
        self._holder.stdin.flush()
        return super().write(text)


def test_waiting_command_names_lock_holder(file, monkeypatch):
    file.parent.mkdir()
    file.write_text("process 1, an earlier holder")
    with lock_holder(file) as holder:
        output = ReleasingOutput(holder)

        monkeypatch.setattr(sys, "stderr", output)
        with held(file):
            assert file.with_name("done").exists()

    text = output.getvalue()
    assert text.startswith(f"waiting for another command to finish: process {holder.pid}, {sys.executable} -c")


def test_killed_holder_releases_lock(file):
    with lock_holder(file) as holder:
        assert is_locked(file)
        holder.kill()
        holder.wait()
        assert not is_locked(file)


def test_child_process_does_not_inherit_lock(file):
    with held(file):
        daemon = subprocess.Popen(["sleep", "60"])
        assert is_locked(file)
    assert not is_locked(file)
    daemon.kill()
    daemon.wait()
