"""Upgrades from earlier releases, rollbacks to them, and an upgrade to a broken release, all while clients count."""

import subprocess

import pytest

from tests.e2e.commands import (
    CHECKOUT,
    PREVIOUS_RELEASE,
    checkout_of,
    copy_of_checkout,
    counting,
    listed_total,
    make,
    uids,
)
from tests.e2e.conftest import CLUSTER
from tools.waiting import wait_for


def strategy(system):
    return system.kubectl("get", "statefulset/etcd", "--output=jsonpath={.spec.updateStrategy.type}")


def images(system):
    return {pod["spec"]["containers"][0]["image"] for pod in system.ready_pods("etcd")}


@pytest.mark.parametrize(
    ("commit", "its_strategy"),
    [
        (PREVIOUS_RELEASE, "OnDelete"),
        pytest.param("7b286625", "OnDelete", marks=pytest.mark.long),  # 1.9.0
        pytest.param("4e749d9d", "OnDelete", marks=pytest.mark.long),  # 1.7.1
        pytest.param("f969befe", "OnDelete", marks=pytest.mark.long),  # 1.7.0
        pytest.param("3a01e8cb", "OnDelete", marks=pytest.mark.long),  # 1.6.0
        pytest.param("41f82618", "OnDelete", marks=pytest.mark.long),  # 1.5.0
        pytest.param("02eed6ca", "OnDelete", marks=pytest.mark.long),  # 1.4.0
        pytest.param("2a983578", "OnDelete", marks=pytest.mark.long),  # 1.3.0
        pytest.param("ad37783c", "OnDelete", marks=pytest.mark.long),  # 1.2.0
        pytest.param("ba430230", "OnDelete", marks=pytest.mark.long),  # 1.1.0
        pytest.param("2ff73141", "RollingUpdate", marks=pytest.mark.long),  # 1.0.0
        pytest.param("a718714", "RollingUpdate", marks=pytest.mark.long),
        pytest.param("2e9a727", "RollingUpdate", marks=pytest.mark.long),
    ],
)
def test_rollback_and_upgrade_keep_counting(system, tmp_path, commit, its_strategy):
    for checkout, expected in ((checkout_of(commit, tmp_path), its_strategy), (CHECKOUT, "OnDelete")):
        members = uids(system.pods("etcd"))
        with counting(system, f"{'from' if checkout == CHECKOUT else 'back to'} {commit}"):
            make("up", CLUSTER, checkout)
        assert strategy(system) == expected
        assert members.isdisjoint(uids(system.pods("etcd")))
        assert listed_total(system) == system.fetch_total()


@pytest.mark.long
def test_kubectl_undoes_members_before_the_controller(system, tmp_path):
    """This test needs an upgrade that keeps the certificates, or else `up` deletes the previous pods' Secrets."""
    make("up", CLUSTER, checkout_of(PREVIOUS_RELEASE, tmp_path))
    earlier_images = images(system)
    make("up", CLUSTER)
    assert images(system) != earlier_images

    with counting(system, "kubectl rollout undo"):
        system.kubectl("rollout", "undo", "statefulset/etcd")
        wait_for("earlier members", lambda: images(system) == earlier_images and system.has_members(3))
        system.kubectl("rollout", "undo", "deployment/etcd-controller")
        system.kubectl("rollout", "status", "deployment/etcd-controller", "--timeout=300s")

    make("up", CLUSTER)


@pytest.mark.long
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
