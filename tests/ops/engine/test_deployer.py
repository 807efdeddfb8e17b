"""Small programs, deployed to an in-memory cluster with a fake Docker engine."""

import threading
import time

import pytest

from ha_counter.checks.ownership import STACK_LABEL
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import describe
from ops.engine import rollout
from ops.engine.builtin_engine import BuiltinEngine
from ops.engine.objects import DEPTH_LABEL, RETAINED_LABEL
from tests.ops.engine.small_programs import (
    AFTER_SERVICE,
    CLUSTER,
    DEPLOYMENT,
    EVERYTHING,
    IMAGE,
    NAMED,
    SERVICE,
    UNNAMED,
    error_of,
)


def names(kube):
    return sorted(describe(item) for item in kube.objects())


# Creating and changing objects.


def test_objects_receive_outputs_of_other_resources(write, up, kube, engine):
    outputs = up(write(CLUSTER, SERVICE, AFTER_SERVICE, IMAGE, DEPLOYMENT))

    assert names(kube) == ["ConfigMap app/settings", "Deployment app/web", "Namespace app", "Service app/web"]
    assert kube.find("ConfigMap", "settings")["data"] == {"key": "10.0.0.10"}
    spec = kube.find("Deployment", "web")["spec"]
    assert repr(spec["replicas"]) == "2", "a whole number"
    [digest] = engine.registry
    assert spec["template"]["spec"]["containers"] == [{"name": "web", "image": digest}]
    assert outputs == {"nodeport": 30180, "address": "http://10.0.0.10"}


def test_program_change_is_applied_to_cluster(write, up, kube):
    up(write(CLUSTER, NAMED, UNNAMED))

    up(write(CLUSTER, NAMED.replace('"value"', 'pulumi.Output.secret("another")')))

    assert names(kube) == ["ConfigMap app/settings", "Namespace app"]
    assert kube.find("ConfigMap", "settings")["data"] == {"key": "another"}


def test_ignored_field_keeps_its_live_value(write, up, preview, kube):
    deployment = DEPLOYMENT.replace("parent=self", 'parent=self, ignore_changes=["spec.replicas"]')
    up(write(CLUSTER, IMAGE, deployment))
    assert kube.find("Deployment", "web")["spec"]["replicas"] == 2
    kube.patch(kube.find("Deployment", "web"), {"spec": {"replicas": 5}}, "somebody")
    config = write(CLUSTER, IMAGE, deployment.replace('"replicas": 2', '"replicas": 3'))

    assert "  Deployment app/web: unchanged" in preview(config)
    up(config)

    assert kube.find("Deployment", "web")["spec"]["replicas"] == 5


def test_terminating_object_is_recreated(write, up, kube):
    config = write(CLUSTER, NAMED)
    up(config)
    settings = kube.find("ConfigMap", "settings")
    kube.put({**settings, "metadata": {**settings["metadata"], "deletionTimestamp": "2000-01-01T00:00:00Z"}})

    up(config)

    assert kube.deleted == ["ConfigMap app/settings"]
    assert names(kube) == ["ConfigMap app/settings", "Namespace app"]


def test_interrupted_run_is_completed_by_the_next(write, up, kube):
    config = write(*EVERYTHING)
    up(config)
    all_names = names(kube)

    for last_name in all_names:
        for item in kube.objects():
            kube.delete(item)
        kube.cuts_off_after = last_name
        with pytest.raises(ConnectionError):
            up(config)
        kube.cuts_off_after = ""
        up(config)
        assert names(kube) == all_names


# Stashes and hooks.

HOOKED = """
def note(change):
    if change.new_inputs["input"] == "bad":
        raise RuntimeError("it is bad")
    with open({log!r}, "a") as log:
        log.write(change.new_inputs["input"] + " ")

hooks = pulumi.ResourceHookBinding(before_create=[note], before_update=[note])
hooked = pulumi.Stash("hooked", input={value!r}, opts=pulumi.ResourceOptions(hooks=hooks))
pulumi.export("first", hooked.output)
pulumi.export("last", hooked.input)
"""


def test_stash_keeps_first_value_and_calls_hooks(write, up, preview, tmp_path):
    def program(value):
        return write(CLUSTER, HOOKED.format(log=str(tmp_path / "log"), value=value))

    assert up(program("1")) == up(program("1")) == {"first": "1", "last": "1"}
    assert error_of(up, program("bad")) == "hooked: it is bad"
    lines = preview(program("2"))
    assert lines[lines.index("  hooked: would be changed") + 1] == "      input: 1 -> 2"
    assert up(program("2")) == {"first": "1", "last": "2"}

    assert (tmp_path / "log").read_text() == "1 2 "


def test_preview_calls_only_dry_run_hooks(write, up, preview):
    program = """
def refuse(change):
    raise RuntimeError("it must not change")

hook = pulumi.ResourceHook("refuse", refuse, pulumi.ResourceHookOptions(on_dry_run=True))
hooks = pulumi.ResourceHookBinding(before_update=[hook])
pulumi.Stash("checked", input={value!r}, opts=pulumi.ResourceOptions(hooks=hooks))
"""
    up(write(CLUSTER, program.format(value="1")))

    with pytest.raises(CommandError, match="checked: it must not change"):
        preview(write(CLUSTER, program.format(value="2")))


# Objects that the stack does not own.


@pytest.mark.parametrize(
    ("labels", "origin"), [({}, "this engine did not create it"), ({STACK_LABEL: "other"}, "stack 'other' created it")]
)
def test_foreign_object_is_rejected_and_unchanged(write, up, preview, kube, labels, origin):
    up(write(CLUSTER))
    kube.put(config_map("settings", **labels))
    config = write(CLUSTER, NAMED)

    for run in (preview, up):
        error = error_of(run, config)
        assert error == f"ConfigMap app/settings exists and {origin}: delete it, or deploy to another namespace"
    assert kube.find("ConfigMap", "settings")["data"] == {"key": "their value"}


def test_foreign_objects_are_not_deleted(write, up, kube):
    """Foreign objects are kept even if they have the stack's label.

    A controller may have copied the label, or another person's stack may have the same name.
    """
    kube.put({**config_map("copied", **{STACK_LABEL: "test"}), "kind": "Endpoints"})
    up(write(CLUSTER.replace('"app"', '"other"'), NAMED))
    config = write(CLUSTER)

    up(config)
    BuiltinEngine(config).down()

    assert names(kube) == ["ConfigMap other/settings", "Endpoints app/copied", "Namespace other"]


def config_map(name, **labels):
    metadata = {"namespace": "app", "name": name, "labels": labels}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"key": "their value"}}


# Deleting objects.


@pytest.mark.parametrize("of_earlier_version", [False, True])
def test_objects_are_deleted_before_their_dependencies(write, up, kube, of_earlier_version):
    kube.seconds_between_creations = int(of_earlier_version)
    config = write(CLUSTER, SERVICE, AFTER_SERVICE)
    up(config)
    for item in kube.objects() if of_earlier_version else []:
        del item["metadata"]["labels"][DEPTH_LABEL]
        kube.put(item)

    BuiltinEngine(config).down()

    assert kube.deleted == ["ConfigMap app/settings", "Service app/web", "Namespace app"]


@pytest.mark.parametrize("labels", [{}, {STACK_LABEL: "test", RETAINED_LABEL: "true"}])
def test_retained_object_outlives_stack_and_is_adopted(write, up, kube, labels):
    """The engine also retains and adopts an object that still has the labels of a previous version."""
    kube.put({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "app", "labels": {STACK_LABEL: "test"}}})
    kube.put(config_map("settings", **labels))
    retained = "opts=pulumi.ResourceOptions.merge(cluster, pulumi.ResourceOptions(retain_on_delete=True))"
    config = write(CLUSTER, NAMED.replace("opts=cluster", retained), SERVICE)
    up(config)

    BuiltinEngine(config).down()
    assert names(kube) == ["ConfigMap app/settings"]
    with pytest.raises(CommandError, match="stack 'test' is not deployed to 'test'"):
        BuiltinEngine(config).output("nodeport")

    up(config)
    assert names(kube) == ["ConfigMap app/settings", "Namespace app", "Service app/web"]


# A dry run.


def test_dry_run_lists_changes_without_applying_them(write, up, preview, kube, engine):
    config = write(CLUSTER, SERVICE, AFTER_SERVICE, IMAGE, DEPLOYMENT)

    assert preview(config)[-1] == "5 would change, 0 would not"
    assert (kube.objects(), engine.registry, config.state_file.exists()) == ([], {}, False)

    up(config)
    assert preview(config)[-1] == "0 would change, 5 would not"
    before = kube.objects()
    changed = DEPLOYMENT.replace('"replicas": 2', '"replicas": 3')
    lines = preview(write(CLUSTER, UNNAMED, IMAGE.replace('"web"', '"other"'), changed))

    [digest] = engine.registry
    assert sorted(line.partition("-")[0] if "unnamed" in line else line for line in lines) == [
        "      spec.replicas: 2 -> 3",
        f"      spec.template.spec.containers[web].image: {digest[:59]}… -> (known after `up`)",
        "  ConfigMap app/settings: would be deleted",
        "  ConfigMap app/unnamed",
        "  Deployment app/web: would be changed",
        "  Namespace app: unchanged",
        "  Service app/web: would be deleted",
        "  image registry.example.com/web:test: would be built",
        "5 would change, 1 would not",
    ]
    assert kube.objects() == before


def test_dry_run_hides_secrets(write, up, preview):
    secret = NAMED.replace("ConfigMap", "Secret").replace('"value"', '"Zmlyc3Q="')
    up(write(CLUSTER, secret))

    assert "      data.key: [secret] -> [secret]" in preview(write(CLUSTER, secret.replace("Zmlyc3Q=", "c2Vjb25k")))


# Failures.


def test_failed_run_creates_and_deletes_nothing_more(write, up, kube):
    up(write(CLUSTER, UNNAMED))
    kube.applied.clear()
    kube.refuses["Service app/web"] = "not today"

    assert error_of(up, write(CLUSTER, SERVICE, AFTER_SERVICE)) == "Service app/web: not today"

    assert kube.applied == ["Namespace app", "Service app/web"]
    assert kube.deleted == []


def test_rollout_wait_stops_when_another_resource_fails(write, up, monkeypatch):
    waiting, stopped = threading.Event(), threading.Event()

    def wait(_kube, item, report, _progress):
        if item["kind"] == "Service":
            assert waiting.wait(timeout=60)
            raise CommandError("the first error")
        if item["kind"] == "Deployment":
            waiting.set()
            try:
                for _ in range(60_000):
                    report("0 of 2 pods ready")
                    time.sleep(0.001)
            except CommandError:
                stopped.set()
                raise

    monkeypatch.setattr(rollout, "wait", wait)

    assert error_of(up, write(CLUSTER, IMAGE, DEPLOYMENT, SERVICE)) == "the first error"
    assert stopped.is_set()


def test_run_error_is_reported_and_bug_raised(write, up, kube):
    assert error_of(up, write(CLUSTER, 'raise pulumi.RunError("the config is wrong")')) == "the config is wrong"
    assert kube.applied == []
    with pytest.raises(ZeroDivisionError):
        up(write(CLUSTER, "namespace.metadata.apply(lambda metadata: 1 / 0)"))


def test_unknown_resource_type_is_named(write, up):
    error = error_of(up, write(CLUSTER, 'pulumi.CustomResource("random:index/randomId:RandomId", "salt", {})'))

    assert error == "resource salt: this engine can't create a random:index/randomId:RandomId; use the Pulumi CLI"
