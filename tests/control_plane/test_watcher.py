"""Tests that run the Pulumi program against a cluster that is unreachable, is empty, or has stuck pods."""

import json
import re
import threading
from contextlib import contextmanager

import pulumi
import pytest
import yaml

from cli.status import print_status
from ha_counter.checks import inspection, rollouts, watcher
from ha_counter.errors import CommandError
from ha_counter.kube.objects import PART_OF_SELECTOR, namespace_object
from ops.engine import rollout
from tests.control_plane.stack import image
from tests.infra.configs import FIRST, dev_config
from tests.infra.program_run import run_program
from tools.waiting import wait_for

CLIENTS = json.dumps({"shop": {"tokens": [f"sha256:{'ab' * 32}"], "count": ["orders"]}})


@pytest.fixture
def warnings(monkeypatch):
    warnings = []
    monkeypatch.setattr(pulumi.log, "warn", lambda text, *_: warnings.append(text))
    monkeypatch.setattr(watcher, "INTERVAL", 0.2)
    monkeypatch.setattr(watcher, "MIN_PROBLEM_DURATION", 1.0)
    return warnings


@contextmanager
def failing_check(monkeypatch):
    def refuse(*_):
        raise CommandError("connection refused")

    with monkeypatch.context() as patch:
        patch.setattr(inspection, "Cluster", refuse)
        yield


def marks(stack):
    """Return the labels and annotations of both namespaces."""
    namespaces = [stack.kube.get(namespace_object(name)) for name in (stack.namespace, f"{stack.namespace}-nfs")]
    return [{**each["metadata"]["labels"], **each["metadata"].get("annotations", {})} for each in namespaces]


def test_failed_check_keeps_labels_of_namespaces(stack, warnings, monkeypatch):
    before = marks(stack)
    assert [each["pod-security.kubernetes.io/enforce"] for each in before] == ["restricted", "privileged"]

    with failing_check(monkeypatch):
        stack.up()
        assert marks(stack) == before
        stack.target().config.state_file.unlink()  # so that the next check is the stack's first one
        stack.up()

    assert marks(stack) == before
    assert sum("Could not query" in each for each in warnings) == 2


def test_failed_check_marks_no_namespace_of_a_team(new_stack, monkeypatch):
    new_stack.nodes.add("a")
    for name in (new_stack.namespace, f"{new_stack.namespace}-nfs"):
        new_stack.kubectl("create", "namespace", name)
    before = marks(new_stack)

    with failing_check(monkeypatch):
        new_stack.apply()
    new_stack.apply()

    assert marks(new_stack) == before


def _without_node(stack):
    return {"counterCpuRequest": "900", "counterCpuLimit": "900"}


def _with_quota(stack):
    stack.kubectl("create", "quota", "full", "--hard=pods=1")
    stack.kubectl(
        "patch",
        "quota",
        "full",
        "--subresource=status",
        "--type=merge",
        '--patch={"status": {"hard": {"pods": "1"}, "used": {"pods": "1"}}}',
    )
    return {"counterImage": image("counter", 2)}


@pytest.mark.parametrize(("cause", "reason"), [(_without_node, "Insufficient cpu"), (_with_quota, "exceeded quota")])
def test_warning_names_stuck_pod_while_up_waits(stack, warnings, monkeypatch, cause, reason):
    settings, wait = cause(stack), rollout.wait

    def wait_without_reasons(kube, item, *arguments):
        """Time out without giving a reason, as Pulumi's Kubernetes provider does, but only after the warning."""
        if item["metadata"]["name"] != "counter-deployment":
            return wait(kube, item, *arguments)
        wait_for("the warning", lambda: any(reason in each for each in warnings))
        raise CommandError("timed out")

    monkeypatch.setattr(rollout, "wait", wait_without_reasons)
    with pytest.raises(CommandError, match="timed out"):
        stack.up(**settings)

    [warning] = [each for each in warnings if reason in each]
    assert warning.startswith("counter-deployment is not ready yet. counter-deployment-")


def test_quota_is_not_reported_while_pod_stops(stack):
    def problems():
        return " ".join(rollouts.problems(stack.kube, stack.namespace, PART_OF_SELECTOR))

    may_stop = threading.Event()
    stack.kubelets.pre_stop_hook = lambda _: may_stop.wait()
    _with_quota(stack)
    stack.kubectl("delete", "pod", stack.pods("counter")[0].name, "--wait=false", "--grace-period=600")
    wait_for("a refused pod", lambda: "exceeded quota" in stack.kubectl("get", "events"))
    wait_for("a missing replica", lambda: rollouts.unfinished(stack.kube, stack.namespace, PART_OF_SELECTOR))
    while_stopping = problems()
    may_stop.set()

    assert "exceeded quota" not in while_stopping
    wait_for("the report", lambda: "exceeded quota" in problems())


def test_up_waits_for_replicas_that_are_stopping(stack, monkeypatch):
    """The old replicas keep terminating until the program has seen one of them after the rollout."""
    is_seen, remaining_grace = threading.Event(), rollouts.remaining_grace
    stack.kubelets.pre_stop_hook = lambda _: is_seen.wait()
    monkeypatch.setattr(rollouts, "remaining_grace", lambda pod: is_seen.set() or remaining_grace(pod))

    stack.up(clients=CLIENTS)

    assert [pod for pod in stack.kubelets.pods("counter") if pod.is_terminating] == []


def test_replica_that_outlasts_its_grace_is_named(stack, warnings):
    pod, *_ = stack.pods("counter")
    stack.nodes.lost.add(pod.node)
    stack.kubectl("cordon", pod.node)
    stack.kubectl("delete", "pod", pod.name, "--grace-period=1", "--wait=false")

    stack.apply()

    assert [each for each in warnings if each.startswith(f"The old replica {pod.name} has not terminated")]


def test_up_and_status_name_command_that_starts_etcd(stack, warnings):
    stack.kubectl("scale", "deployments,statefulsets", "--all", "--replicas=0")
    wait_for("no pods", lambda: stack.kubectl("get", "pods", "--output=name") == "")
    with pytest.raises(CommandError, match="etcd is scaled to 0") as error:
        print_status(stack.target().deployment)

    stack.apply()

    [warning] = [each for each in warnings if each.startswith("etcd is scaled to 0")]
    for message in (warning, str(error.value)):
        stack.kubectl("scale", "statefulset", "etcd", "--replicas=0")
        stack.shell(re.search("`(kubectl scale .*?)`", message)[1])
        assert stack.kubectl("get", "statefulset", "etcd", "--output=jsonpath={.spec.replicas}") == "3"


def test_deploy_works_without_permission_to_list_pods(stack, kubeconfig, warnings, tmp_path):
    stack.kubectl("create", "role", "deployer", "--verb=get,list", "--resource=deployments,statefulsets,configmaps")
    stack.kubectl("create", "rolebinding", "deployer", "--role=deployer", "--user=deployer")
    config = yaml.safe_load(kubeconfig.read_text())
    config["users"][0]["user"]["as"] = "deployer"
    limited = kubeconfig.with_name("deployer")
    limited.write_text(yaml.safe_dump(config))

    assert run_unchanged(stack, limited).outputs["namespace"] == stack.namespace


def test_up_fails_if_cluster_lacks_the_counter(new_stack, kubeconfig):
    new_stack.nodes.add("a")

    with pytest.raises(CommandError, match=r"may be lost.*`pulumi up --refresh`.*recovery.md#the-namespace-is-gone"):
        run_unchanged(new_stack, kubeconfig)


def run_unchanged(stack, kubeconfig):
    """Run the program like a `pulumi up` whose state is up to date, so the engine neither reads nor changes objects."""
    place = {"context": stack.kube.context.name, "kubeconfig": str(kubeconfig), "namespace": stack.namespace}
    fixed = FIRST["fixed-settings"] | {key: place[key] for key in ("context", "namespace")}
    return run_program(dev_config() | place, stashed=FIRST | {"fixed-settings": fixed})
