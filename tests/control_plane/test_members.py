"""Tests of etcd's quorum while members are updated or their pods are deleted, and something is down.

They run with the local cluster's Kubernetes, and with ALL=1 also with the StatefulSet controller of the newest release.
"""

import re
import threading

import pytest

from counter.status.problems import of_changed_authorities
from maintenance.patches import NEWEST_KUBERNETES
from service.advice import add_flags
from tests.control_plane.members import number_of
from tools import go_module
from tools.streams import try_print
from tools.waiting import wait_for


@pytest.fixture(scope="module", params=["local", pytest.param("newest", marks=pytest.mark.long)])
def stateful_set_controller(request):
    if request.param == "local":
        return None
    module = go_module.GoModule("newest-kubernetes", NEWEST_KUBERNETES, programs=(".",))
    return (
        go_module.build(module, lambda state: try_print(f"building its controller: {state}")) / "statefulset-controller"
    )


@pytest.fixture
def first(stack):
    """The members' original pods, by member number."""
    return {number_of(pod): pod for pod in stack.pods("etcd")}


def update(stack):
    stack.apply(etcdMemoryLimit="2Gi")


def restart(stack):
    stack.kubectl("rollout", "restart", "statefulset/etcd")


def delete_all(stack):
    stack.kubectl("delete", "pod", "--selector=app.kubernetes.io/name=etcd", "--wait=false")


def is_first(pod, first):
    return any(pod.uid == each.uid for each in first.values())


def untouched(stack, first):
    """Return the members whose original pods have not been deleted."""
    return {number_of(pod) for pod in stack.pods("etcd") if is_first(pod, first)}


def wait_until_ready(stack, count):
    wait_for(f"{count} ready members", lambda: sum(pod.is_ready for pod in stack.pods("etcd")) == count)


def wait_until_replaced(stack, first, size=3):
    """Wait until every member has a new pod that is ready."""

    def are_replaced():
        pods = stack.kubelets.pods("etcd")
        return len(pods) == size and all(pod.is_ready and not is_first(pod, first) for pod in pods)

    wait_for("other members", are_replaced)


def begin_failing_update(stack, members, first):
    """Start an update to a release whose members don't work. Return the two members that are not updated yet."""
    members.is_working = lambda pod: pod.revision == first[0].revision
    update(stack)
    wait_for("a member is updated", lambda: any(pod.revision != first[0].revision for pod in stack.pods("etcd")))
    others = untouched(stack, first)
    assert len(others) == 2
    return others


def undo(stack, first):
    stack.kubectl("rollout", "undo", "statefulset/etcd")
    revisions = [first[0].revision] * 3
    wait_for("all are back", lambda: [pod.revision for pod in stack.pods("etcd") if pod.is_ready] == revisions)


def test_up_waits_until_leader_is_updated_last(stack, members, first):
    members.leader = 1

    stack.up(etcdMemoryLimit="2Gi")

    assert [pod.name for pod in members.stopped] == ["etcd-0", "etcd-2", "etcd-1"]
    assert [(pod.is_ready, is_first(pod, first)) for pod in stack.pods("etcd")] == [(True, False)] * 3
    assert members.quorums_lost == []


@pytest.mark.parametrize(("replace_pods", "down"), [(restart, 1), (delete_all, None), (delete_all, 0)])
def test_quorum_stays_while_all_members_are_replaced(stack, members, first, replace_pods, down):
    members.is_working = lambda pod: number_of(pod) != down or not is_first(pod, first)
    wait_until_ready(stack, 3 if down is None else 2)

    replace_pods(stack)

    wait_until_replaced(stack, first)
    assert members.quorums_lost == []


def test_command_for_changed_ca_restarts_all_pods(stack, members, first):
    workloads = ("counter", "etcd-controller", "etcd-backup")
    before = {pod.uid for workload in workloads for pod in stack.pods(workload)}
    [command] = re.findall("`(.*?)`", add_flags(" ".join(of_changed_authorities()), {"--namespace": stack.namespace}))

    stack.shell(command)

    wait_until_replaced(stack, first)
    wait_for("other pods", lambda: before.isdisjoint(pod.uid for each in workloads for pod in stack.pods(each)))
    assert members.quorums_lost == []


def test_hanging_member_is_updated_first_and_killed_soon(stack, members, first):
    members.is_working = lambda pod: pod.uid != first[0].uid
    stop, grace_periods, is_over = stack.kubelets.pre_stop_hook, [], threading.Event()

    def hang_or_stop(pod):
        if pod.uid != first[0].uid:
            return stop(pod)
        grace_periods.append(
            stack.kubectl("get", "pod", pod.name, "-o=jsonpath={.metadata.deletionGracePeriodSeconds}")
        )
        return is_over.wait()

    stack.kubelets.pre_stop_hook = hang_or_stop
    wait_until_ready(stack, 2)

    update(stack)

    wait_until_replaced(stack, first)
    is_over.set()
    assert (grace_periods, members.quorums_lost) == (["10"], [])


def test_update_waits_for_a_lost_node(stack, members, first):
    stack.nodes.lose(first[0].node)
    wait_until_ready(stack, 2)

    update(stack)

    wait_for("the controller sees the update", lambda: "not yet updated" in members.controller.status["says"])
    members.let_controller_decide()
    assert untouched(stack, first) == {0, 1, 2}
    stack.nodes.bring_back(first[0].node)
    wait_until_replaced(stack, first)
    assert members.quorums_lost == []


def test_update_reaches_members_that_only_it_can_repair(stack, members, first):
    """All members are down until they are updated, for example because their memory limit is too low."""
    members.is_working = lambda pod: not is_first(pod, first)
    wait_until_ready(stack, 0)

    update(stack)

    wait_until_replaced(stack, first)


def test_update_replaces_ready_members_with_expired_certificates(stack, members, first):
    members.has_expired = lambda pod: is_first(pod, first)
    wait_for("the controller sees it", lambda: "expired" in members.controller.status["says"])
    assert "replace-member" not in members.controller.status["says"]
    assert [pod.is_ready for pod in stack.pods("etcd")] == [True] * 3

    update(stack)

    wait_until_replaced(stack, first)


def test_failing_update_does_not_spread_during_a_hang(stack, members, first):
    """When a second member hangs, etcd loses its quorum, so no member is ready."""
    others, is_old = begin_failing_update(stack, members, first), members.is_working

    members.is_working = lambda pod: is_old(pod) and number_of(pod) != min(others)
    wait_until_ready(stack, 0)
    members.let_controller_decide()

    assert untouched(stack, first) == others
    members.is_working = is_old
    wait_until_ready(stack, 2)
    undo(stack, first)
    assert untouched(stack, first) == others


def test_deleted_member_outlasts_a_failing_update(stack, members, first):
    deleted = min(begin_failing_update(stack, members, first))

    stack.kubectl("delete", "pod", f"etcd-{deleted}", "--wait=false")

    wait_for("its stop is delayed", lambda: f"delaying the stop of etcd-{deleted}" in members.controller.status["says"])
    assert len(members.serving()) == 2
    undo(stack, first)
    assert members.quorums_lost == []


def test_members_are_updated_and_scaled_at_once(stack, members):
    for size, memory in ((5, "2Gi"), (3, "3Gi")):
        before = {number_of(pod): pod for pod in stack.pods("etcd")}

        stack.apply(etcdMembers=str(size), etcdMemoryLimit=memory)

        wait_until_replaced(stack, before, size)
        wait_for("one revision", lambda: len({pod.revision for pod in stack.pods("etcd") if pod.is_ready}) == 1)
        wait_for("all vote", lambda size=size: len(members.serving()) == len(members.listed) == size)
    assert members.quorums_lost == []


@pytest.mark.parametrize("words", [("delete", "statefulset", "etcd"), ("scale", "statefulset", "etcd", "--replicas=0")])
def test_members_of_removed_statefulset_stop_at_once(stack, members, words):
    stack.kubectl(*words)
    wait_for("no member", lambda: stack.kubelets.pods("etcd") == [])
