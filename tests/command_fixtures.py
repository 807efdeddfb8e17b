"""Fixtures for tests of commands. Each test gets its own home directory, and can use an in-memory Docker engine."""

import contextlib
import fcntl
import io
import json
import sys

import docker
import pytest

from local import layout
from local.layout import Layout
from local.machine import daemons
from ops import stack_config
from ops.engine import builtin_engine
from ops.engine.builtin_engine import BuiltinEngine
from ops.engine.listing import list_resources
from ops.stack_config import StackConfig
from tests.ops.engine.small_programs import run_isolated
from tests.quick_runs import quick_runs  # noqa: F401
from tests.tools.fake_docker import FakeDocker
from tests.tools.in_memory_kube import InMemoryKube


@pytest.fixture(autouse=True)
def uncompiled(monkeypatch):
    """Keep Python from caching bytecode.

    Tests edit a program several times within a second. If the file size stayed the same, Python would run stale
    bytecode.
    """
    monkeypatch.setattr(sys, "dont_write_bytecode", True)


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    """Keep every test away from this machine's clusters, caches and kubeconfigs."""
    folder = tmp_path / "home"
    folder.mkdir()
    monkeypatch.setenv("HOME", str(folder))
    for variable in ("XDG_CACHE_HOME", "XDG_STATE_HOME", "KUBECONFIG", "DOCKER_HOST", "NO_PROXY", "no_proxy"):
        monkeypatch.setenv(variable, "")  # so that monkeypatch restores the variable even if the test sets it
        monkeypatch.delenv(variable)
    monkeypatch.setattr(layout, "STATE_ROOT", tmp_path / "state")
    monkeypatch.setattr(layout, "RUN_ROOT", tmp_path / "run")
    monkeypatch.setattr(layout, "LOCK_ROOT", tmp_path / "lock")
    return folder


@pytest.fixture
def is_up(monkeypatch):
    """Make every local cluster seem to run."""
    monkeypatch.setattr(daemons, "require_running", lambda _: None)


@pytest.fixture
def cluster():
    """Return the layout of a cluster that does not exist."""
    return Layout("test", 0)


@pytest.fixture(name="engine")
def docker_engine(monkeypatch):
    """Return the fake Docker engine that `docker.from_env` returns during the test."""
    fake = FakeDocker()
    monkeypatch.setattr(docker, "from_env", lambda **_: fake)
    return fake


def is_locked(file):
    """Return whether a command holds this lock."""
    with file.open() as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


def is_reserved(name):
    """Return whether a command has reserved this cluster."""
    return is_locked(layout.LOCK_ROOT / "clusters" / f"{name}.lock")


@pytest.fixture
def kube(monkeypatch):
    """Return the in-memory cluster that the built-in engine deploys to."""
    fake = InMemoryKube()
    monkeypatch.setattr(builtin_engine, "Kube", lambda *_: fake)
    return fake


@pytest.fixture
def write(tmp_path):
    """Return a function that writes a Pulumi program from pieces (see `small_programs`), and returns its config."""

    def write(*pieces, stack="test"):
        folder = tmp_path / "program"
        folder.mkdir(exist_ok=True)
        (tmp_path / "Dockerfile").write_text("FROM scratch")
        (folder / "__main__.py").write_text("".join(pieces))
        values = {"context": "test", "kubeconfig": "/kubeconfig", "namespace": "app"}
        return StackConfig(folder, stack, {f"ha-counter:{key}": value for key, value in values.items()})

    return write


@pytest.fixture
def up(kube, engine):
    """Return a function that deploys to the fake cluster and Docker engine, and returns the stack's outputs."""

    def up(config):
        run_isolated(BuiltinEngine(config).up)
        return json.loads(config.state_file.read_text())["outputs"]

    return up


@pytest.fixture
def preview(kube, engine):
    """Return a function that returns the lines of a dry run."""

    def preview(config):
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            run_isolated(BuiltinEngine(config).preview)
        return [line for line in printed.getvalue().splitlines() if not line.endswith(" ...")]

    return preview


@pytest.fixture(scope="session")
def listing_of_dev():
    """Return all resources that the program registers for the dev stack."""
    return list_resources(stack_config.load("dev", {}))
