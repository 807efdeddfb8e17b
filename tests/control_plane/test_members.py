"""Tests of etcd's quorum while people replace members' pods, and something is down."""

import pytest

from tools.waiting import wait_for


def update(stack):
    stack.apply(etcdMemoryLimit="2Gi")


def restart(stack):
    stack.kubectl("rollout", "restart", "statefulset/etcd")


def delete_all(stack):
    stack.kubectl("delete", "pod", "--selector=app.kubernetes.io/name=etcd", "--wait=false")


def wait_until_replaced(stack, first_uids):
    """Wait until all members have other pods, which are ready."""

    def are_replaced():
        pods = stack.pods("etcd")
        return len(pods) == 3 and all(pod.is_ready and pod.uid not in first_uids for pod in pods)

    wait_for("other members", are_replaced)


@pytest.mark.parametrize(
    ("replace_pods", "down"),
    [(update, "etcd-0"), (update, "etcd-2"), (restart, "etcd-1"), (delete_all, None), (delete_all, "etcd-0")],
)
def test_quorum_stays_while_all_members_are_replaced(stack, members, replace_pods, down):
    first_uids = {pod.uid for pod in stack.pods("etcd")}
    members.is_working = lambda pod: pod.name != down or pod.uid not in first_uids
    wait_for("one is down", lambda: sum(pod.is_ready for pod in stack.pods("etcd")) == (3 if down is None else 2))

    replace_pods(stack)

    wait_until_replaced(stack, first_uids)
    assert members.quorums_lost == []


def test_update_reaches_members_that_only_it_can_repair(stack, members):
    """For example, because their certificates have expired, or because they have too little memory."""
    first_uids = {pod.uid for pod in stack.pods("etcd")}
    members.is_working = lambda pod: pod.uid not in first_uids
    wait_for("all are down", lambda: not any(pod.is_ready for pod in stack.pods("etcd")))

    update(stack)

    wait_until_replaced(stack, first_uids)


def test_undone_failing_update_keeps_the_quorum(stack, members):
    """While a member is down, the update replaces that one. The others are held back until the update is undone."""
    first = {pod.uid: pod.revision for pod in stack.pods("etcd")}
    old_revision = first.popitem()[1]
    members.is_working = lambda pod: pod.revision == old_revision and not (pod.name == "etcd-0" and pod.uid in first)
    wait_for("etcd-0 is down", lambda: sum(pod.is_ready for pod in stack.pods("etcd")) == 2)

    update(stack)
    wait_for("etcd-0 is updated", lambda: any(pod.revision != old_revision for pod in stack.pods("etcd")))
    stack.kubectl("rollout", "undo", "statefulset/etcd")

    wait_for("all are back", lambda: [pod.revision for pod in stack.pods("etcd") if pod.is_ready] == [old_revision] * 3)
    assert members.quorums_lost == []


@pytest.mark.parametrize("words", [("delete", "statefulset", "etcd"), ("scale", "statefulset", "etcd", "--replicas=0")])
def test_members_of_removed_statefulset_stop_at_once(stack, members, words):
    stack.kubectl(*words)
    wait_for("no member", lambda: stack.kubelets.pods("etcd") == [])
