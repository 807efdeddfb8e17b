"""The `make` targets that call `ha-counter`. The commands themselves are tested in tests/cli."""

import sys
from unittest.mock import Mock

import pytest

from ha_counter.errors import CommandError
from ha_counter.kube.kubeconfig import find_context
from local.cluster import cluster
from local.layout import find_or_create
from ops import commands
from ops.target import Target
from tests.api_server import write_kubeconfig
from tests.app.fake_http_server import FakeHttpServer, json_answer
from tests.command_fixtures import is_reserved
from tests.ops.clusters import dev
from tests.ports import unused_port
from tests.tools.in_memory_kube import InMemoryKube


@pytest.fixture
def ha_counter(monkeypatch):
    monkeypatch.setattr("ops.target.Kube", lambda *_: InMemoryKube())
    monkeypatch.setattr(commands, "ha_counter", Mock())
    return commands.ha_counter


@pytest.mark.parametrize("words", ["status --output=json", "export --yes -- -x"])
def test_command_gets_the_stacks_deployment(ha_counter, monkeypatch, words):
    monkeypatch.setattr(sys, "argv", ["program", "--context=prod", *words.split()])

    assert commands.main() == 0

    assert ha_counter.call_args.args == (["--context=prod", "--namespace=ha-counter", *words.split()],)


@pytest.mark.usefixtures("is_up")
def test_restore_locks_its_local_cluster(ha_counter, monkeypatch):
    layout, reserved = find_or_create("e2e"), []
    ha_counter.side_effect = lambda *_, **__: reserved.append(is_reserved("e2e"))
    monkeypatch.setattr(cluster, "require_linux_root", lambda: None)
    monkeypatch.setattr(sys, "argv", ["program", "--cluster=e2e", "restore", "--empty"])

    assert commands.main() == 0

    assert reserved == [True]
    assert f"--kubeconfig={layout.kubeconfig}" in ha_counter.call_args.args[0]


@pytest.mark.parametrize(
    ("context", "problem", "command"),
    [
        ("kind-ha-counter", "does not answer", "`make up STACK=kind`"),
        ("kind-work", "has no context 'kind-work'", "`make up` with a stack whose `context` is kind-work"),
    ],
)
def test_stopped_or_missing_kind_cluster_is_explained(tmp_path, context, problem, command):
    file = write_kubeconfig(tmp_path, f"http://127.0.0.1:{unused_port()}")
    file.write_text(file.read_text().replace(": test", ": kind-ha-counter"))

    with pytest.raises(CommandError, match=f"(?s){problem}.*missing or stopped, {command} starts it"):
        _ = Target(dev(context=context, kubeconfig=str(file)), None).kube


def test_content_of_kubeconfig_works_and_is_not_shown(tmp_path):
    with FakeHttpServer({"GET /api/v1": json_answer({"resources": []})}) as server:
        content = write_kubeconfig(tmp_path, server.url).read_text()
        target = Target(dev(context="test", kubeconfig=content), None)

        assert find_context(target.deployment.kubeconfig, "test").cluster["server"] == server.url
        assert target.deployment.command("status") == "ha-counter status --context test --namespace ha-counter"
        assert target.kubectl_command("version") == "kubectl --context test version"
