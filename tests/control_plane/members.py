"""Simulated etcd members, managed by the real controller."""

import itertools
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from types import SimpleNamespace

from aetcd.rpc import RangeResponse

from controller.controller import Controller
from controller.decision import Add, MembershipChange, Promote, Remove
from controller.facts import BackupFacts, ListedMember, QuorumFacts
from controller.kubernetes_api import KubernetesApi
from controller.members import MemberAnswers
from controller.metrics import Metrics
from controller.waiting_members import WaitingMembers
from etcd.status import Status
from member.addresses import MAX_MEMBERS
from member.messages import Join, Report
from tests.control_plane.kubelets import Pod
from tests.control_plane.stack import Stack
from tools.waiting import wait_for

_CLUSTER = 7

# Interval at which the simulated launchers poll for pods without data, in seconds.
_INTERVAL = 0.2


class Members:
    """A stack's members. Initially, all have data. A member with a new volume asks the controller how to start.

    Attributes:
        is_working: Returns whether the member in a pod works, and reaches the others. Tests may change it at any time.
        has_expired: Returns whether a pod's certificate has expired. Such a member reaches only other members
            with expired certificates.
        stopped: The pods whose members have stopped, in this order.
        quorums_lost: The names of the members that stopped although that cost etcd its quorum.
        leader: The number of the member that is the leader whenever it is serving.
        no_space: The IDs of the members that have raised the alarm NOSPACE.
        listed: etcd's member list, by member number.
    """

    has_tls = False

    def __init__(self, stack: Stack, kubernetes_api: KubernetesApi) -> None:
        self.is_working: Callable[[Pod], bool] = lambda pod: True
        self.has_expired: Callable[[Pod], bool] = lambda pod: False
        self.stopped: list[Pod] = []
        self.quorums_lost: list[str] = []
        self.leader = 0
        self.no_space: frozenset[int] = frozenset()
        self._stack = stack
        self._ids = itertools.count(100)
        self.listed = {number: ListedMember(next(self._ids), number) for number in map(number_of, stack.pods("etcd"))}
        self._disks_with_data = {self._disk_of(number) for number in self.listed}
        self._observations = 0
        self._waiting_members = WaitingMembers()
        self.controller = Controller(
            "controller", kubernetes_api, self, lambda _: BackupFacts(), self._waiting_members, Metrics()
        )
        stack.kubelets.pre_stop_hook = self._stop
        stack.kubelets.readiness_probe = lambda pod: pod.workload != "etcd" or pod.uid in self.serving()

    @contextmanager
    def running(self) -> Iterator[None]:
        """Run the controller and the members' launchers while the block runs. Re-raises their exceptions."""
        is_over = threading.Event()
        with ThreadPoolExecutor(2) as threads:
            tasks = [threads.submit(self.controller.run, is_over), threads.submit(self._launch, is_over)]
            try:
                yield
            finally:
                is_over.set()
        for task in tasks:
            task.result()

    def let_controller_decide(self) -> None:
        """Return when the controller has observed the present state three times, and acted on it.

        Tests call this before they assert that something does not happen.
        """
        enough = self._observations + 4
        wait_for("the controller's passes", lambda: self._observations >= enough)

    def observe(self, _members: object) -> MemberAnswers:
        """Return what the controller observes: see `controller.members.Members.observe`."""
        self._observations += 1
        expired = frozenset(number_of(pod) for pod in self._working_pods() if self.has_expired(pod))
        running = set(self._running_etcd().values()) - expired
        listed_members = tuple(replace(each, is_healthy=number in running) for number, each in self.listed.items())
        has_quorum = bool(set(self.serving().values()) - expired)
        quorum = QuorumFacts(1, _CLUSTER, listed_members, no_space=self.no_space) if has_quorum else None
        leader_id = next((each.id for each in listed_members if each.member == self.leader), 0)
        statuses = {each.member: Status(each.id, _CLUSTER, leader_id, 1) for each in listed_members if each.is_healthy}
        return MemberAnswers(dict.fromkeys(running, _CLUSTER), statuses, quorum, expired)

    def change_membership(self, change: MembershipChange, _facts: object) -> bool:
        """Change the member list, and return whether etcd accepts the change. etcd allows one learner at a time."""
        match change:
            case Add(member) if all(each.is_voter for each in self.listed.values()):
                self._list(ListedMember(next(self._ids), member, is_voter=False, is_unstarted=True))
            case Promote(member_id):
                self._list(*(replace(each, is_voter=True) for each in self.listed.values() if each.id == member_id))
            case Remove(member_id):
                self.listed = {number: each for number, each in self.listed.items() if each.id != member_id}
            case _:
                return False
        return True

    def client_of(self, member: int) -> SimpleNamespace:
        """Return a client that can only read, for the comparison of revisions. The members never differ."""
        member_id = listed.id if (listed := self.listed.get(member)) else 0
        response = RangeResponse(header={"cluster_id": _CLUSTER, "member_id": member_id, "revision": 1})
        return SimpleNamespace(read=lambda _request: response)

    def serving(self) -> dict[str, int]:
        """Return the numbers of the serving members by pod UID. Running voters serve if they form a quorum."""
        voters = {number for number, each in self.listed.items() if each.is_voter}
        running = {uid: number for uid, number in self._running_etcd().items() if number in voters}
        expired = {pod.uid for pod in self._working_pods() if self.has_expired(pod)}
        sides = (running.keys() & expired, running.keys() - expired)
        return {uid: running[uid] for side in sides if 2 * len(side) > len(voters) for uid in side}

    def _list(self, member: ListedMember) -> None:
        self.listed = self.listed | {member.member: member}  # other threads may be reading the old list

    def _working_pods(self) -> list[Pod]:
        return [
            pod
            for pod in self._stack.kubelets.pods("etcd")
            if pod.node and pod.node not in self._stack.nodes.lost
            if all(pod.uid != each.uid for each in self.stopped) and self.is_working(pod)
        ]

    def _running_etcd(self) -> dict[str, int]:
        """Return the members that work and have data, by their pods' UIDs."""
        return {pod.uid: number_of(pod) for pod in self._working_pods() if self._has_data(pod)}

    def _has_data(self, pod: Pod) -> bool:
        return self._disk_of(number_of(pod)) in self._disks_with_data

    def _disk_of(self, number: int) -> str:
        return self._stack.kubelets.disks.newest[f"data-etcd-{number}"]

    def _launch(self, is_over: threading.Event) -> None:
        """Have all members without data ask for orders at the same time, until they may join."""

        def ask(pod: Pod) -> None:
            number = number_of(pod)
            if isinstance(self._waiting_members.wait_for_order(Report(number, pod.uid)), Join):
                self._list(replace(self.listed[number], is_unstarted=False))
                self._disks_with_data.add(self._disk_of(number))

        with ThreadPoolExecutor(MAX_MEMBERS) as threads:
            while not is_over.wait(_INTERVAL):
                list(threads.map(ask, [pod for pod in self._working_pods() if not self._has_data(pod)]))

    def _stop(self, pod: Pod) -> None:
        """Wait for permission to stop, as `member.pre_stop` does, but without a timeout."""
        if pod.workload == "etcd":
            while not self._waiting_members.wait_for_permission(number_of(pod), pod.uid):
                pass
            had_quorum = bool(self.serving())
            self.stopped.append(pod)
            if had_quorum and not self.serving():
                self.quorums_lost.append(pod.name)


def number_of(member: Pod) -> int:
    return int(member.name.removeprefix("etcd-"))
