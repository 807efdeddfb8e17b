"""The backup service reaches the NFS server from that server's node, or from `nodeNetworks`."""

import re
import sys

import pytest

from chaos.system import copy_project
from tests.e2e.commands import CHECKOUT, checkout_of, counting, make, run
from tests.e2e.conftest import CLUSTER
from tools.waiting import wait_for

pytestmark = pytest.mark.long


def separate_backup_from_nfs(system):
    """Move the backup pod away from the NFS server's node, which only a deployment with `nodeNetworks` allows."""
    node = system.nfs.pods("nfs")[0]["spec"]["nodeName"]
    system.kubectl("cordon", node)
    try:
        system.kubectl("delete", "pod", "--selector=app.kubernetes.io/name=etcd-backup")
        wait_for("the backup pod on another node", lambda: system.ready_pods("etcd-backup"))
    finally:
        system.kubectl("uncordon", node)


def take_snapshot(system):
    """Take a snapshot as soon as the backup service can, and return its name."""
    command = ("exec", "deployment/etcd-backup", "--", "python", "-m", "backup", "snapshot")
    return re.findall(r"snapshot-E\S+", wait_for("a snapshot", lambda: system.kubectl(*command)))[0]


def export(system, snapshot, folder):
    """Export a snapshot. The test fails unless it is usable."""
    options = [f"--snapshot={snapshot}", f"--namespace={system.namespace}", str(folder / "count.db")]
    run([sys.executable, "-m", "cli", "export", *options], KUBECONFIG=str(system.layout.kubeconfig))


def release_1_9_1(system, folder):
    return checkout_of("e30bce59", folder)


def with_node_networks(system, folder):
    return copy_project(CHECKOUT, folder / "project", "dev", {"nodeNetworks": str(system.layout.node_network)})


@pytest.mark.parametrize("checkout", [release_1_9_1, with_node_networks])
def test_separate_pods_join_and_keep_snapshots(system, tmp_path, checkout):
    with counting(system, checkout.__name__):
        make("up", CLUSTER, checkout(system, tmp_path))
        separate_backup_from_nfs(system)
        snapshot = take_snapshot(system)

        make("up", CLUSTER)
        take_snapshot(system)

    export(system, snapshot, tmp_path)


def test_snapshots_resume_after_a_drain(system):
    node = system.nfs.pods("nfs")[0]["spec"]["nodeName"]
    with counting(system, "a drain"):
        try:
            system.kubectl("drain", node, "--delete-emptydir-data", "--ignore-daemonsets")
        finally:
            system.kubectl("uncordon", node)
        wait_for("the backup pod", lambda: system.ready_pods("etcd-backup"))
        take_snapshot(system)
