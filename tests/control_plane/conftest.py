"""Fixtures that run a Kubernetes control plane, and deploy a new stack of the Pulumi program for each test."""

import itertools
import shutil
import sys

import pulumi
import pytest
import yaml
from kubernetes import client, config
from kubernetes.config import new_client_from_config

from cli.deployed import backup, cluster_record, holds, replicas
from controller.kubernetes_api import KubernetesApi
from ha_counter.errors import CommandError
from local import conda_forge
from local.cluster import binaries
from ops import stack as commands
from ops import stack_config
from ops.engine import rollout
from ops.engine.builtin_engine import BuiltinEngine
from tests.control_plane import control_plane
from tests.control_plane.members import Members
from tests.control_plane.nodes import Nodes
from tests.control_plane.stack import Stack
from tests.docs.pages import ROOT
from tests.ops.engine.small_programs import run_isolated
from tests.quick_runs import quick_runs  # noqa: F401
from tests.time_limit import skip_after
from tools import etcd_programs
from tools.kube.kube import Kube
from tools.streams import try_print
from tools.waiting import wait_for

# Emptying a namespace takes too long for a test, so each stack gets its own namespace and its own node port.
_NUMBERS = itertools.count()
_FIRST_NODE_PORT = 30000


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup():
    skip_after(share=0.5)  # leave time for the most important tests on a local cluster, which run later


@pytest.fixture(scope="session")
def programs():
    """The folder with the Kubernetes binaries. `make up` uses the same binaries, and the same etcd."""
    if not conda_forge.runs_here():
        pytest.skip("Kubernetes' programs are for Linux on x86-64")
    etcd_programs.build()
    return conda_forge.install(binaries.KUBERNETES, try_print)


@pytest.fixture(scope="module")
def stateful_set_controller():
    """A program that replaces Kubernetes' StatefulSet controller, or None. Modules may override it."""


@pytest.fixture(scope="module")  # free the control plane's memory before the tests on a local cluster run
def kubeconfig(programs, stateful_set_controller, tmp_path_factory):
    with control_plane.running(
        programs, tmp_path_factory.mktemp("control-plane"), stateful_set_controller
    ) as kubeconfig:
        yield kubeconfig


@pytest.fixture
def api(kubeconfig):
    return new_client_from_config(str(kubeconfig), control_plane.CONTEXT)


@pytest.fixture
def nodes(api):
    """The cluster's nodes. At first there are none."""
    nodes = Nodes(api)
    yield nodes
    nodes.remove_all()


@pytest.fixture
def new_stack(programs, kubeconfig, nodes, tmp_path, monkeypatch):
    """The program's stack, before its first `make up`."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    number = next(_NUMBERS)
    stack = Stack(kubeconfig, programs / "kubectl", nodes, f"test-{number}", _FIRST_NODE_PORT + number)
    with stack.kubelets.running():
        yield stack
    stack.remove()


@pytest.fixture
def make(new_stack, tmp_path, monkeypatch, capsys):
    """Return a function that runs a command for the stack `b` or `c`, and returns its error, or "" if it succeeds.

    The command neither waits for pods nor sends requests to them. The special command `program` runs the Pulumi program
    directly, without the checks that `make` adds.
    """
    new_stack.nodes.add("a")
    shutil.copy(ROOT / "Pulumi.yaml", tmp_path)
    (tmp_path / "infra").symlink_to(ROOT / "infra")
    settings = {**new_stack.target().config.overrides, "etcdTls": "false"}
    monkeypatch.setattr(stack_config, "PROJECT_FOLDER", tmp_path)
    waits = [(rollout, "wait"), (cluster_record, "wait_until_healthy"), (commands, "print_welcome")]
    calls = [(backup, "take_last_snapshot"), (replicas, "count"), (replicas, "may_have_only_copy")]
    for module, name in [*waits, *calls, (replicas, "wait_until_counting"), (holds, "print_advice")]:
        monkeypatch.setattr(module, name, lambda *_: None)

    def make(command, stack, **changes):
        (tmp_path / f"Pulumi.{stack}.yaml").write_text(yaml.safe_dump({"config": settings | changes}))
        if command == "program":
            try:
                return run_isolated(BuiltinEngine(stack_config.load(stack, {})).up) or ""
            except CommandError as error:
                return str(error)
        options = [f"--stack={stack}", f"--context={control_plane.CONTEXT}", "--engine=local"]
        monkeypatch.setattr(sys, "argv", ["stack", command, *options, *(["--yes"] if command != "up" else [])])
        capsys.readouterr()
        return capsys.readouterr().err if run_isolated(commands.main) else ""

    return make


@pytest.fixture
def team(new_stack, kubeconfig, tmp_path):
    """Create the namespace and the team's account, as an administrator would. Return the `kubeconfig` setting."""
    new_stack.kubectl("create", "namespace", new_stack.namespace)
    new_stack.kubectl("create", "rolebinding", "team", "--clusterrole=admin", "--user=team")
    content = yaml.safe_load(kubeconfig.read_text())
    content["users"][0]["user"]["as"] = "team"
    file = tmp_path / "team.kubeconfig"
    file.write_text(yaml.safe_dump(content))
    kube = Kube(control_plane.CONTEXT, file)
    wait_for("the role is filled", lambda: kube.can_i(verb="create", resource="secrets", namespace=new_stack.namespace))
    return {"kubeconfig": str(file)}


@pytest.fixture
def warnings(monkeypatch):
    warnings = []
    monkeypatch.setattr(pulumi.log, "warn", lambda text, *_: warnings.append(text))
    return warnings


@pytest.fixture
def zones():
    """The zone of each node of `stack`. Tests may parametrize it."""
    return "abc"


@pytest.fixture
def stack(new_stack, zones):
    """The program's stack, with all pods ready."""
    for zone in zones:
        new_stack.nodes.add(zone)
    new_stack.up()
    return new_stack


@pytest.fixture
def kubernetes_api(stack, monkeypatch):
    """The controller's Kubernetes client, with the permissions of the controller's service account."""
    monkeypatch.setattr(config, "load_incluster_config", lambda: None)
    monkeypatch.setattr(client.Configuration, "_default", stack.configuration("etcd-controller"))
    return KubernetesApi(stack.namespace)


@pytest.fixture
def members(stack, kubernetes_api, monkeypatch):
    """The simulated members of `stack`, with a running controller that polls at full speed even when idle."""
    monkeypatch.setattr("controller.controller._IDLE_INTERVAL", 0)
    members = Members(stack, kubernetes_api)
    with members.running():
        wait_for("all is well", lambda: members.controller.status["says"] == "all is well")
        yield members
