"""The faults that are injected into the running system, each with its goals."""

import contextlib
import json
import signal
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from chaos import processes
from chaos.cluster_loss import MAX_LOST, lose_cluster
from chaos.damage import lower_total
from chaos.system import Pod, System
from local.layout import Node
from tools.commands import run
from tools.waiting import wait_for

# After a restore, each replica reads all counters before it counts. This allowance is fitted to our results.
_RESTARTS_TO_READ_COUNTERS = 4.5


@dataclass(frozen=True)
class Fault:
    """A failure or an operation, such as a rollout, that is injected into the running system.

    Each goal is the largest allowed value, or None if there is no limit.
    """

    name: str  # on the command line
    title: str  # in the results
    inject: Callable[[System], float | None]  # blocks until the fault is over; may return the seconds lost
    max_gap: float | None  # seconds from one value to the next
    max_errors: int | None = None  # requests that fail
    max_seconds: float | None = None  # until the system is healthy again
    max_lost: float = 0.0  # seconds of increments that may be lost; counting must end on hold unless this is 0
    needs_bucket: bool = False  # whether the count survives only in the bucket
    restores: bool = False  # whether clients wait until etcd has been restored
    goal_in_restarts: float = 1.6  # the time goal in a full deployment, as a multiple of a member's restart

    def when_full(self, restart_seconds: float, *, has_many_counters: bool) -> Fault:
        """Return this fault with the goals for a full deployment, in which a member's restart takes this long."""
        restarts = self.goal_in_restarts + (_RESTARTS_TO_READ_COUNTERS if self.restores and has_many_counters else 0)
        seconds = round(restarts * restart_seconds, 1)
        if self.restores:
            return replace(self, max_gap=self.max_gap and max(self.max_gap, seconds))
        return replace(self, max_seconds=self.max_seconds and max(self.max_seconds, seconds))


def leader(system: System) -> Pod:
    """Return the pod of the member that leads etcd now."""
    return _members(system)[0]


def _follower(system: System) -> Pod:
    return _members(system)[1]


def _members(system: System) -> list[Pod]:
    """Return the etcd members' pods, with the leader first. Raises CommandError if no leader is elected in time."""

    def leading() -> str | None:
        return next((member["name"] for member in system.get_json("/status")["members"] if member["leads"]), None)

    name = wait_for("a leader", leading)
    return sorted(system.pods("etcd"), key=lambda pod: bool(pod["metadata"]["name"] != name))


def _committer(system: System) -> Pod:
    """Return the pod of the committer, which is the replica with the oldest receipt."""
    oldest_receipt = ("--prefix", "w/", "--sort-by=CREATE", "--order=ASCEND", "--limit=1", "--keys-only")

    def find_pod() -> Pod | None:
        receipt = system.etcdctl("get", *oldest_receipt).strip()
        return next((pod for pod in system.pods("counter") if f"w/{pod['status']['podIP']}:" in receipt), None)

    return wait_for("the oldest replica", find_pod)


def _kill(system: System, pod: Pod) -> None:
    """Kill a pod's processes, and wait for their restart. Until Kubernetes notices, the pod still seems ready."""

    def restarts() -> int:
        [now] = [one for one in system.pods() if one["metadata"]["uid"] == pod["metadata"]["uid"]]
        return sum(container["restartCount"] for container in now["status"]["containerStatuses"])

    before = restarts()
    processes.kill(system, pod)
    wait_for(f"{pod['metadata']['name']} started again", lambda: restarts() > before)


def _hang(system: System, pods: list[Pod], seconds: float) -> None:
    with processes.stopped(system, *pods):
        time.sleep(seconds)


def _restart_member(system: System) -> None:
    system.kubectl("delete", "pod", _follower(system)["metadata"]["name"])


def _roll_replicas(system: System) -> None:
    system.kubectl("rollout", "restart", "deployment/counter-deployment")
    system.kubectl("rollout", "status", "deployment/counter-deployment", f"--timeout={system.rollout_timeout:.0f}s")


def _roll_members(system: System, hanging: Sequence[int] = ()) -> None:
    """Replace all members' pods, as an update does. The old pods of the members in `hanging` hang meanwhile."""
    with processes.stopped(system, *(pod for pod in system.pods("etcd") if _number(pod) in hanging)):
        generation = system.kubectl(
            "rollout", "restart", "statefulset/etcd", "--output=jsonpath={.metadata.generation}"
        )
        for field, value in {"observedGeneration": generation, "updatedReplicas": 3, "readyReplicas": 3}.items():
            condition = f"--for=jsonpath={{.status.{field}}}={value}"
            system.kubectl("wait", "statefulset/etcd", condition, f"--timeout={system.rollout_timeout:.0f}s")


def _number(member: Pod) -> int:
    return int(member["metadata"]["name"].removeprefix("etcd-"))


def _cut_node(system: System) -> None:
    """Cut off the node of etcd's leader, which runs a replica, too."""
    _cut_off(system, [_node_of(system, leader(system))], 15)


def _cut_zone(system: System, pod: Pod) -> None:
    """Disconnect all nodes in a pod's zone, long enough for Kubernetes to replace the controller and backup pods."""
    zone = _node_of(system, pod).zone
    _cut_off(system, [node for node in system.layout.nodes if node.zone == zone], 120)


def _node_of(system: System, pod: Pod) -> Node:
    return next(node for node in system.layout.nodes if node.name == pod["spec"]["nodeName"])


def _cut_off(system: System, nodes: Sequence[Node], seconds: float) -> None:
    """Disconnect nodes from the network for a while, and wait until Kubernetes hears from them again."""

    def last_renewals() -> set[tuple[str, str]]:
        """Return when each node's kubelet last renewed its lease. It does so every ten seconds."""
        renewal = ("--namespace=kube-node-lease", "--output=jsonpath={.spec.renewTime}")
        return {(node.name, system.kubectl("get", "lease", node.name, *renewal)) for node in nodes}

    with contextlib.ExitStack() as links:
        for node in nodes:
            run(["ip", "link", "set", node.veth, "down"])
            links.callback(run, ["ip", "link", "set", node.veth, "up"])
        time.sleep(seconds)
        renewals_while_cut = last_renewals()
    wait_for("all nodes renew their leases again", lambda: renewals_while_cut.isdisjoint(last_renewals()))


def lose_volumes(system: System, members: list[Pod], others: Sequence[Pod] = ()) -> None:
    """Kill members without a graceful shutdown, and delete their volumes.

    `others`: additional pods to kill. Returns when the members have new volumes.
    """
    names, previous_volumes = [pod["metadata"]["name"] for pod in members], _volumes(system)
    system.kubectl("delete", "pvc", *(f"data-{name}" for name in names), "--wait=false")
    with processes.stopped(system, *members, *others, then=signal.SIGKILL):  # frozen, so that they can't handle SIGTERM
        system.kubectl("delete", "pod", *names, "--grace-period=0", "--force", "--wait=false")
    wait_for("new volumes", lambda: len(_volumes(system) - previous_volumes) == len(names))


def _volumes(system: System) -> set[str]:
    """Return the UIDs of the etcd members' volume claims."""
    claims = ("--selector=app.kubernetes.io/name=etcd", "--output=jsonpath={.items[*].metadata.uid}")
    return set(system.kubectl("get", "pvc", *claims).split())


def _kill_while_replacing(system: System, app: str) -> None:
    """Kill the controller or the backup service while a member that lost its volume is being replaced."""
    lose_volumes(system, [_follower(system)])
    wait_for("a member that is replaced", lambda: system.count_voters() < 3)
    _kill(system, system.ready_pods(f"etcd-{app}")[0])


def _hang_nfs(system: System) -> None:
    """Delete a member's volume while the NFS server hangs, and wait until the replacement member votes.

    Kubernetes would restart the NFS server if it hung for two minutes.
    """
    with processes.stopped(system, *system.nfs.pods()):
        lose_volumes(system, [_follower(system)])
        wait_for("a new member that votes", lambda: system.has_members(3))


def _change_total(system: System) -> None:
    """Lower the total on the leader's disk, and kill a healthy member.

    Then trigger a compaction, which etcd otherwise runs every five minutes. Within a minute after the compaction, etcd
    detects which member has corrupt data.
    """
    leader_pod, *healthy = _members(system)
    name = leader_pod["metadata"]["name"]
    volume = system.kubectl("get", "pvc", f"data-{name}", "--output=jsonpath={.spec.volumeName}")
    folder = system.kubectl("get", "pv", volume, "--output=jsonpath={.spec.local.path}")
    with processes.stopped(system, *healthy):  # without the others, the leader can't count
        time.sleep(0.3)  # etcd writes to its database file ten times a second
        lower_total(Path(folder, "data/member/snap/db"))
    _kill(system, healthy[0])
    service = name.replace("-", "")
    [member] = [line.split(",")[0] for line in system.etcdctl("member", "list").splitlines() if f" {service}," in line]
    newest = json.loads(system.etcdctl("get", "n/", "--write-out=json"))["header"]["revision"]
    system.etcdctl("compact", str(newest))
    wait_for(f"another member in the place of {member}", lambda: member not in system.etcdctl("member", "list"))


def resize(system: System, members: int) -> None:
    """Set the number of members as `make up` does. Wait until they all vote, and surplus volumes are deleted."""
    endpoints = ",".join(f"https://etcd{member}:2379" for member in range(members))
    patch = json.dumps({"data": {"members": str(members), "endpoints": endpoints}})
    system.kubectl("patch", "configmap", "etcd-config", "--type=merge", f"--patch={patch}")
    wait_for(f"{members} members that vote", lambda: system.has_members(members), system.rollout_timeout)
    wait_for(f"{members} volumes", lambda: len(_volumes(system)) == members)


def _resize_and_back(system: System) -> None:
    resize(system, 5)
    resize(system, 3)


# In a full deployment, the duration of this fault is the unit for the goals of the others.
MEMBER_RESTART = Fault("member-restarted", "a member is restarted", _restart_member, max_gap=2, max_errors=0)

FAULTS = (
    Fault("leader-killed", "etcd's leader is killed", lambda it: _kill(it, leader(it)), max_gap=3),
    Fault("member-hangs", "a member hangs for 15 s", lambda it: _hang(it, [_follower(it)], 15), max_gap=2),
    # After an election, a replica must pass its readiness probe, which runs every 3 s.
    Fault("quorum-lost", "two members hang for 10 s", lambda it: _hang(it, _members(it)[1:], 10), max_gap=15),
    Fault("replica-killed", "a replica is killed", lambda it: _kill(it, _committer(it)), max_gap=1),
    # The replica hangs for longer than its lease lasts, so it loses its receipt.
    Fault("replica-hangs", "a replica hangs for 20 s", lambda it: _hang(it, [_committer(it)], 20), max_gap=1),
    Fault("counter-rolled", "the counter is rolled", _roll_replicas, max_gap=1, max_errors=0),
    Fault("node-cut", "a node is cut off for 15 s", _cut_node, max_gap=None),
    Fault("zone-cut", "the leader's zone is cut off for 2 min", lambda it: _cut_zone(it, leader(it)), max_gap=3),
    Fault(
        "controller-zone-cut",
        "the controller's zone is cut off for 2 min",
        lambda it: _cut_zone(it, it.ready_pods("etcd-controller")[0]),
        max_gap=3,
    ),
    Fault("etcd-rolled", "etcd is rolled", _roll_members, max_gap=1, max_seconds=90, goal_in_restarts=3 * 1.6),
    Fault("rolled-with-one-hanging", "etcd is rolled, a member hangs", lambda it: _roll_members(it, [0]), 3),
    # Kubernetes needs up to 24 s to notice that the two members are not ready, and their pods need 10 s to terminate.
    Fault("rolled-with-two-hanging", "etcd is rolled, two hang", lambda it: _roll_members(it, [0, 1]), 60),
    # The gap goals are the same as for a hanging member and for a killed leader. In addition, the new member must vote
    # within `max_seconds`.
    Fault("volume-lost", "a volume is lost", lambda it: lose_volumes(it, [_follower(it)]), 2, 0, max_seconds=25),
    Fault("leader-volume-lost", "the leader's volume is lost", lambda it: lose_volumes(it, [leader(it)]), 3, None, 25),
    *(
        Fault(f"{app}-killed", f"volume lost, {app} killed", partial(_kill_while_replacing, app=app), 2, 0, 35)
        for app in ("controller", "backup")
    ),
    Fault("nfs-hangs", "volume lost while NFS hangs", _hang_nfs, max_gap=2, max_errors=0, max_seconds=25),
    # etcd accepts no writes while there is an alarm.
    Fault("data-damaged", "the total changes on the leader's disk", _change_total, max_gap=10, max_seconds=120),
    Fault("resized", "five members, then three", _resize_and_back, max_gap=1, max_errors=0),
    Fault(
        "all-volumes-lost",
        "all volumes are lost",
        lambda it: lose_volumes(it, it.pods("etcd")),
        max_gap=60,
        restores=True,
        goal_in_restarts=3,
    ),
    Fault(
        "all-lost",
        "all volumes and replicas are lost",
        lambda it: lose_volumes(it, it.pods("etcd"), it.pods("counter")),
        max_gap=60,
        max_lost=1,
        restores=True,
        goal_in_restarts=3,
    ),
    *(
        Fault(name, title, inject, max_gap=None, max_lost=MAX_LOST, needs_bucket=True)
        for name, title, inject in (
            ("cluster-lost", "both namespaces are lost", lose_cluster),
            ("cluster-lost-again", "both namespaces are lost again", lose_cluster),
            ("cluster-lost-after-outage", "bucket away for 5 min, then all is lost", partial(lose_cluster, outage=300)),
        )
    ),
)
