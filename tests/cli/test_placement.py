"""Placement warnings, and the checks that reject an unsafe move. tests/control_plane tests actual moves."""

import pytest

from cli import move_member, status
from cli.deployed import cluster_record
from cli.deployed.totals import Totals
from cli.deployment import Deployment
from ha_counter.checks import placement
from ha_counter.config.node_filter import HOSTNAME
from ha_counter.errors import CommandError
from tests.cli.deployed.fake_deployment import HEALTHY
from tests.ops.clusters import deployed, node

ONE_PER_NODE = [{"topologyKey": HOSTNAME, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]


@pytest.mark.parametrize(
    ("nodes", "member_nodes", "pod_spec", "crowded"),
    [
        ("a1 a2 b1 c1", "a1 b1 c1", {}, None),
        ("a1 a2 b1 c1", "a1 a2 b1", {}, "zone a"),
        ("a1 a2 b1 b2", "a1 a2 b1", {}, None),
        ("a1 a2 b1 b2", "a1 a1 b1", {}, "node a1"),
        ("1 2 3", "1 3 3", {}, "node 3"),
        ("1 2", "1 2 2", {}, None),
        ("1", "1 1 1", {}, None),
        ("a1 b1 c1", "a1", {}, None),
        ("a1 b1 c1", "a1 a1 b1 b1 c1", {}, None),
        ("a1 a2 a3 b1 c1", "a1 a2 a3 b1 c1", {}, "zone a"),
        ("a1 a2 a3 b1 c1", "a1 a2 a3 b1 c1", {"topologySpreadConstraints": ONE_PER_NODE}, None),
        ("a1 a2 b1 c1", "a1 a2 b1", {"nodeSelector": {"pool": "none"}}, None),
    ],
)
def test_only_avoidable_crowding_is_a_problem(nodes, member_nodes, pod_spec, crowded):
    crowding = placement.read(deployed(nodes, member_nodes, **pod_spec), "ha-counter").avoidable_crowding()

    assert (crowding and crowding.domain) == crowded


@pytest.mark.parametrize(
    ("taint", "code", "first_line"),
    [
        ("node.kubernetes.io/unreachable", 0, "All is well"),
        (
            "",
            1,
            "The loss of zone a would stop counting, because it has 2 of 3 members (etcd-0, etcd-1). To move one while "
            "clients count, run `ha-counter move-member 1 --context prod --namespace ha-counter`",
        ),
    ],
)
def test_status_suggests_move_once_zone_is_back(run, monkeypatch, capsys, taint, code, first_line):
    kube = deployed("a1 a2 b1", "a1 a2 b1")
    kube.put(node("c1", zone="c", taint=taint))
    monkeypatch.setattr(status.replicas, "status", lambda *_: {**HEALTHY, "troubles": []})
    monkeypatch.setattr(status.totals, "read_stored", lambda *_, **__: Totals({}))
    monkeypatch.setattr("cli.deployment.Kube", lambda *_: kube)

    assert run("status", "-n", "ha-counter") == code
    assert capsys.readouterr().out.splitlines()[0] == first_line


@pytest.mark.parametrize(
    ("member_nodes", "yes", "reason"),
    [
        ("a1", True, "no other members to keep the count"),
        ("a1 a1 gone1", True, "all members must be ready"),
        ("a1 a1 b1", False, "This moves etcd-0 in namespace .* until then. To confirm"),
        ("a1 b1 c1", True, "its node a1 is the best place.* cordon a1`"),
    ],
)
def test_unsafe_or_unconfirmed_move_deletes_nothing(monkeypatch, member_nodes, yes, reason):
    kube = deployed("a1 b1 c1", member_nodes)
    monkeypatch.setattr(cluster_record, "controller_status", lambda *_: {"row": "all_well"})

    with pytest.raises(CommandError, match=reason):
        move_member.move(Deployment(kube, "ha-counter"), 0, yes)
    assert kube.deleted == []


def test_prompt_says_that_member_may_stay(monkeypatch):
    kube = deployed("a1 a2 b1 c1", "a1 b1 c1")
    monkeypatch.setattr(cluster_record, "controller_status", lambda *_: {"row": "all_well"})

    with pytest.raises(CommandError, match="it may be scheduled there again"):
        move_member.move(Deployment(kube, "ha-counter"), 0, yes=False)
