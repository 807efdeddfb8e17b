"""Fixtures with real etcd members and a real backup service, for tests without Kubernetes."""

import os
import re
import sys
import tempfile
from collections import defaultdict
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from backup.metrics import Metrics
from backup.service import Backup
from backup.settings import Settings
from local import conda_forge
from local.garage import running_garage
from member import command
from member.addresses import CLIENT_PORT, PEER_PORT
from member.settings import MemberSettings
from service.environment import parse_environment
from tests.app.environments import MEMBER
from tests.members.cluster import Cluster, MemberProcess, wait_until
from tests.members.pausable_replica import SHORT_TIMEOUTS
from tests.ports import unused_ports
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


@pytest.fixture(scope="module")
def own_cluster(programs, tmp_path_factory):
    """Start a cluster for one module's tests, because a killed replica leaves its receipt there for some seconds."""
    with closing(Cluster(tmp_path_factory.mktemp("members"), programs)) as cluster:
        cluster.start()
        yield cluster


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
def start_tls_member(programs, tmp_path):
    """Yield a function that starts a single member with the command line of a pod, but on free loopback ports."""
    with ExitStack() as stack:

        def start(identity):
            variables = MEMBER | {
                "MY_POD_NAME": "etcd-0",
                "DATA_DIR": f"{tmp_path}/data",
                "TLS_DIR": str(identity.folder),
            }
            _, *flags = command.for_member(parse_environment(MemberSettings, variables))
            ports = defaultdict(partial(next, unused_ports()))
            flags = [re.sub(r"//[\w.]+:(\d+)", lambda url: f"//127.0.0.1:{ports[int(url[1])]}", flag) for flag in flags]
            member = MemberProcess("etcd0", tmp_path, ports[CLIENT_PORT], ports[PEER_PORT])
            member.command = ["setpriv", "--pdeathsig=KILL", str(programs / "etcd"), *flags, "--unsafe-no-fsync"]
            member.start()
            stack.callback(member.kill)
            wait_until(lambda: "serving client traffic" in (tmp_path / "log").read_text(), "the member serves")
            return member

        yield start


@pytest.fixture
def start_observed_member(start_tls_member, monkeypatch):
    """Return a function like `start_tls_member`, whose member the controller treats as etcd-0."""

    def start(identity):
        member = start_tls_member(identity)
        monkeypatch.setattr("controller.members.member_name", lambda _: "127.0.0.1")
        monkeypatch.setattr("controller.members.CLIENT_PORT", member.client_port)
        monkeypatch.setattr("controller.members.PEER_PORT", member.peer_port)
        return member

    return start


@pytest.fixture
def garage(tmp_path, no_aws):
    if not conda_forge.runs_here():
        pytest.skip("run the tests with a bucket on Linux on x86-64")
    with running_garage(tmp_path / "garage") as server:
        yield server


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
