"""A stack whose data are gone does not begin at 1 again, and no other stack is stopped."""

from unittest.mock import patch

import pytest

from ha_counter.errors import CommandError
from ops.engine import rollout
from ops.engine.builtin_engine import BuiltinEngine

GONE = "The count is gone, so nothing was changed"

BUCKET = {"offsiteUrl": "s3://numbers/prod", "offsiteAccessKeyId": "id", "offsiteSecretAccessKey": "key"}
EXPORT = {"snapshotVolume": "export", "snapshotExport": "nas:/counter"}


@pytest.fixture
def zones():
    return "a"


def lose_members_and_replicas(stack):
    stack.remove()
    stack.kubectl("delete", "configmap/etcd-cluster")
    stack.kubectl("delete", "pvc", "--selector=app.kubernetes.io/name=etcd")


def lose_everything(stack):
    lose_members_and_replicas(stack)
    stack.kubectl("delete", "pvc", "--all", f"--namespace={stack.namespace}-nfs")


def about_the_count(warnings):
    return [warning for warning in warnings if warning.startswith("The count ")]


def test_lost_count_stops_up_until_stack_is_destroyed(stack):
    lose_everything(stack)

    for run in (stack.preview, stack.up, stack.up):
        with pytest.raises(CommandError, match=GONE):
            run()
    assert stack.kubectl("get", "deployments,statefulsets", "--output=name") == ""

    BuiltinEngine(stack.target().config).down()
    stack.up()


def test_volumes_that_are_being_deleted_are_lost(new_stack):
    new_stack.nodes.add("a")
    new_stack.up(snapshotVolume="none", etcdMembers="1")
    new_stack.kubectl("delete", "deployment/counter-deployment")
    new_stack.kubectl("delete", "pvc/data-etcd-0", "--wait=false")

    with pytest.raises(CommandError, match=GONE):
        new_stack.up()


def test_interrupted_first_deployment_is_not_stopped(new_stack):
    new_stack.nodes.add("a")
    with patch.object(rollout, "wait", side_effect=CommandError("interrupted")), pytest.raises(CommandError):
        new_stack.up()

    new_stack.up()


def test_members_or_replicas_alone_keep_the_count(new_stack, warnings):
    new_stack.nodes.add("a")
    new_stack.up(snapshotVolume="none")

    new_stack.kubectl("delete", "configmap/etcd-cluster", "deployment/counter-deployment")
    new_stack.up()
    new_stack.kubectl("delete", "statefulset/etcd")
    new_stack.kubectl("delete", "pvc", "--all")
    new_stack.up()

    assert about_the_count(warnings) == []


@pytest.mark.parametrize(
    ("settings", "lose"),
    [
        ({}, lose_members_and_replicas),
        ({"snapshotVolume": "claim"}, lose_members_and_replicas),
        (EXPORT, lose_everything),
        (BUCKET, lose_everything),
    ],
    ids=["server", "claim", "export", "bucket"],
)
def test_continuing_from_backup_ends_with_a_warning(new_stack, warnings, settings, lose):
    new_stack.nodes.add("a")
    new_stack.up(**settings)
    assert about_the_count(warnings) == []
    lose(new_stack)
    new_stack.kubectl("create", "configmap", "etcd-cluster", "--from-literal=epoch=2")  # as the controller will write
    new_stack.kubectl("label", "configmap", "etcd-cluster", "app.kubernetes.io/part-of=ha-counter")

    new_stack.up()
    assert "may lack the last increments" in warnings[-1]
    new_stack.up()

    assert len(about_the_count(warnings)) == 1


def test_empty_backup_is_reported(stack, warnings):
    lose_members_and_replicas(stack)

    stack.up()

    assert "no backup had it, so every counter begins at 1" in warnings[-1]
