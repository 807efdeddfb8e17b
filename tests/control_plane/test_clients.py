"""The clients that replicas get after `kubectl rollout undo`."""

import json
import re

import pytest

from counter.http.access import token_hash
from ha_counter.errors import CommandError
from ha_counter.kube.objects import named
from ops.engine.objects import FIELD_MANAGER
from tests.control_plane.control_plane import CONTEXT
from tests.docs.pages import CHANGELOG
from tools.waiting import wait_for

REPLICAS = "deployment/counter-deployment"


def clients(*tokens):
    return json.dumps({"shop": {"tokens": [token_hash(token) for token in tokens], "count": ["*"]}})


def template(stack):
    return json.loads(stack.kubectl("get", REPLICAS, "--output=jsonpath={.spec.template}"))


def upgrade_step(stack, beginning):
    [command] = re.findall(rf"(?m)^\$ ({beginning}.*(?:\n>.*)*)", CHANGELOG.read_text())
    stack.shell(command.replace("\n>", "\n").replace("CONTEXT", CONTEXT).replace("NAMESPACE", stack.namespace))


def test_undo_keeps_clients_and_next_change_applies(stack):
    stack.up(clients=clients("staying"))
    stack.up(clients=clients("staying", "leaving"))
    stack.kubectl("rollout", "undo", REPLICAS)
    after_undo = template(stack)
    assert token_hash("leaving") in stack.kubectl("get", "configmap/counter-clients", "--output=yaml")

    stack.up(clients=clients("staying"))
    revoked = template(stack)
    assert revoked != after_undo, "the replicas that have started since the undo still accept the revoked token"
    stack.up()
    assert template(stack) == revoked


def test_upgrade_steps_remove_built_in_clients(stack):
    def revisions():
        return stack.kubectl("get", "replicasets", "--selector=app.kubernetes.io/name=counter", "--output=yaml")

    # Apply the variable as release 2.0.0 does.
    earlier = named("Deployment", stack.namespace, "counter-deployment")
    live = stack.kube.get(earlier)
    earlier["metadata"]["labels"], earlier["spec"] = live["metadata"]["labels"], live["spec"]
    [container] = earlier["spec"]["template"]["spec"]["containers"]
    others = [variable for variable in container["env"] if variable["name"] != "COUNTER_CLIENTS"]
    container["env"] = [*others, {"name": "COUNTER_CLIENTS", "value": "built-in"}]
    stack.kube.apply(earlier, FIELD_MANAGER)
    wait_for("its revision", lambda: "built-in" in revisions())
    stack.up()

    stack.kubectl("rollout", "undo", REPLICAS)
    with pytest.raises(CommandError, match="valueFrom: Invalid value"):
        stack.up()
    upgrade_step(stack, "kubectl set env")
    stack.up()

    def has_deleted_revision():
        upgrade_step(stack, "old=")
        return "built-in" not in revisions()

    pods = {pod.uid for pod in stack.pods("counter")}
    wait_for("the end of the earlier revision", has_deleted_revision)
    assert {pod.uid for pod in stack.pods("counter")} == pods
