"""Fixtures for the tests of `ha-counter`: a fake deployment, with the backup service's real HTTP API."""

import pytest

from cli.__main__ import main
from tests.app.fake_http_server import Answer, FakeHttpServer
from tests.cli.deployed.fake_backup import FakeBackup
from tests.cli.deployed.fake_deployment import FakeDeployment, serve_backup
from tests.cli.deployed.in_memory_replica import in_memory_replica
from tests.command_fixtures import *  # noqa: F403
from tests.servers import close_servers  # noqa: F401


@pytest.fixture
def kube(monkeypatch):
    """Return the fake deployment that the commands under test act on. Its unnamed counter is at 12."""
    kube = FakeDeployment()
    kube.totals = {"": 12, "credit-notes": 351, "invoices": 7}
    kube.add_pod("etcd", local_port=0)
    monkeypatch.setattr("cli.deployment.Kube", lambda *_: kube)
    with FakeHttpServer({"GET /fetch": Answer(b'{"value": 12}')}) as counter:
        kube.add_pod("counter", counter.port)
        yield kube


@pytest.fixture
def backup(kube, tmp_path):
    backup = FakeBackup(tmp_path)
    kube.add_pod("etcd-backup", serve_backup(backup))
    return backup


@pytest.fixture
def replica(kube, monkeypatch):
    with in_memory_replica(kube, monkeypatch) as replica:
        yield replica


@pytest.fixture
def run(kube):
    """Return a function that runs `ha-counter`, and returns its exit code."""

    def run(*words):
        with pytest.raises(SystemExit) as end:
            main(words, prog_name="ha-counter")
        return end.value.code

    return run
