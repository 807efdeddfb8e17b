"""The deployment coexists with foreign workloads, and follows the policies of shared clusters."""

import pytest
from pulumi.runtime.rpc import unwrap_rpc_secret

from ha_counter.checks.neighbors import fixed_names
from ha_counter.config.quantities import parse_quantity
from ha_counter.config.sizing import quota
from ha_counter.kube.objects import PART_OF
from tests.docs.pages import blocks
from tests.infra.configs import CONFIG_NAMES, config_run, dev_config
from tests.infra.program_run import ROOT, SERVICE, run_program


def objects(run):
    return [each.inputs for each in run.resources if each.type.startswith("kubernetes:")]


def pod_templates(run):
    return {
        each["metadata"]["name"]: each["spec"]["template"]
        for each in objects(run)
        if "template" in each.get("spec", {})
    }


def selectors_in(value):
    """Yield the labels of all pod selectors, at any depth."""
    for key, item in value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ():
        if key in ("podSelector", "labelSelector", "selector") and "namespaceSelector" not in value:
            yield item.get("matchLabels", item)
        yield from selectors_in(item)


@pytest.mark.parametrize("config", CONFIG_NAMES)
def test_only_our_pods_are_selected(config):
    # Skip each workload's own selector. It is immutable, and ignores pods that have a different owner.
    specs = [each["spec"].get("template", each["spec"]) for each in objects(config_run(config)) if "spec" in each]
    selectors = [*selectors_in(specs)]
    assert len(selectors) > 20
    assert [each for each in selectors if not PART_OF.items() <= each.items()] == []


@pytest.mark.parametrize(
    ("config", "snapshot_volume"), [("dev", "server"), ("snapshots-claim", "claim"), ("snapshots-none", "none")]
)
def test_every_fixed_name_is_checked_first(config, snapshot_volume):
    named = {
        (each["kind"], each["metadata"].get("namespace"), each["metadata"]["name"])
        for each in objects(config_run(config))
        if each["kind"] != "Namespace"
        and not each["metadata"].get("name", "etcd-snapshots").startswith("etcd-snapshots")
        if each["kind"] != "Secret"
    }
    checked = {*fixed_names("ha-counter", snapshot_volume)}
    assert named <= checked
    assert {kind for kind, *_ in checked - named} == {"Pod", "PersistentVolumeClaim"}  # created by StatefulSets


def test_no_two_services_have_one_selector(run):
    selectors = [frozenset(each.inputs["spec"]["selector"].items()) for each in run.of_type(SERVICE)]
    assert len({*selectors}) == len(selectors)


@pytest.mark.parametrize("storage", ["512Mi", "1Gi", "8Gi", "100Gi"])
def test_backup_requests_the_scratch_that_it_needs(storage):
    """GKE Autopilot gives a pod only what it requests, and 10 GiB at most."""
    [backup] = pod_templates(run_program({**dev_config(), "etcdStorage": storage}))["etcd-backup"]["spec"]["containers"]
    request, limit = (parse_quantity(backup["resources"][kind]["ephemeral-storage"]) for kind in ("requests", "limits"))
    four_copies = 4 * quota(int(parse_quantity(storage)))
    assert min(four_copies, parse_quantity("9Gi")) < request <= min(limit, parse_quantity("10Gi"))


def test_documented_transform_reaches_every_pod(tmp_path):
    [example] = [block for block in blocks(ROOT / "docs/pulumi.md", "In a program of yours") if "transforms" in block]
    example = example.replace('NAME"', 'shop", "platform": "linux/amd64"').replace("HASH", "ab" * 32)
    (tmp_path / "__main__.py").write_text(example)

    templates = [*map(unwrap_rpc_secret, pod_templates(run_program({}, program=tmp_path)).values())]

    assert len(templates) == 5
    for template in templates:
        assert template["metadata"]["labels"].items() >= {"team": "shop", **PART_OF}.items()
        assert template["metadata"]["annotations"].items() >= {"example.com/owner": "shop"}.items()
        assert template["spec"]["imagePullSecrets"] == [{"name": "company-registry"}]
