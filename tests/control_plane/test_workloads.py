"""Tests of restarts, drains and updates of the workloads while some pods or nodes are down."""

from datetime import UTC, datetime

import pytest

from tests.control_plane.stack import image
from tools.waiting import wait_for


def test_four_restarts_without_etcd_end_all_first_replicas(stack):
    """Only the original replicas remember the count, but Kubernetes does not know that, and replaces them anyway."""
    first = uids(stack.pods("counter"))
    stack.kubelets.readiness_probe = lambda pod: pod.workload != "counter"
    available = ("get", "deployment/counter-deployment", "--output=jsonpath={.status.availableReplicas}")
    wait_for("Kubernetes knows that no replica is ready", lambda: stack.kubectl(*available) == "")

    assert [len(first & uids(restart_counters(stack))) for _ in range(4)] == [3, 2, 1, 0]


@pytest.mark.parametrize("workload", ["counter", "etcd"])
def test_drain_evicts_one_ready_pod_at_a_time(stack, workload):
    first = stack.pods(workload)
    # The replacement of the evicted pod is still starting.
    stack.kubelets.readiness_probe = lambda pod: pod.uid in uids(first)
    wait_for("the budget counts all pods", lambda: stack.budget(workload)["currentHealthy"] == 3)

    assert [stack.evict(pod) for pod in first] == [True, False, False]


@pytest.mark.parametrize("workload", ["counter", "etcd"])
def test_drain_evicts_no_pod_while_none_is_ready(stack, workload):
    stack.kubelets.readiness_probe = lambda pod: False
    wait_for("the budget counts no pod", lambda: stack.budget(workload)["currentHealthy"] == 0)

    assert [stack.evict(pod) for pod in stack.pods(workload)] == [False, False, False]


@pytest.mark.parametrize("name", ["controller", "backup"])
def test_update_runs_although_lost_node_keeps_old_pod(new_stack, name):
    stack, workload = new_stack, f"etcd-{name}"
    for zone in "abc":
        stack.nodes.add(zone)
    stack.up(nodeNetworks="10.0.0.0/24")  # otherwise the backup pod waits for the NFS server's node
    [lost] = stack.pods(workload)
    stack.nodes.lose(lost.node)
    # Kubernetes also deletes the pod once its node has been lost for a while. Without a kubelet, the pod stays
    # terminating.
    stack.kubectl("delete", "pod", lost.name, "--wait=false")
    wait_for("a replacement is ready", lambda: any(pod.is_ready for pod in stack.pods(workload)))

    stack.apply(**{f"{name}Image": image(name, version=2)})

    wait_for(
        "the updated pod is ready",
        lambda: any(pod.is_ready and pod.revision != lost.revision for pod in stack.pods(workload)),
    )


def restart_counters(stack):
    """Restart the counter's Deployment. Return its replicas once the rollout is waiting for the new replica."""
    before = stack.pods("counter")
    # Kubernetes terminates the oldest revision's pods first, and its creation timestamps have a resolution of one
    # second.
    wait_for("the next second", lambda: newest_revision(stack) < f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}")
    stack.kubectl("rollout", "restart", "deployment/counter-deployment")

    def with_a_new_one():
        replicas = stack.pods("counter")
        is_restarted = revisions(replicas) - revisions(before)
        return replicas if is_restarted and len(replicas) == 4 else None

    return wait_for("three replicas and a new one", with_a_new_one)


def newest_revision(stack):
    """Return the creation time of the counter's newest ReplicaSet."""
    replica_sets = stack.kube.list("apps/v1", "ReplicaSet", stack.namespace, "app.kubernetes.io/name=counter")
    return max(each["metadata"]["creationTimestamp"] for each in replica_sets)


def revisions(pods):
    return {pod.revision for pod in pods}


def uids(pods):
    return {pod.uid for pod in pods}
