"""The real Pulumi CLI, called through the Automation API and by `make`. Its stacks run next to the shared one."""

import shutil
from pathlib import Path

import pytest
import yaml
from pulumi import automation
from pulumi.automation import ConfigValue, OpType

from ops import pulumi_cli
from tests.e2e.commands import copy_of_checkout, run, run_and_kill, uids
from tests.e2e.conftest import CLUSTER

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(pulumi_cli.path() is None, reason="there is no `pulumi` on PATH; `make pulumi-cli` installs it"),
]


def write_small_stack(checkout, system, stack, port):
    """Write the config of a small stack with a namespace of its own. Returns its counter."""
    counter = system.in_namespace(f"ha-counter-{stack}", port)
    values = {
        "context": CLUSTER,
        "registry": counter.layout.registry,
        "namespace": counter.namespace,
        "nodePort": str(port),
        "etcdMembers": "1",
        "counterReplicas": "1",
    }
    content = {"config": {f"ha-counter:{key}": value for key, value in values.items()}}
    (checkout / f"Pulumi.{stack}.yaml").write_text(yaml.safe_dump(content))
    return counter


@pytest.fixture(scope="module")
def checkout(tmp_path_factory):
    return copy_of_checkout(tmp_path_factory.mktemp("project"))


@pytest.fixture(scope="module")
def deployed(system, checkout):
    """Deploy a stack, and yield the stack and its counter."""
    counter = write_small_stack(checkout, system, "cli", 30281)
    (checkout / "backend").mkdir()
    backend = {"PULUMI_BACKEND_URL": f"file://{checkout}/backend", "PULUMI_CONFIG_PASSPHRASE": "of the user"}
    options = automation.LocalWorkspaceOptions(
        env_vars={**system.layout.environment, **backend},
        pulumi_command=automation.PulumiCommand(root=None if shutil.which("pulumi") else str(Path.home() / ".pulumi")),
    )
    stack = automation.create_stack("cli", work_dir=str(checkout), opts=options)
    try:
        stack.up()
        yield stack, counter
    finally:
        stack.destroy()
        counter.kubectl("delete", "namespace", counter.namespace, counter.nfs.namespace, "--ignore-not-found")


def up(stack, **options):
    """Run `up`. Returns its operations, except those on unchanged resources."""
    steps = [event.resource_pre_event.metadata for event in events(stack.up, **options) if event.resource_pre_event]
    return {(step.op, step.urn.rpartition("::")[2]) for step in steps if step.op != OpType.SAME}


def events(command, **options):
    events_seen = []
    command(on_event=events_seen.append, **options)
    return events_seen


def test_setting_changes_only_its_own_resource(deployed):
    stack, counter = deployed
    assert stack.outputs()["nodeport"].value == counter.port
    before = uids([*counter.pods("counter"), *counter.pods("etcd")])
    assert up(stack) == set()
    stack.set_config("counterReplicas", ConfigValue("2"))
    assert up(stack) == {(OpType.UPDATE, "counter-deployment")}
    assert len(counter.ready_pods("counter")) == 2
    assert uids([*counter.pods("counter"), *counter.pods("etcd")]) > before


def test_up_after_destroy_continues_count(deployed):
    """The controller's record also survives `destroy`."""
    stack, counter = deployed
    record = ("get", "configmap", "etcd-cluster", "-o", "jsonpath={.data.epoch}")
    count, epoch = counter.get_json("/increment")["value"], counter.kubectl(*record)
    up(stack, refresh=True)
    stack.destroy()
    assert not counter.pods()
    stack.up()
    assert counter.get_json("/increment")["value"] == count + 1
    assert counter.kubectl(*record) == epoch


def test_make_continues_killed_run(system, checkout, tmp_path, monkeypatch):
    """The run is killed while it waits for etcd. Then etcd is in the cluster, but not yet in the CLI's state."""
    monkeypatch.delenv("PULUMI_BACKEND_URL", raising=False)
    counter = write_small_stack(checkout, system, "cli-killed", 30283)
    environment = {**system.layout.environment, "XDG_STATE_HOME": str(tmp_path / "state")}
    target = [f"CONTEXT={CLUSTER}", "STACK=cli-killed", "ENGINE=pulumi"]
    etcd = ("get", "statefulset", "etcd", "--ignore-not-found", "-o", "name")
    try:
        run_and_kill(["make", "up", *target], lambda: counter.kubectl(*etcd), checkout, **environment)
        run(["make", "up", *target], checkout, **environment)
        assert counter.get_json("/increment")["value"] == 1
        assert "unchanged" in run(["make", "up", *target], checkout, **environment)
    finally:
        run(["make", "destroy", *target, "YES=1"], checkout, **environment)
