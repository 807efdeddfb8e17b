"""The real program, deployed to an in-memory cluster."""

import re
from dataclasses import replace

import pytest

from ha_counter.kube.cluster import describe
from ops import stack_config
from ops.engine.builtin_engine import BuiltinEngine
from tests.local.conftest import is_locked
from tests.ops.engine.small_programs import error_of

OPTIONS = {"context": "test", "registry": "registry.example.com", "platform": "linux/amd64"}


@pytest.fixture
def live(up):
    """Deploy the dev stack, and return its configuration."""
    config = stack_config.load("dev", OPTIONS)
    up(config)
    return config


def test_unchanged_deployment_stays_the_same(live, up, kube, capsys):
    """`up` also preserves the controller's decisions: its record, and the StatefulSet's replica count."""
    kube.put({**kube.find("ConfigMap", "etcd-cluster"), "data": {"epoch": "2"}})
    before = kube.objects()

    up(live)
    assert kube.objects() == before

    kube.controllers_write_meanwhile = True
    kube.without_controller = {"ConfigMap ha-counter/counter-clients"}  # each write to it replaces the replicas
    up(live)
    assert len(re.findall(r"(?m)^0 changed, \d+ unchanged$", capsys.readouterr().out)) == 2

    up(replace(live, values={**live.values, "ha-counter:etcdMembers": "5"}))
    assert kube.find("StatefulSet", "etcd")["spec"]["replicas"] == 3
    assert BuiltinEngine(live).output("nodeport") == "30180"
    assert BuiltinEngine(live).output("images").startswith('{"')


def test_deploying_without_the_existing_keys_is_rejected(live, up, kube, tmp_path, monkeypatch):
    before = kube.objects()
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "other"))

    assert "stack 'dev' was deployed to 'test' from another machine, which has its keys" in error_of(up, live)
    assert kube.objects() == before

    BuiltinEngine(live).down()
    up(live)


def test_new_nfs_address_creates_new_volume(live, up, kube):
    service = kube.find("Service", "nfs-service")
    kube.put({**service, "spec": {**service["spec"], "clusterIP": "10.0.0.99"}})

    up(live)

    assert kube.names("PersistentVolume") == kube.names("PersistentVolumeClaim") == ["etcd-snapshots-10-0-0-99"]


def test_down_keeps_count_and_deletes_nfs_last(live, kube):
    BuiltinEngine(live).down()

    remaining = sorted(describe(item) for item in kube.objects())
    assert remaining == ["ConfigMap ha-counter/etcd-cluster", "Namespace ha-counter", "Namespace ha-counter-nfs"]
    volume = kube.deleted.index("PersistentVolume etcd-snapshots-10-0-0-10")
    assert kube.deleted.index("Deployment ha-counter/etcd-backup") < volume
    assert volume < kube.deleted.index("StatefulSet ha-counter-nfs/nfs")


def test_down_reports_a_missing_stack(live, kube, capsys):
    before = kube.objects()

    BuiltinEngine(replace(live, stack="other")).down()

    assert kube.objects() == before
    assert "stack 'other' has nothing in 'test'" in capsys.readouterr().out


def test_command_locks_its_stack(live, monkeypatch):
    lock = live.state_file.with_suffix(".lock")
    locked = []
    monkeypatch.setattr(BuiltinEngine, "delete_state", lambda _: locked.append(is_locked(lock)))

    BuiltinEngine(live).down()

    assert locked == [True]
    assert not is_locked(lock)
