"""Upgrades from earlier releases and back, and to a release that does not work, while clients count."""

import subprocess
from contextlib import contextmanager

import pytest

from chaos.clients import incrementing
from chaos.history import answered, examine, longest_gap
from tests.e2e.commands import CHECKOUT, REQUEST_TIMEOUT, copy_of_checkout, failed_without_waiting, make, run, uids
from tests.e2e.conftest import CLUSTER
from tools.waiting import wait_for

pytestmark = pytest.mark.long


def checkout_of(commit, folder):
    """Return a checkout of an earlier release. It shares the virtual environment."""
    run(["git", "archive", f"--output={folder / 'release.tar'}", commit])
    run(["tar", "--extract", "--file=release.tar"], folder)
    (folder / ".venv").symlink_to(CHECKOUT / ".venv")
    return folder


@contextmanager
def counting(system, title):
    """Have clients count while the block runs. Their wait is printed, but not checked: this machine may be slow."""
    before = system.fetch_total()
    with incrementing(system, clients=10, keyed=2, timeout=REQUEST_TIMEOUT) as answers:
        wait_for("increments", lambda: len(answered(answers)) > 100)
        yield
    failed = len(answers) - len(answered(answers))
    print(f"{title}: {failed} of {len(answers)} requests failed, longest gap {longest_gap(answers):.2f} s")
    assert failed_without_waiting(answers) == []
    assert examine(answers, before, system.fetch_total()).problems == []


def strategy(system):
    return system.kubectl("get", "statefulset/etcd", "--output=jsonpath={.spec.updateStrategy.type}")


def images(system):
    return {pod["spec"]["containers"][0]["image"] for pod in system.ready_pods("etcd")}


@pytest.mark.parametrize("commit", ["2e9a727", "a718714"])
def test_earlier_release_is_restored_and_upgraded(system, tmp_path, commit):
    for checkout, expected in ((checkout_of(commit, tmp_path), "RollingUpdate"), (CHECKOUT, "OnDelete")):
        members = uids(system.pods("etcd"))
        with counting(system, f"{commit}, to {expected}"):
            make("up", CLUSTER, checkout)
        assert strategy(system) == expected
        assert members.isdisjoint(uids(system.pods("etcd")))


def test_kubectl_undoes_members_before_the_controller(system, tmp_path):
    make("up", CLUSTER, checkout_of("2e9a727", tmp_path))
    earlier_images = images(system)
    make("up", CLUSTER)
    assert images(system) != earlier_images

    with counting(system, "kubectl rollout undo"):
        system.kubectl("rollout", "undo", "statefulset/etcd")
        wait_for("earlier members", lambda: images(system) == earlier_images and system.has_members(3))
        system.kubectl("rollout", "undo", "deployment/etcd-controller")
        system.kubectl("rollout", "status", "deployment/etcd-controller", "--timeout=300s")

    make("up", CLUSTER)


def test_failing_release_reaches_one_member(system, tmp_path):
    broken, members = copy_of_checkout(tmp_path), uids(system.pods("etcd"))
    command = broken / "app/member/command.py"
    command.write_text(command.read_text().replace("compaction-mode=periodic", "compaction-mode=misspelled"))

    with counting(system, "a failing release"):
        up = subprocess.run(["make", "up", f"CLUSTER={CLUSTER}"], cwd=broken, capture_output=True, text=True)
        working = uids(system.ready_pods("etcd"))
        make("up", CLUSTER)

    assert up.returncode != 0
    assert "misspelled" in up.stderr
    assert len(working) == 2
    assert working < members
    assert working < uids(system.ready_pods("etcd"))
