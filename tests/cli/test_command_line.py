"""The command line of `ha-counter`. tests/e2e/test_command.py runs the installed command against a cluster."""

import json
import subprocess
import sys

import pytest
from click.testing import CliRunner

from cli.__main__ import main
from controller.record import ManualRequest, Wish
from ha_counter.objects import PART_OF, stateful_set
from ha_counter.source import SOURCE
from tests.cli.deployed.fake_deployment import NAMESPACE, FakeDeployment


def add_members(kube, namespace):
    members = stateful_set(namespace)
    members = kube.get(members) or members
    members["metadata"]["labels"] = {"app.kubernetes.io/name": "etcd", **PART_OF}
    kube.put(members)


@pytest.fixture
def kube(monkeypatch):
    kube = FakeDeployment()
    add_members(kube, NAMESPACE)
    monkeypatch.setattr("cli.deployment.Kube", lambda *_: kube)
    return kube


def ha_counter(*words):
    return CliRunner().invoke(main, [*words, "--context=prod"], catch_exceptions=False)


def test_help_imports_no_client():
    """Kubernetes' client alone takes a second."""
    command = [sys.executable, "-X", "importtime", "-m", "cli", "--help"]
    done = subprocess.run(command, cwd=SOURCE, capture_output=True, text=True, check=True)

    assert "Examples:" in done.stdout
    assert not {"kubernetes", "pulumi", "grpc", "rich"} & {*done.stderr.split()}


def test_only_deployment_is_found(kube):
    assert ha_counter("replace-member", "etcd-1", "--yes").exit_code == 0
    assert kube.manual_requests == [ManualRequest("", Wish.REPLACE, member=1)]


def test_one_of_several_deployments_must_be_named(kube):
    add_members(kube, "tickets")

    assert f"several deployments: pass --namespace with {NAMESPACE} or tickets" in ha_counter("snapshot").stderr
    assert "no counter is deployed in namespace tikets of context prod" in ha_counter("status", "-n", "tikets").stderr
    assert ha_counter("replace-member", "1", "--yes", "-n", NAMESPACE).exit_code == 0


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["replace-member", "1"], f"replaces etcd-1 in namespace {NAMESPACE} of context prod"),
        (["restore", "latest"], "To say yes without being asked: --yes"),
        (["restore", "--empty"], "--count=back or --count=continue, and --yes"),
        (["restore", "latest", "--empty", "--yes"], "only one source can be restored"),
        (["restore"], "say what to restore: latest, NAME, --file=... or --empty"),
        (["restore", "--empty", "--yes", "--namespace="], "it is empty"),
        (["replace-member", "one", "--yes"], "'one' is not a member"),
        (["delete", "", "--yes"], "NAME is empty"),
    ],
)
def test_unconfirmed_or_unclear_command_changes_nothing(kube, words, message):
    result = ha_counter(*words)

    assert result.exit_code != 0
    assert message in result.stderr
    assert kube.manual_requests == []


def test_status_is_printed_as_json(kube, monkeypatch):
    kube.totals = dict.fromkeys(["", *"abcde"], 12)
    status = {"count": 12, "troubles": ["etcd-1 is down"], "members": [{"name": "etcd-0", "leads": True}]}
    monkeypatch.setattr("cli.deployed.replicas.status", lambda *_: dict(status))
    monkeypatch.setattr("cli.placement.problems", lambda _: [])
    monkeypatch.setattr("cli.deployed.rollouts.problems", lambda *_: [])

    result = ha_counter("status", "--output=JSON")

    assert (result.exit_code, json.loads(result.stdout)) == (1, {**status, "named_counters": 5})
