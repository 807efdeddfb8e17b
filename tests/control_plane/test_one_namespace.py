"""Tests of `createNamespace`, with an account whose only permission is the ClusterRole `admin` in one namespace."""

import re

import pytest

from ha_counter.errors import CommandError
from ha_counter.kube.objects import namespace_object
from tests.control_plane.control_plane import CONTEXT
from tests.docs.pages import ROOT
from tests.infra.program_run import run_program
from tools.waiting import wait_for

ONE_NAMESPACE = {"createNamespace": "false", "snapshotVolume": "claim"}


def our_objects(stack):
    return [*stack.kube.list_all(stack.namespace, "app.kubernetes.io/part-of=ha-counter")]


def claims(stack):
    return {each["metadata"]["uid"] for each in stack.kube.list("v1", "PersistentVolumeClaim", stack.namespace)}


def wait_for_claims(stack):
    wait_for("the members and backup have claims", lambda: len(claims(stack)) == 4)
    return claims(stack)


def test_team_deploys_and_destroys_without_warnings(make, new_stack, team, warnings):
    namespace = new_stack.kube.get(namespace_object(new_stack.namespace))
    settings = team | ONE_NAMESPACE | {"priorityClassName": "system-cluster-critical"}

    assert make("up", "b", **settings) == ""
    first_claims = wait_for_claims(new_stack)
    assert make("down", "b", **settings) == ""
    assert {each["kind"] for each in our_objects(new_stack)} == {"ConfigMap", "PersistentVolumeClaim"}
    assert make("up", "b", **settings) == ""
    assert claims(new_stack) == first_claims
    assert make("destroy", "b", **settings) == ""

    assert (our_objects(new_stack), claims(new_stack), warnings) == ([], set(), [])
    assert new_stack.kube.get(namespace_object(new_stack.namespace)) == namespace


def test_documented_command_deletes_the_count(make, new_stack, team):
    page = (ROOT / "docs/operations.md").read_text()
    [command] = re.findall(r"(?m)^\$ (kubectl delete configmap/etcd-cluster .*)", page)
    assert make("up", "b", **team, **ONE_NAMESPACE) == ""
    wait_for_claims(new_stack)
    assert make("down", "b", **team, **ONE_NAMESPACE) == ""

    new_stack.shell(f"{command.replace('NAMESPACE', new_stack.namespace)} --as team")

    assert (our_objects(new_stack), claims(new_stack)) == ([], set())


@pytest.mark.parametrize(
    ("command", "changes"),
    [("up", {}), ("up", {"namespace": "ha-counter"}), ("program", {}), ("program", {"snapshotVolume": "claim"})],
)
def test_default_tells_the_team_about_the_setting(make, new_stack, team, command, changes):
    assert "`createNamespace` to false" in make(command, "b", **team, **changes)

    assert our_objects(new_stack) == []
    assert make("up", "b", **team, **ONE_NAMESPACE) == ""  # the refused run left no fixed settings in the state


def test_team_updates_live_stack_with_a_warning(make, new_stack, team, warnings):
    assert make("up", "b", snapshotVolume="claim") == ""

    assert make("up", "b", **team, snapshotVolume="claim", counterReplicas="2") == ""

    assert new_stack.kubectl("get", "deployment/counter-deployment", "--output=jsonpath={.spec.replicas}") == "2"
    assert any("`createNamespace` to false" in warning for warning in warnings)


def test_missing_namespace_is_named(make, kubeconfig, team):
    settings = ONE_NAMESPACE | {"context": CONTEXT, "namespace": "mistyped"}
    administrator = {"kubeconfig": str(kubeconfig)}

    for account, ending in ((administrator, ". Since"), (team, ", or your account lacks permission")):
        message = f"The namespace mistyped does not exist{ending}"
        assert message in make("up", "b", **settings, **account)
        with pytest.raises(CommandError, match=message):
            run_program({"registry": "localhost:5000"} | settings | account)


@pytest.mark.parametrize("order", [("true", "false", "true", "false"), ("false", "true", "false", "true")])
def test_switching_keeps_namespace_labels_and_volumes(make, new_stack, order):
    def state():
        metadata = new_stack.kube.get(namespace_object(new_stack.namespace))["metadata"]
        return metadata["uid"], metadata["labels"], metadata.get("deletionTimestamp")

    if order[0] == "false":
        new_stack.kubectl("create", "namespace", new_stack.namespace)
        new_stack.kubectl("label", "namespace", new_stack.namespace, "team=shop")
    states = []

    for choice in order:
        assert make("up", "b", **ONE_NAMESPACE | {"createNamespace": choice}) == ""
        states.append((state(), wait_for_claims(new_stack)))
    assert make("destroy", "b", **ONE_NAMESPACE | {"createNamespace": order[-1]}) == ""

    assert states == [states[0]] * len(order)
    assert (state(), claims(new_stack)) == (states[0][0], set())
