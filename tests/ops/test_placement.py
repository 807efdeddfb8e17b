"""When a placement is a problem, and when a move is refused. tests/control_plane moves members."""

import sys

import pytest

from cli import move_member, status
from cli.deployed import cluster_record
from cli.deployed.totals import Totals
from ha_counter import placement
from ha_counter.nodes import HOSTNAME
from ha_counter.objects import PART_OF, members_config, stateful_set
from ops import commands
from tests.ops.clusters import cluster, dev, node, target_in
from tests.ops.test_status import HEALTHY
from tools.errors import CommandError

ONE_PER_NODE = [{"topologyKey": HOSTNAME, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]


def deployed(nodes, member_nodes, **pod_spec):
    """Return a cluster with ready members. A node's name is its zone and a number, or only a number."""
    members, size = member_nodes.split(), len(member_nodes.split())
    live = stateful_set("ha-counter") | {
        "spec": {"replicas": size, "template": {"spec": pod_spec}},
        "status": {"observedGeneration": 1, "replicas": size, "updatedReplicas": size, "readyReplicas": size},
    }
    live["metadata"]["generation"] = 1
    metadata = {"namespace": "ha-counter", "labels": {"app.kubernetes.io/name": "etcd", **PART_OF}}
    return cluster(
        live,
        members_config("ha-counter") | {"data": {"members": str(size)}},
        *(node(name, zone=name[:-1]) for name in nodes.split()),
        *(
            {
                "apiVersion": "v1",
                "kind": "Pod",
                "metadata": {**metadata, "name": f"etcd-{number}"},
                "spec": {"nodeName": name},
            }
            for number, name in enumerate(members)
        ),
    )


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
            "clients count, run `make move-member N=1 STACK=dev CONTEXT=mine`",
        ),
    ],
)
def test_status_suggests_move_once_zone_is_back(monkeypatch, capsys, taint, code, first_line):
    kube = deployed("a1 a2 b1", "a1 a2 b1")
    kube.put(node("c1", zone="c", taint=taint))
    monkeypatch.setattr(status.replicas, "status", lambda *_: {**HEALTHY, "troubles": []})
    monkeypatch.setattr(status.totals, "read_stored", lambda *_, **__: Totals({}))
    monkeypatch.setattr("ops.target.Kube", lambda *_: kube)
    monkeypatch.setattr(sys, "argv", ["program", "status", "--context=mine"])

    assert commands.main() == code
    assert capsys.readouterr().out.splitlines()[0] == first_line


@pytest.mark.parametrize(
    ("member_nodes", "pod_spec", "yes", "reason"),
    [
        ("a1", {"affinity": {}}, True, "no other members could keep the count"),
        ("a1 a1 b1", {}, True, "does not spread members over zones. Run `make up STACK=dev CONTEXT=ha-counter` first"),
        ("a1 a1 gone1", {"affinity": {}}, True, "all members must be ready"),
        ("a1 a1 b1", {"affinity": {}}, False, "This moves etcd-0 in context ha-counter.* YES=1"),
    ],
)
def test_unsafe_or_unconfirmed_move_deletes_nothing(monkeypatch, member_nodes, pod_spec, yes, reason):
    kube = deployed("a1 b1 c1", member_nodes, **pod_spec)
    monkeypatch.setattr(cluster_record, "controller_status", lambda *_: {"row": "all_well"})

    with pytest.raises(CommandError, match=reason):
        move_member.move(target_in(kube, dev()), 0, yes)
    assert kube.deleted == []
