import os
import sys
from unittest.mock import Mock

import pytest

from local import __main__ as program
from local.cluster import binaries, cluster
from local.layout import find_or_create
from local.machine import cgroups, daemons
from tests.local.conftest import is_reserved


@pytest.fixture
def command(monkeypatch):
    """Return a function that runs `python -m local` with the given arguments, and returns the exit code."""
    monkeypatch.setattr(cluster, "require_linux_root", lambda: None)

    def run(*words):
        monkeypatch.setattr(sys, "argv", ["local", *words])
        return program.main()

    return run


def test_kubectl_gets_its_arguments_unchanged(command, monkeypatch, capsys):
    layout, running = find_or_create("kubectl"), set()
    monkeypatch.setattr(cgroups, "process_ids", lambda _: running)
    execve = Mock(side_effect=SystemExit)  # execve never returns
    monkeypatch.setattr(os, "execve", execve)

    words = ["kubectl", "exec", "etcd-0", "--", "sh", "-c", "--help"]
    assert command("--cluster", "kubectl", *words) == 1
    assert (
        "cluster 'kubectl' is not up; start it with `.venv/bin/python -m local --cluster kubectl up`"
        in capsys.readouterr().err
    )

    running.add(1)
    with pytest.raises(SystemExit):
        command("--cluster", "kubectl", *words)
    path, given, environment = execve.call_args.args
    assert (path, given) == (binaries.kubernetes("kubectl"), words)
    assert (environment["KUBECONFIG"], environment["PATH"]) == (str(layout.kubeconfig), os.environ["PATH"])


@pytest.mark.parametrize("name", ["up", "down", "destroy"])
def test_command_locks_its_cluster(command, monkeypatch, name):
    was_locked = []
    layout = find_or_create("e2e")

    def change(*_):
        was_locked.append(is_reserved("e2e"))
        return layout

    monkeypatch.setattr(cluster, name, change)

    assert command("--cluster", "e2e", name) == 0
    assert was_locked == [True]
    assert not is_reserved("e2e")


@pytest.mark.parametrize("words", [["kubectl", "get", "pods"], ["env"], ["status"], ["down"]])
def test_missing_cluster_is_named(command, capsys, words):
    assert command("--cluster", "e2e", *words) == 1
    assert "there is no local cluster 'e2e': run `make up` to create it" in capsys.readouterr().err


def test_env_prints_exports_for_shell(command, capsys, monkeypatch):
    monkeypatch.setenv("NO_PROXY", "localhost, .example.com")
    layout = find_or_create("e2e")

    assert command("--cluster", "e2e", "env") == 0

    assert capsys.readouterr().out.splitlines() == [
        f"export KUBECONFIG={layout.kubeconfig}",
        f"export DOCKER_HOST=unix://{layout.docker_socket}",
        f"export NO_PROXY='localhost, .example.com,{layout.network}'",
        f"export no_proxy='localhost, .example.com,{layout.network}'",
    ]


def test_status_shows_which_daemons_run(command, capsys, monkeypatch):
    layout = find_or_create("e2e")
    running = {daemons.group(layout, "etcd"): {7}}
    monkeypatch.setattr(daemons, "started", lambda _: ["etcd", "kubelet-node1"])
    monkeypatch.setattr(cgroups, "process_ids", lambda group: running.get(group, set()))
    monkeypatch.setattr(cgroups, "memory", lambda _: 3 << 20)

    assert command("--cluster", "e2e", "status") == 1

    etcd, kubelet = capsys.readouterr().out.splitlines()[1:3]
    assert etcd.split() == ["etcd", "7", "3", "MiB", "etcd.log"]
    assert "not running" in kubelet

    running[daemons.group(layout, "kubelet-node1")] = {8}
    assert command("--cluster", "e2e", "status") == 0
