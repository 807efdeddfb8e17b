"""Only a stack's first record lets an empty deployment count at once. With any other one, it begins on hold."""

import json
from unittest.mock import patch

import pytest

from controller.kubernetes_api import KubernetesApi
from ha_counter.errors import CommandError
from ops.engine import rollout
from ops.engine.builtin_engine import BuiltinEngine


@pytest.fixture
def zones():
    return "a"


def first_record_uid(stack):
    variable = '{..env[?(@.name=="FIRST_RECORD_UID")].value}'
    return stack.kubectl("get", "deployment/etcd-controller", f"--output=jsonpath={variable}")


def is_first(stack):
    """Return whether the controller's settings name the live record as the stack's first one."""
    return first_record_uid(stack) == stack.kubectl("get", "configmap/etcd-cluster", "--output=jsonpath={..uid}")


def lose_everything(stack):
    stack.remove()
    stack.kubectl("delete", "configmap/etcd-cluster")
    stack.kubectl("delete", "pvc", "--selector=app.kubernetes.io/name=etcd")
    stack.kubectl("delete", "pvc", "--all", f"--namespace={stack.namespace}-nfs")


def assert_preview_is_empty(stack, capsys):
    capsys.readouterr()
    stack.preview()
    assert "\n0 would change," in f"\n{capsys.readouterr().out}"


@pytest.mark.usefixtures("kubernetes_api")
def test_record_created_again_is_not_first(stack, capsys):
    def is_first_for_controller():
        record, _ = KubernetesApi(stack.namespace, first_record_uid(stack)).read_record()
        return record.is_first_deployment

    assert is_first_for_controller()
    assert_preview_is_empty(stack, capsys)

    lose_everything(stack)
    stack.preview()
    for _ in range(2):  # the second run must not take the new record for the first one
        stack.up()
        assert not is_first_for_controller()
    assert_preview_is_empty(stack, capsys)


def test_destroyed_stack_has_a_first_deployment_again(stack):
    lose_everything(stack)

    BuiltinEngine(stack.target().config).down()
    stack.up()

    assert is_first(stack)


def test_interrupted_first_deployment_stays_first(new_stack):
    new_stack.nodes.add("a")
    with patch.object(rollout, "wait", side_effect=CommandError("interrupted")), pytest.raises(CommandError):
        new_stack.up()

    new_stack.up()

    assert is_first(new_stack)


def test_stack_of_2_0_0_has_had_a_count(stack, capsys):
    file = stack.target().config.state_file
    state = json.loads(file.read_text())
    state["stash"]["count-deployed"] = {"input": True, "output": True}
    file.write_text(json.dumps(state))
    lose_everything(stack)

    stack.up()

    assert not is_first(stack)
    assert_preview_is_empty(stack, capsys)


def test_strict_has_no_first_deployment(new_stack):
    new_stack.nodes.add("a")

    new_stack.up(hold="strict")
    assert not is_first(new_stack)

    new_stack.up(hold="auto")
    assert is_first(new_stack)
