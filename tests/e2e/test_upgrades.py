"""Upgrades from earlier releases, rollbacks to them, and an upgrade to a broken release, all while clients count."""

import re
import subprocess
from itertools import dropwhile

import pytest

from ha_counter.errors import CommandError
from service import versions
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

BEFORE_RELEASES = [("0", "a718714"), ("0", "2e9a727")]


def strategy(system):
    return system.kubectl("get", "statefulset/etcd", "--output=jsonpath={.spec.updateStrategy.type}")


def images(system):
    return {pod["spec"]["containers"][0]["image"] for pod in system.ready_pods("etcd")}


def earlier_releases():
    """Return the previous release, all releases below it in the changelog, and two commits from before the first."""
    releases = re.findall(r"(?m)^## (\d\S+) .*\n\nCommit `(\w+)`", (CHECKOUT / "CHANGELOG.md").read_text())
    previous, *others = dropwhile(lambda each: each[1] != PREVIOUS_RELEASE, releases)
    return [previous, *(pytest.param(*each, marks=pytest.mark.long) for each in [*others, *BEFORE_RELEASES])]


@pytest.mark.parametrize(("release", "commit"), earlier_releases())
def test_rollback_and_upgrade_keep_counting(system, tmp_path, release, commit):
    version = versions.parse(release)
    its_strategy = "OnDelete" if version >= (1, 1) else "RollingUpdate"
    for checkout, expected in ((checkout_of(commit, tmp_path), its_strategy), (CHECKOUT, "OnDelete")):
        members = uids(system.pods("etcd"))
        with counting(system, f"{'from' if checkout == CHECKOUT else 'back to'} {commit}"):
            assert "on hold" not in make("up", CLUSTER, checkout)
        assert strategy(system) == expected
        assert members.isdisjoint(uids(system.pods("etcd")))
        if checkout != CHECKOUT and version < (3, 0):
            decision = system.etcdctl("get", "resumed")
            with pytest.raises(CommandError, match=r"a release before 3\.0\.0 would ignore the hold"):
                system.ha_counter("hold")
            assert system.etcdctl("get", "resumed") == decision
        if checkout == CHECKOUT:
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
