"""The backup service and the NFS server end up on one node, whichever of them is deleted, drained or lost."""

from unittest.mock import patch

import pytest

from cli import lost_nodes
from cli.deployed import rollouts
from ha_counter.checks import watcher
from ha_counter.errors import CommandError
from ops.engine import rollout
from tests.control_plane.nodes import MILLICORES
from tools.waiting import wait_for

PAIR = ("etcd-backup", "nfs")


@pytest.fixture
def zones():
    """All nodes are in one zone, so the snapshot volume can move."""
    return "aaa"


def shared_node(stack):
    """Wait until both pods are ready, and return their node. The test fails if they have different ones."""
    backup, server = (
        wait_for(f"a ready pod of {name}", lambda name=name: [pod for pod in stack.pods(name) if pod.is_ready])[0]
        for name in PAIR
    )
    assert backup.node == server.node
    return server.node


def delete(stack, *workloads):
    for workload in workloads:
        namespace = f"{stack.namespace}-nfs" if workload == "nfs" else stack.namespace
        [pod] = stack.pods(workload)
        stack.kubectl("delete", "pod", pod.name, f"--namespace={namespace}", "--wait=false")


def problems(stack):
    return "\n".join(rollouts.problems(stack.kube, stack.namespace))


def test_deleted_pods_return_to_one_node(stack):
    for workloads in (["nfs"], ["etcd-backup"], PAIR):
        delete(stack, *workloads)
        shared_node(stack)


def test_server_does_not_leave_backup_service_behind(stack):
    node = shared_node(stack)
    stack.kubectl("cordon", node)

    delete(stack, "nfs")
    wait_for("the advice", lambda: "delete the backup pod, and then this one" in problems(stack))
    delete(stack, "etcd-backup")
    wait_for("the old pod is gone", lambda: not any(pod.node for pod in stack.kubelets.pods("etcd-backup")))
    delete(stack, "nfs")

    assert shared_node(stack) != node


def drain(stack, node):
    stack.kubectl("drain", node, "--delete-emptydir-data", "--pod-selector=ha-counter/colocated")


def test_drain_moves_both_pods_with_the_volume(stack):
    node = shared_node(stack)

    drain(stack, node)

    assert shared_node(stack) != node


@pytest.mark.parametrize("zones", ["abc"])
def test_both_pods_return_to_a_fixed_volume(stack):
    node = shared_node(stack)
    drain(stack, node)
    wait_for("the reason", lambda: "nfs-0: 0/3 nodes are available" in problems(stack))

    stack.kubectl("uncordon", node)

    assert shared_node(stack) == node


def test_both_pods_leave_a_lost_node(stack):
    node = shared_node(stack)
    stack.nodes.lose(node)
    delete(stack, "etcd-backup")  # as Kubernetes does after 30 s

    stack.kubectl("taint", "node", node, lost_nodes.OUT_OF_SERVICE)

    wait_for("both have left", lambda: all(pod.node != node for name in PAIR for pod in stack.kubelets.pods(name)))
    assert shared_node(stack) != node


@pytest.mark.parametrize("zones", ["aaa", "abc"])
def test_separate_pods_join_without_node_networks(stack):
    stack.up(nodeNetworks="10.0.0.0/24")
    [server] = stack.pods("nfs")
    stack.kubectl("cordon", server.node)
    delete(stack, "etcd-backup")
    wait_for("the backup pod on another node", lambda: any(pod.is_ready for pod in stack.pods("etcd-backup")))
    stack.kubectl("uncordon", server.node)

    stack.up(nodeNetworks="")

    shared_node(stack)


def test_lack_of_room_is_reported_with_remedies(stack, warnings, monkeypatch):
    monkeypatch.setattr(watcher, "INTERVAL", 0.2)
    monkeypatch.setattr(watcher, "MIN_PROBLEM_DURATION", 0)
    stack.nodes.add("b")
    whole_node, advice, wait = f"{MILLICORES}m", "needs room on the NFS server's node", rollout.wait

    def time_out_after_warning(kube, item, *arguments):
        if item["metadata"]["name"] != "etcd-backup":
            return wait(kube, item, *arguments)
        wait_for("the warning", lambda: any(advice in each for each in warnings))
        raise CommandError("timed out")

    with patch.object(rollout, "wait", time_out_after_warning), pytest.raises(CommandError, match="timed out"):
        stack.up(backupCpuRequest=whole_node, backupCpuLimit=whole_node)

    assert advice in problems(stack)
    stack.up(nodeNetworks="10.0.0.0/24")
