"""Occasional maintenance operations, and `make tour`."""

import re
from xml.etree import ElementTree

import pytest

from chaos.clients import incrementing
from chaos.faults import lose_volumes
from chaos.history import answered, examine
from tests.e2e.commands import REQUEST_TIMEOUT, failed_without_waiting, make, uids
from tests.e2e.conftest import CLUSTER
from tools.waiting import wait_for

pytestmark = pytest.mark.long


def drain_a_node(system):
    """Drain a node that runs a replica, an etcd member, and possibly the cluster's DNS server."""
    node = system.ready_pods("counter")[0]["spec"]["nodeName"]
    try:
        system.kubectl("drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=600s")
    finally:
        system.kubectl("uncordon", node)


def replace_a_member(system):
    claim = ("get", "pvc", "data-etcd-1", "-o", "jsonpath={.metadata.uid}")
    previous_claim = system.kubectl(*claim)
    make("replace-member", CLUSTER, N="1", YES="1")
    assert system.kubectl(*claim) != previous_claim


@pytest.mark.parametrize("operation", [drain_a_node, replace_a_member])
def test_operation_fails_no_request(system, operation):
    before = system.fetch_total()
    with incrementing(system, clients=10, timeout=REQUEST_TIMEOUT) as answers:
        wait_for("increments", lambda: len(answered(answers)) > 100)
        operation(system)
        system.wait_until_healthy()
    assert failed_without_waiting(answers) == []
    assert examine(answers, before, system.fetch_total()).problems == []


def test_count_survives_loss_of_backup_and_volumes(system):
    """Only an operator can know that the backup service and its volume are lost. The replicas still have the count."""
    before = system.fetch_total()

    def scale(replicas):
        system.nfs.kubectl("scale", "statefulset", "nfs", f"--replicas={replicas}")
        system.kubectl("scale", "deployment", "etcd-backup", f"--replicas={replicas}")

    with incrementing(system, clients=10) as answers:
        wait_for("increments", lambda: len(answered(answers)) > 500)
        scale(0)
        try:
            wait_for("both are gone", lambda: not [*system.pods("etcd-backup"), *system.nfs.pods("nfs")])
            lose_volumes(system, system.pods("etcd"))
            make("restore", CLUSTER, EMPTY="yes", COUNT="continue", YES="1")
            assert system.read_hold()
            system.resume()
            enough = len(answered(answers)) + 500
            wait_for("increments after it", lambda: len(answered(answers)) > enough)
        finally:
            scale(1)
        system.wait_until_healthy()
    assert examine(answers, before, system.fetch_total()).problems == []


def test_etcd_recovers_when_scaled_to_too_few_pods(system):
    """Scaling to 0 first ensures that etcd has no quorum by the time the controller notices the missing pods."""
    before = system.fetch_total()
    system.kubectl("scale", "statefulset", "etcd", "--replicas=0")
    # `system.pods` omits terminating pods, which may still have a quorum.
    wait_for("no member", lambda: not system.kubectl("get", "pods", "--selector=app.kubernetes.io/name=etcd", "-oname"))
    system.kubectl("scale", "statefulset", "etcd", "--replicas=1")
    wait_for("three ready members", lambda: len(system.ready_pods("etcd")) == 3)
    system.wait_until_healthy()
    assert system.fetch_total() == before


def test_killed_nfs_server_keeps_snapshots(system):
    """The test takes and lists snapshots inside the backup pod, like a user who has only kubectl."""
    backup = ("exec", "deployment/etcd-backup", "--", "python", "-m", "backup")
    [snapshot] = set(re.findall(r"snapshot-E\S+", system.kubectl(*backup, "snapshot")))
    previous_pods = uids(system.nfs.pods("nfs"))
    system.nfs.kubectl("delete", "pod", "nfs-0", "--grace-period=0", "--force")
    wait_for("another server", lambda: uids(system.nfs.ready_pods("nfs")) - previous_pods)
    wait_for("the snapshot", lambda: snapshot in system.kubectl(*backup, "snapshots"))
    system.kubectl(*backup, "snapshot")


def test_tour_loses_no_increment(system, tmp_path):
    picture = tmp_path / "tour.svg"
    printed = make("tour", CLUSTER, YES="1", RECORD=str(picture))
    assert printed.endswith("Not one increment was lost, and none was counted twice.\n")
    ElementTree.parse(picture)
