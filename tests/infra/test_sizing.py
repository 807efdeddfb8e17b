"""Warnings and timeouts that follow from the configured sizes."""

import re

import pulumi
import pytest
import yaml

from tests.docs.pages import ROOT
from tests.infra.configs import dev_config
from tests.infra.program_run import run_program

LARGE = {"etcdStorage": "5Gi", "etcdMemoryLimit": "4Gi"}
ENOUGH = {"backupMemoryLimit": "99Gi", "snapshotStorage": "999Gi"}


def warnings_for(settings, monkeypatch):
    warnings = []
    monkeypatch.setattr(pulumi.log, "warn", lambda text, *_: warnings.append(text))
    run_program(dev_config() | settings)
    return warnings


def test_defaults_and_checklist_fit_together(monkeypatch):
    page = (ROOT / "docs/production.md").read_text()
    checklist = yaml.safe_load(page.partition("```yaml\n")[2].partition("```")[0])["config"]
    sizes = {key.partition(":")[2]: value for key, value in checklist.items() if re.search("Storage|Memory", key)}
    larger = dict(re.findall(r"`(\w+): (\d+Gi)`", page))
    assert larger.items() >= LARGE.items()
    assert [warnings_for(settings, monkeypatch) for settings in ({}, sizes, sizes | larger)] == [[], [], []]


@pytest.mark.parametrize(
    ("settings", "key"),
    [
        ({**LARGE, **ENOUGH, "backupMemoryLimit": "2Gi"}, "backupMemoryLimit"),
        ({**LARGE, **ENOUGH, "snapshotStorage": "5Gi"}, "snapshotStorage"),
        ({**ENOUGH, "etcdStorage": "8Gi", "etcdMemoryLimit": "8Gi"}, "etcdMemoryLimit"),
        ({**LARGE, **ENOUGH, "etcdCpuLimit": "250m"}, "etcdMemoryLimit"),
    ],
)
def test_suggested_size_ends_the_warning(monkeypatch, settings, key):
    [warning] = warnings_for(settings, monkeypatch)
    assert key in warning
    assert warnings_for(settings | {key: re.findall(r"\d+Mi", warning)[-1]}, monkeypatch) == []


def test_update_timeout_grows_with_the_capacity():
    """With ten million keys, one member has needed 245 s to start."""
    members = run_program(dev_config() | LARGE).find("kubernetes:apps/v1:StatefulSet", "etcd")
    assert int(members.options.customTimeouts.update.removesuffix("s")) > 3 * 2 * 245


def hash_check_interval(settings):
    members = run_program(dev_config() | settings).find("kubernetes:apps/v1:StatefulSet", "etcd")
    [etcd] = members.inputs["spec"]["template"]["spec"]["containers"]
    return next(int(variable["value"]) for variable in etcd["env"] if variable["name"] == "HASH_CHECK_INTERVAL")


def test_large_member_can_catch_up_between_checks():
    """With ten million keys, one check has stalled a restarted member for 293 s."""
    assert hash_check_interval(LARGE) > 3 * 293
    assert hash_check_interval({}) == 60
