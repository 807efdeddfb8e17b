"""Pod placement in clusters with zones, the placement problems that `make` reports, and `make move-member`."""

import re
import shlex
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml

from cli import healthy_member, lost_nodes, move_member, replace_member
from cli.deployed import cluster_record
from cli.placement import problems
from ha_counter.checks import placement
from ha_counter.errors import CommandError
from tests.docs.pages import ROOT, blocks
from tools.waiting import wait_for

WORKLOADS = ("counter", "etcd", "etcd-controller", "etcd-backup", "nfs")


@pytest.fixture
def move(stack, members, monkeypatch):
    """Return a function that does what `make move-member` does."""
    monkeypatch.setattr(cluster_record, "controller_status", lambda *_: members.controller.status)
    return lambda member: move_member.move(stack.target().deployment, member, yes=True)


def zones_of(stack, workload):
    """Return the zones of a workload's pods, in alphabetical order. Pending pods have none."""
    return "".join(sorted(stack.nodes.zones.get(pod.node, "") for pod in stack.pods(workload)))


def node_of(stack, member):
    return next(pod.node for pod in stack.pods("etcd") if pod.name == f"etcd-{member}")


def command_in(message):
    """Return the words of the last command in a message."""
    return shlex.split(re.findall("`(.*?)`", message)[-1])


def member_in(message):
    """Return the member that the command in a message moves."""
    program, command, member, *_ = command_in(message)
    assert [program, command] == ["ha-counter", "move-member"]
    return int(member)


@pytest.mark.parametrize("zones", ["aaaabbc"])
def test_replicas_stay_spread_through_three_updates(stack):
    for memory in ("2Gi", "3Gi", "4Gi"):
        stack.up(counterMemoryLimit=memory)
        assert zones_of(stack, "counter") == "abc"


def test_all_pods_keep_to_the_selected_nodes(new_stack):
    taint = {"key": "dedicated", "value": "db", "effect": "NoSchedule"}
    selected = {new_stack.nodes.add(zone, {"pool": "db"}, [taint]) for zone in "abc"}
    for zone in "abc":
        new_stack.nodes.add(zone, {"pool": "spot"})
    with pytest.raises(CommandError, match="nodeSelector is 'pool=db', but no node has these labels and accepts"):
        new_stack.up(nodeSelector="pool=db")
    settings = {"nodeSelector": "pool=db", "tolerations": "dedicated=db:NoSchedule"}

    new_stack.up(**settings)

    assert {pod.node for workload in WORKLOADS for pod in new_stack.pods(workload)} == selected
    new_stack.nodes.add("d")
    with pytest.raises(CommandError, match=r"(?s)can use the volume of etcd-0, .* of the snapshots \(data-nfs-0\)"):
        new_stack.up(nodeSelector="topology.kubernetes.io/zone=d")


@pytest.mark.parametrize(("zones", "new_zones", "spread"), [("aab", "c", "zones"), (["", ""], [""], "required")])
def test_suggested_move_repairs_the_placement(stack, members, move, new_zones, spread):
    assert problems(stack.target().deployment) == [], "the cluster allows no better placement"
    [new_node] = [stack.nodes.add(zone) for zone in new_zones]
    [problem] = problems(stack.target().deployment)
    assert "would stop counting, because it has 2 of 3 members" in problem
    with pytest.raises(CommandError, match="have their volumes there") as refusal:
        stack.up(spread=spread)
    assert command_in(str(refusal.value))[:3] == ["ha-counter", "move-member", str(member_in(problem))]

    move(member_in(problem))

    assert node_of(stack, member_in(problem)) == new_node
    assert problems(stack.target().deployment) == []
    stack.up(spread=spread)
    assert members.quorums_lost == []


def test_move_to_the_same_node_fails(stack, move):
    with pytest.raises(CommandError, match=f"was not moved: its node {node_of(stack, 1)} is the best place"):
        move(1)

    stack.nodes.add("d", pods=0)  # only the scheduler knows that this node has no capacity
    wait_for("the new node", lambda: len(placement.read(stack.kube, stack.namespace).available_nodes) == 4)
    with pytest.raises(CommandError, match=f"was scheduled on node {node_of(stack, 1)} in zone ., where it was before"):
        move(1)


def test_unsafe_move_or_replacement_deletes_nothing(stack, members, move):
    disks, pods = dict(stack.kubelets.disks.newest), {pod.uid for pod in stack.pods("etcd")}
    members.is_working = lambda pod: pod.name != "etcd-0"
    wait_for("the controller notices", lambda: "etcd-0" in members.controller.status["says"])
    with pytest.raises(CommandError, match=r"etcd-2 was not moved: all members must be healthy, .*: etcd-0"):
        move(2)
    with pytest.raises(CommandError, match=r"etcd-2 was not replaced: .* all members must be healthy, .*: etcd-0"):
        replace_member.replace(stack.target().deployment, 2, yes=True)

    assert (stack.kubelets.disks.newest, {pod.uid for pod in stack.pods("etcd")}) == (disks, pods)
    assert "deletionTimestamp" not in stack.kubectl("get", "pvc", "--output=yaml")


@pytest.mark.usefixtures("move")
def test_replaced_member_stops_only_if_controller_agrees(stack, members, monkeypatch):
    """Another member begins to hang after the command's last check."""
    replace_volume = healthy_member.replace_volume

    def hang_and_replace(*arguments):
        members.is_working = lambda pod: pod.name != "etcd-0"
        replace_volume(*arguments)

    monkeypatch.setattr(healthy_member, "replace_volume", hang_and_replace)
    with ThreadPoolExecutor(1) as thread:
        command = thread.submit(replace_member.replace, stack.target().deployment, 2, yes=True)
        wait_for("the delay", lambda: "delaying the stop of etcd-2" in members.controller.status["says"])
        members.is_working = lambda pod: True
        command.result()

    assert ([pod.name for pod in members.stopped], members.quorums_lost) == (["etcd-2"], [])


@pytest.mark.usefixtures("move")
def test_operator_role_replaces_healthy_member(stack, members, kubeconfig, tmp_path):
    [role] = blocks(ROOT / "docs/command.md", "Permissions")
    (tmp_path / "role.yaml").write_text(role)
    stack.kubectl("create", f"--filename={tmp_path / 'role.yaml'}")
    stack.kubectl("create", "rolebinding", "operator", "--role=ha-counter-operator", "--user=operator")
    content = yaml.safe_load(kubeconfig.read_text())
    content["users"][0]["user"]["as"] = "operator"
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(content))
    disk = stack.kubelets.disks.newest["data-etcd-1"]

    replace_member.replace(stack.target(kubeconfig=str(tmp_path / "kubeconfig")).deployment, 1, yes=True)

    assert stack.kubelets.disks.newest["data-etcd-1"] != disk
    assert members.quorums_lost == []


@pytest.mark.usefixtures("move")
def test_replacement_spares_survivor_and_names_next_member(stack, members, monkeypatch, capsys):
    monkeypatch.setattr("controller.observation.MEMBER_TIMEOUT", 0)
    deployment, disks = stack.target().deployment, dict(stack.kubelets.disks.newest)
    lost = {pod.uid for pod in stack.pods("etcd") if pod.name != "etcd-0"}
    members.is_working = lambda pod: pod.uid not in lost
    wait_for("no ready member", lambda: not any(pod.is_ready for pod in stack.pods("etcd")))
    members.let_controller_decide()

    with pytest.raises(CommandError, match=r"etcd-0 was not replaced: .* no quorum without etcd-1, etcd-2"):
        replace_member.replace(deployment, 0, yes=True)
    replace_member.replace(deployment, 1, yes=True)

    assert "run `ha-counter replace-member 2 " in capsys.readouterr().err
    wait_for("a new volume", lambda: stack.kubelets.disks.newest["data-etcd-1"] != disks["data-etcd-1"])
    assert stack.kubelets.disks.newest["data-etcd-0"] == disks["data-etcd-0"]


def test_move_without_a_free_zone_is_refused(stack, move):
    stack.up(spread="zones")
    stack.kubectl("cordon", node_of(stack, 2))
    wait_for("its taint", lambda: len(placement.read(stack.kube, stack.namespace).available_nodes) == 2)

    def is_refused():
        with pytest.raises(CommandError, match="etcd-2 was not moved") as refusal:
            move(2)
        return "no node would accept it" in str(refusal.value)

    wait_for("the refusal, once the controller has seen the end of the update", is_refused)


def test_members_grow_and_restart_within_the_zones_limit(stack, members):
    """The per-zone member limit grows with the number of members, and does not drop when a zone is lost."""
    stack.up(spread="zones")
    stack.up(etcdMembers="5")
    wait_for("five members", lambda: len(members.serving()) == 5)
    zones = zones_of(stack, "etcd")
    [smallest] = [node for node, zone in stack.nodes.zones.items() if zones.count(zone) == 1]
    stack.nodes.lose(smallest)
    restarted = next(pod for pod in stack.pods("etcd") if pod.node != smallest)

    stack.kubectl("delete", "pod", restarted.name)

    wait_for("four members again", lambda: len(members.serving().keys() - {restarted.uid}) == 4)


@pytest.mark.parametrize(
    ("volume", "workload", "claim"), [("claim", "etcd-backup", "data-etcd-backup-0"), ("server", "nfs", "data-nfs-0")]
)
def test_suggested_taint_frees_volume_of_lost_node(new_stack, volume, workload, claim):
    stack, disks = new_stack, new_stack.kubelets.disks
    for zone in "abc":
        stack.nodes.add(zone)
    stack.up(snapshotVolume=volume)
    [pod] = stack.pods(workload)
    wait_for("the disk is attached", lambda: disks.attached_to(claim) == [pod.node])
    assert lost_nodes.problems(stack.target().deployment) == []

    stack.nodes.lose(pod.node)
    [problem] = lost_nodes.problems(stack.target().deployment)
    assert f"There is no backup until node {pod.node} is back" in problem, "its zone has no other node"

    other_node = stack.nodes.add(stack.nodes.zones[pod.node])
    if workload == "etcd-backup":
        stack.kubectl("delete", "pod", pod.name, "--wait=false")  # as Kubernetes does after 30 s
        wait_for("the next pod waits for the disk", lambda: "Multi-Attach error" in stack.kubectl("events"))
    [problem] = lost_nodes.problems(stack.target().deployment)
    assert pod.name in problem
    assert disks.attached_to(claim) == [pod.node]

    stack.kubectl(*command_in(problem)[1:])

    wait_for("the disk is on the other node", lambda: disks.attached_to(claim) == [other_node])
    wait_for("nothing is left to do", lambda: lost_nodes.problems(stack.target().deployment) == [])


def test_replaced_claim_takes_backup_to_another_zone(new_stack):
    """The test runs the commands in docs/placement.md."""
    stack = new_stack
    for zone in "abc":
        stack.nodes.add(zone)
    stack.up(snapshotVolume="claim")
    [before] = stack.pods("etcd-backup")

    stack.kubectl("cordon", before.node)
    stack.kubectl("delete", "pvc,pod", "--selector", "app.kubernetes.io/name=etcd-backup")
    stack.up()

    wait_for(
        "backup elsewhere", lambda: any(pod.is_ready and pod.node != before.node for pod in stack.pods("etcd-backup"))
    )
