"""Upgrades and rollbacks of the etcd StatefulSet between this release and earlier ones that set no update strategy."""

import json
from contextlib import contextmanager
from unittest.mock import patch

import pytest

from tools.kube.kube import Kube


@contextmanager
def earlier_release():
    """Have the engine apply the StatefulSet without a strategy while the block runs."""
    apply = Kube.apply

    def apply_without_strategy(kube, wanted, manager, **options):
        wanted.get("spec", {}).pop("updateStrategy", None)
        return apply(kube, wanted, manager, **options)

    with patch.object(Kube, "apply", apply_without_strategy):
        yield


@pytest.fixture
def old_stack(new_stack):
    for zone in "abc":
        new_stack.nodes.add(zone)
    with earlier_release():
        new_stack.up()
    return new_stack


def strategy(stack):
    return json.loads(stack.kubectl("get", "statefulset/etcd", "--output=jsonpath={.spec.updateStrategy}"))


@pytest.mark.parametrize("by_hand", [{}, {"updateStrategy": {"rollingUpdate": {"partition": 1}}}])
def test_strategy_changes_with_upgrade_and_rollback(old_stack, by_hand):
    before = strategy(old_stack)
    assert (before["type"], before["rollingUpdate"]["partition"]) == ("RollingUpdate", 0)
    old_stack.kubectl("patch", "statefulset/etcd", "--type=merge", f"--patch={json.dumps({'spec': by_hand})}")

    old_stack.up()
    assert strategy(old_stack) == {"type": "OnDelete"}

    with earlier_release():
        old_stack.up()
    assert strategy(old_stack) == before


@pytest.mark.parametrize("operation", ["Apply", "Update"])
def test_preview_succeeds_and_keeps_the_strategy(old_stack, capsys, operation):
    """If the Pulumi CLI created a StatefulSet and never updated it, the `managedFields` operation is `Update`."""
    before = strategy(old_stack)
    change = [
        {"op": "test", "path": "/metadata/managedFields/0/operation", "value": "Apply"},
        {"op": "replace", "path": "/metadata/managedFields/0/operation", "value": operation},
    ]
    old_stack.kubectl("patch", "statefulset/etcd", "--type=json", f"--patch={json.dumps(change)}")

    old_stack.preview()

    assert "OnDelete" in capsys.readouterr().out
    assert strategy(old_stack) == before
    with earlier_release():
        old_stack.up()
    assert strategy(old_stack) == before
