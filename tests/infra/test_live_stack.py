"""A live stack rejects changes that would lose its data, or after which pods would not trust each other."""

import pulumi
import pytest

from ha_counter.errors import CommandError
from ha_counter.resources.certificates import check_authority_change
from tests.infra.configs import FIRST, dev_config
from tests.infra.program_run import run_program


def test_first_deployment_remembers_fixed_settings(run):
    assert {name: run.find("pulumi:index:Stash", name).inputs["input"] for name in FIRST} == FIRST


@pytest.mark.parametrize("preview", [True, False])
def test_changed_fixed_settings_are_rejected_together(preview):
    changes = {**FIRST["fixed-settings"], **FIRST["fixed-snapshot-settings"]}
    changes = {key: {"true": "false", "": "fast"}.get(value, "") for key, value in changes.items()}
    changes = {key: value for key, value in changes.items() if not key.endswith("Storage")}
    changes |= {"context": "other", "namespace": "other"}
    registered = []

    with pytest.raises(CommandError) as error:
        run_program({**dev_config(), **changes}, stashed=FIRST, preview=preview, registrations=registered)

    problems = [line.split()[:3] for line in str(error.value).splitlines()[1:]]
    assert problems == [[key, "is", f"{value!r}:"] for key, value in changes.items()]
    made = {resource.type for resource in registered if not resource.type.startswith("ha-counter:index:")}
    assert made == {"pulumi:index:Stash"}


@pytest.mark.parametrize(
    ("key", "command"), [("etcdStorageClass", "replace-member N"), ("snapshotStorageClass", "export FILE")]
)
def test_rejection_explains_how_to_keep_the_count(key, command):
    with pytest.raises(
        CommandError, match=f"keep the count, .*`ha-counter {command} --context ha-counter --namespace ha-"
    ):
        run_program({**dev_config(), key: "fast"}, stashed=FIRST)


def test_changed_context_points_to_lost_cluster_steps():
    advice = r"export FILE --context ha-counter .* --file FILE --context new .*docs/recovery\.md#the-cluster-is-gone"
    with pytest.raises(CommandError, match=advice):
        run_program({**dev_config(), "context": "new"}, stashed=FIRST)


@pytest.mark.parametrize("size", ["512Mi", "4Gi"])
def test_size_stays_while_cluster_is_unreachable(size):
    with pytest.raises(CommandError, match="etcdStorage has been changed, but the volumes' sizes can't be read"):
        run_program({**dev_config(), "etcdStorage": size}, stashed=FIRST)


def test_changed_snapshot_class_is_rejected():
    config = {**dev_config(), "snapshotVolume": "claim"}
    stashed = {stash.name: stash.inputs["input"] for stash in run_program(config).of_type("pulumi:index:Stash")}

    with pytest.raises(CommandError, match="snapshotStorageClass is 'fast': it must stay"):
        run_program({**config, "snapshotStorageClass": "fast"}, stashed=stashed)


@pytest.mark.parametrize("preview", [True, False])
def test_unknown_context_is_rejected_and_not_remembered(preview, tmp_path):
    kubeconfig, registered = tmp_path / "config", []
    kubeconfig.write_text("contexts: [{name: kind-ha-counter, context: {}}, {name: prod, context: {}}]")
    config = {**dev_config(), "kubeconfig": str(kubeconfig)}

    with pytest.raises(CommandError, match="context is 'prd': the kubeconfig has kind-ha-counter, prod"):
        run_program({**config, "context": "prd"}, preview=preview, registrations=registered)
    assert "fixed-settings" not in [resource.name for resource in registered]

    run_program({**config, "context": "prod"}, preview=preview)


SMALL = {"etcdStorage": "256Mi", "snapshotStorage": "500M"}


def size_of(claim):
    return claim["spec"]["resources"]["requests"]["storage"]


def test_live_stack_keeps_small_volumes():
    stashed = {name: {key: SMALL.get(key, value) for key, value in values.items()} for name, values in FIRST.items()}

    run = run_program({**dev_config(), **SMALL}, stashed=stashed)

    workloads = [run.find("kubernetes:apps/v1:StatefulSet", name).inputs for name in ("etcd", "nfs")]
    assert [size_of(*each["spec"]["volumeClaimTemplates"]) for each in workloads] == ["256Mi", "500M"]


def test_stack_of_earlier_release_keeps_small_claim():
    config = {**dev_config(), "snapshotVolume": "claim", "snapshotStorage": "500M"}

    run = run_program(config, stashed={"fixed-settings": FIRST["fixed-settings"]})

    assert [size_of(claim.inputs) for claim in run.of_type("kubernetes:core/v1:PersistentVolumeClaim")] == ["500M"]


@pytest.mark.parametrize("preview", [True, False])
@pytest.mark.parametrize("volume", ["server", "claim"])
def test_new_stack_with_small_volumes_is_rejected(preview, volume):
    with pytest.raises(CommandError) as error:
        run_program({**dev_config(), **SMALL, "snapshotVolume": volume}, preview=preview)

    for key, value in SMALL.items():
        assert f"{key} is {value!r}: it is too small, and must be at least '512Mi'" in str(error.value)


def test_live_stack_gets_no_small_snapshot_volume():
    stashed = {"fixed-settings": {**FIRST["fixed-settings"], "etcdStorage": "256Mi"}}

    with pytest.raises(CommandError, match="snapshotStorage is '500M'") as error:
        run_program({**dev_config(), **SMALL}, stashed=stashed)
    assert "etcdStorage" not in str(error.value)


def test_stack_without_tls_setting_stays_without_tls():
    old_settings = {key: value for key, value in FIRST["fixed-settings"].items() if key != "etcdTls"}

    run_program({**dev_config(), "etcdTls": "false"}, stashed={"fixed-settings": old_settings})
    with pytest.raises(CommandError, match="etcdTls is 'true': it must stay 'false'"):
        run_program(dev_config(), stashed={"fixed-settings": old_settings})


def test_other_kubeconfig_for_cluster_replaces_nothing(monkeypatch):
    """Without a cluster identifier, Pulumi replaces a provider and all its resources when the kubeconfig changes."""
    monkeypatch.setenv("KUBECONFIG", "/home/me/.kube/config:/home/me/.kube/prod")

    providers = run_program(dev_config()).of_type("pulumi:providers:kubernetes")

    inputs = [(provider.inputs["kubeconfig"], provider.inputs["clusterIdentifier"]) for provider in providers]
    assert inputs == [("", "ha-counter")] * 2


def change(before, after):
    return pulumi.ResourceHookArgs("", "", "", "", new_inputs={"input": after}, old_inputs={"input": before})


@pytest.mark.parametrize(("before", "after"), [("1", "1,2"), ("1,2", "2,1"), ("2,1", "2")])
def test_safe_ca_change_is_accepted(before, after):
    check_authority_change(change(before, after))


@pytest.mark.parametrize(("before", "after"), [("1", "2"), ("2", "1"), ("1,2", "2"), ("1", "2,1")])
def test_unsafe_ca_change_is_rejected(before, after):
    with pytest.raises(ValueError, match=f"etcdAuthorities is '{after}', but was '{before}': pods would not trust"):
        check_authority_change(change(before, after))


@pytest.mark.parametrize("preview", [True, False])
def test_program_rejects_unsafe_ca_change(preview):
    with pytest.raises(CommandError, match="etcdAuthorities is '1', but was '2': pods would not trust"):
        run_program({**dev_config(), "etcdAuthorities": "1"}, stashed={"authorities": "2"}, preview=preview)
