"""Tests of control groups. They use plain folders, because real control groups need root."""

import subprocess
import sys
from pathlib import Path

import pytest

from local.machine import cgroups

GROUP = "ha-counter/test"

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="run the tests of the local cluster on Linux")


@pytest.fixture(autouse=True)
def roots(tmp_path, monkeypatch):
    """Return two fake hierarchies: a cgroup v1 hierarchy with cpusets, and the cgroup v2 hierarchy."""
    folders = [tmp_path / "cpuset", tmp_path / "unified"]
    for folder in folders:
        folder.mkdir()
    (folders[0] / "cpuset.cpus").write_text("0-1\n")
    (folders[1] / "cgroup.controllers").write_text("memory\n")
    monkeypatch.setattr(cgroups, "hierarchies", lambda: folders)
    return folders


def test_new_group_accepts_processes_and_containers(roots, monkeypatch):
    make = Path.mkdir

    def mkdir(folder, *, exist_ok):
        make(folder, exist_ok=exist_ok)
        if folder.is_relative_to(roots[0]):
            (folder / "cpuset.cpus").touch()  # a new cpuset is empty

    monkeypatch.setattr(Path, "mkdir", mkdir)

    cgroups.create(GROUP)

    assert (roots[0] / GROUP / "cpuset.cpus").read_text() == "0-1\n"
    assert (roots[1] / "cgroup.subtree_control").read_text() == "+memory"


def test_processes_below_group_are_measured_and_killed(roots, monkeypatch):
    with subprocess.Popen(["sleep", "60"]) as process:
        cgroups.create(f"{GROUP}/daemons/etcd")
        (roots[0] / GROUP / "daemons/etcd/cgroup.procs").write_text(f"0\n{process.pid}\n")

        assert cgroups.process_ids(GROUP) == {process.pid}
        assert cgroups.memory(GROUP) > 0

        monkeypatch.setattr(cgroups, "process_ids", lambda _: {process.pid} if process.poll() is None else set())
        cgroups.kill(GROUP)
        assert process.returncode == -9


def test_removing_group_keeps_other_clusters_groups(roots):
    cgroups.create(f"{GROUP}/daemons/etcd")
    cgroups.create("ha-counter/other")

    cgroups.remove(GROUP)
    assert [folder.name for folder in (roots[0] / "ha-counter").iterdir()] == ["other"]

    cgroups.remove("ha-counter/other")
    assert not (roots[0] / "ha-counter").exists()
