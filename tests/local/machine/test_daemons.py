import os
import re
import signal
import subprocess

import pytest

from ha_counter.errors import CommandError
from local.machine import cgroups, daemons
from tools.waiting import wait_for


@pytest.fixture
def running(cluster, tmp_path, monkeypatch):
    """Return the set of groups with processes. To work without root, use plain folders, and mount nothing."""
    groups = set()
    monkeypatch.setattr(cgroups, "hierarchies", lambda: [tmp_path])
    monkeypatch.setattr(cgroups, "process_ids", lambda group: {1} if group in groups else set())
    monkeypatch.setattr(cgroups, "kill", groups.discard)

    def run(command, env):
        script = command[-1].replace("mount --make-rshared /", "")
        subprocess.run(["sh", "-c", script], env=env, check=True)
        groups.update(daemons.group(cluster, name) for name in daemons.started(cluster))

    monkeypatch.setattr(daemons, "run", run)
    return groups


def wait_for_text(file, pattern):
    """Wait until the pattern is found in a file, and return the match."""
    return wait_for(pattern, lambda: re.search(pattern, file.read_text(), re.DOTALL) if file.exists() else None)


def test_daemon_enters_group_and_is_restarted(cluster, running, tmp_path):
    daemons.start(cluster, {"etcd": ["sh", "-c", "echo it is $PPID; exit 3"]})

    match = wait_for_text(daemons.log_file(cluster, "etcd"), r"it is (\d+)\nexit code 3\nit is \1\n")
    os.kill(int(match[1]), signal.SIGKILL)
    assert (tmp_path / daemons.group(cluster, "etcd") / "cgroup.procs").read_text() == "0\n"
    assert daemons.started(cluster) == ["etcd"]
    assert running


def test_daemon_does_not_inherit_working_directory(cluster, running):
    daemons.start(cluster, {"kubelet": ["sh", "-c", "pwd; kill $PPID"]})

    assert wait_for_text(daemons.log_file(cluster, "kubelet"), r"(.*?)\n")[1] == "/"


def test_one_stopped_daemon_restarts_whole_machine(cluster, running):
    programs = {name: ["sh", "-c", f"echo >> {cluster.state_folder}/{name}; kill $PPID"] for name in ("one", "two")}
    daemons.start(cluster, programs)
    daemons.start(cluster, programs)  # does nothing, because both are running
    for name in programs:
        wait_for_text(cluster.state_folder / name, r"^\n$")

    running.remove(daemons.group(cluster, "two"))
    daemons.start(cluster, programs)

    for name in programs:
        wait_for_text(cluster.state_folder / name, r"^\n\n$")


def test_timeout_names_folder_of_logs(cluster, monkeypatch):
    monkeypatch.setattr(daemons, "START_TIMEOUT", 0.0)

    with pytest.raises(
        CommandError, match=f"timed out after 0 s waiting for: it answers; the logs are in {cluster.logs}"
    ):
        daemons.wait_until(cluster, "it answers", lambda: False)
