"""Warnings and timeouts that follow from the configured sizes."""

import re
from collections import Counter

import pulumi
import pytest
import yaml

from ha_counter.config.quantities import in_bytes, parse_quantity
from ha_counter.config.sizing import database_capacity
from ops import render, stack_config
from ops.engine.listing import list_resources
from tests.docs.capacity_rule import bytes_per_entry, extra_retention, planned_bytes
from tests.docs.pages import ROOT, blocks
from tests.infra.configs import dev_config
from tests.infra.program_run import run_program

LARGE = {"etcdStorage": "5Gi", "etcdMemoryLimit": "4Gi"}
ENOUGH = {"backupMemoryLimit": "99Gi", "snapshotStorage": "999Gi"}


def warnings_for(settings, monkeypatch):
    warnings = []
    monkeypatch.setattr(pulumi.log, "warn", lambda text, *_: warnings.append(text))
    run_program(dev_config() | settings)
    return warnings


def sizes_in(page):
    """Return the settings that a page's text suggests in the form `key: size`."""
    return dict(re.findall(r"`(\w+): (\d+[MG]i)`", (ROOT / "docs" / page).read_text()))


def capacity_of(sizes):
    return database_capacity(in_bytes(sizes["etcdStorage"]), sizes["etcdMemoryLimit"])


def with_many_clients(sizes):
    return sizes | {"etcdMemoryLimit": str(2 * in_bytes(sizes.get("etcdStorage", "1Gi")))}


def test_suggested_sizes_raise_no_warning(monkeypatch):
    page = (ROOT / "docs/production.md").read_text()
    config = yaml.safe_load(page.partition("```yaml\n")[2].partition("```")[0])["config"]
    checklist = {key.partition(":")[2]: value for key, value in config.items() if re.search("Storage|Memory", key)}
    assert sizes_in("production.md").items() >= LARGE.items()
    for sizes in ({}, checklist, checklist | sizes_in("production.md"), sizes_in("performance.md")):
        assert warnings_for(sizes, monkeypatch) == []
        assert warnings_for(with_many_clients(sizes), monkeypatch) == []


def test_rates_of_checklist_follow_the_rule():
    page = (ROOT / "docs/production.md").read_text()
    rows = re.findall(r"(?m)^\| ([\d.]+) \| ([\d,]+) \| `(\d+)h`.* \| (default|larger) \|$", page)
    assert rows
    for rate, per_day, hours, sizes in rows:
        storage, memory = LARGE.values() if sizes == "larger" else ("1Gi", "1Gi")
        needed = planned_bytes(float(rate) * (int(hours) * 3600 + extra_retention()), float(rate) * 600)
        assert 0.95 < needed / database_capacity(in_bytes(storage), memory) <= 1
        assert 0.95 < int(per_day.replace(",", "")) / (float(rate) * 86400) <= 1


def test_shop_with_flash_sale_fits_the_defaults():
    sale, orders = 200 * 600, 20_000 * (1 + extra_retention() / 86400)
    assert planned_bytes(orders + sale, sale, counters=1) < database_capacity(in_bytes("1Gi"), "1Gi")


@pytest.mark.parametrize("entries", [1_000_000, 2_600_000])
def test_sizes_of_the_rule_raise_no_warning(monkeypatch, entries):
    factors = dict(re.findall(r"`(\w+)`: (\d+) times the capacity", (ROOT / "docs/performance.md").read_text()))
    planned = {key: str(entries * bytes_per_entry(key)) for key in ("etcdMemoryRequest", "etcdStorage")}
    planned["etcdMemoryLimit"] = planned["etcdMemoryRequest"]
    for sizes in (planned, with_many_clients(planned)):
        backup = {key: str(int(factor) * capacity_of(sizes)) for key, factor in factors.items()}
        assert warnings_for(sizes | backup, monkeypatch) == []


def test_sizes_for_the_ceiling_reach_it():
    assert 0 <= in_bytes("1Gi") - capacity_of(sizes_in("performance.md")) < in_bytes("1Mi")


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


def requested_by(settings):
    """Return the CPUs, the GiB of memory and the GiB of volumes that a config's manifests request."""
    totals = Counter()
    for item in yaml.safe_load_all(render.as_stream(list_resources(stack_config.load("dev", settings)))):
        if item["kind"] in ("Deployment", "StatefulSet"):
            spec = item["spec"]
            claims = [claim["spec"] for claim in spec.get("volumeClaimTemplates", [])]
            parts = [*spec["template"]["spec"]["containers"], *claims] * spec["replicas"]
        else:
            parts = [item["spec"]] if item["kind"] == "PersistentVolumeClaim" else []
        for part in parts:
            totals.update({name: parse_quantity(size) for name, size in part["resources"]["requests"].items()})
    return totals["cpu"], totals["memory"] / 2**30, totals["storage"] / 2**30


def test_production_page_states_what_its_config_requests():
    page = ROOT / "docs/production.md"
    config = yaml.safe_load(blocks(page, "4. Write the config")[1])["config"]
    settings = {key.partition(":")[2]: value for key, value in config.items() if isinstance(value, str)}
    cpus, memory, volumes = requested_by(settings | {"offsiteAccessKeyId": "me", "offsiteSecretAccessKey": "sesame"})

    assert f"{cpus:.2f} CPUs, {memory:.1f} GiB of memory, and {volumes:.0f} GiB of volumes" in page.read_text()


def test_requirements_state_what_the_defaults_request():
    cpus, memory, _ = requested_by({})

    assert f"{cpus:.2f} CPUs, {memory:.1f} GiB of memory" in (ROOT / "docs/operations.md").read_text()
