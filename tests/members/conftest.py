"""Fixtures with real etcd members and a real backup service, for tests without Kubernetes."""

import os
import sys
import tempfile
from contextlib import ExitStack, closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from backup.metrics import Metrics
from backup.service import Backup
from backup.settings import Settings
from tests.members.cluster import Cluster
from tests.members.pausable_replica import SHORT_TIMEOUTS
from tools import etcd_programs


@pytest.fixture(scope="session")
def programs():
    """Return the folder with the etcd binaries."""
    if sys.platform != "linux":
        pytest.skip("run the tests of real members on Linux")
    return etcd_programs.build()


@pytest.fixture(scope="session")
def shared_cluster(programs, tmp_path_factory):
    with closing(Cluster(tmp_path_factory.mktemp("members"), programs)) as cluster:
        cluster.start()
        yield cluster


@pytest.fixture
def cluster(shared_cluster):
    """Return a cluster of three healthy members. Other tests use it, too, so it may have data."""
    yield shared_cluster
    for member in shared_cluster.members:
        if member.process:
            member.resume()
    shared_cluster.start()


@pytest.fixture
def start_cluster(programs, tmp_path):
    """Yield a function that starts a cluster for a single test, with additional etcd flags."""
    with ExitStack() as stack:

        def start(*options):
            cluster = stack.enter_context(closing(Cluster(tmp_path, programs, options)))
            cluster.start()
            return cluster

        yield start


@pytest.fixture
def programs_on_path(programs, monkeypatch):
    _put_on_path(programs, monkeypatch)


@pytest.fixture
def start_backup(programs, tmp_path, monkeypatch):
    """Yield a function that starts a backup service in this process. By default, all calls use the same volume."""
    _put_on_path(programs, monkeypatch)
    monkeypatch.setattr("backup.service.CLEANUP_INTERVAL", 0.5)
    monkeypatch.setattr("backup.snapshots.MIN_FREE_SHARE", 0)  # ignore how full this machine's disk is
    with ExitStack() as stack:

        def start(endpoints, volume="volume", **offsite_settings):
            (tmp_path / volume).mkdir(exist_ok=True)
            scratch = Path(tempfile.mkdtemp(dir=tmp_path))
            settings = Settings(
                pod="pod",
                pod_ip="127.0.0.1",
                etcd_endpoints=tuple(endpoints),
                snapshots_dir=tmp_path / volume,
                scratch_dir=scratch,
                snapshot_interval=3600,
                **offsite_settings,
            )
            return stack.enter_context(closing(Backup(settings, Metrics())))

        yield start


@pytest.fixture(autouse=True)
def fixed_member_order(monkeypatch):
    """Have clients call the members in a fixed order, not in a random one."""
    monkeypatch.setattr("etcd.client.random", SimpleNamespace(sample=lambda endpoints, k: endpoints[:k]))


@pytest.fixture
def long_call_timeout(monkeypatch):
    """Make etcd calls wait long enough for a slow disk. Tests with hanging members can't use this fixture."""
    monkeypatch.setattr("etcd.client.CALL_TIMEOUT", 30.0)


@pytest.fixture
def short_timeouts(monkeypatch):
    """Shorten the timeouts, so that replicas notice within seconds that another replica is gone."""
    for name, seconds in SHORT_TIMEOUTS.items():
        monkeypatch.setattr(name, seconds)


def _put_on_path(programs, monkeypatch):
    monkeypatch.setenv("PATH", f"{programs}:{os.environ['PATH']}")
