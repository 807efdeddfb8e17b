"""Tests of the scheduling checks. tests/control_plane compares some of the checks with the real scheduler."""

from unittest.mock import Mock

import pytest

from ha_counter.checks import scheduling
from ha_counter.config.node_filter import ZONE
from ha_counter.errors import CommandError
from tests.ops.clusters import check_cluster, cluster, dev, node, problems
from tests.tools.in_memory_kube import claim


def nodes_in(zones, **options):
    return [node(f"node{number}", zone=zone, **options) for number, zone in enumerate(zones)]


def volumes(key, *values, kind="matchExpressions"):
    """Yield a claim and a volume for each member. Volume N is accessible only from nodes whose `key` is `values[N]`."""
    for member, value in enumerate(values):
        yield {**claim(f"data-etcd-{member}"), "spec": {"volumeName": f"disk-{member}"}}
        terms = [{kind: [{"key": key, "operator": "In", "values": [value]}]}]
        spec = {"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}
        yield {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"disk-{member}"}, "spec": spec}


def test_fewer_than_three_nodes_cause_a_warning():
    warning = "only 2 usable node(s): etcd needs three to keep its quorum if a node is lost"
    kube = cluster(*nodes_in("aa", labels={"pool": "db"}), node("other", taint="dedicated"))

    assert check_cluster(dev(), kube) == [warning]
    assert check_cluster(dev(tolerations="dedicated"), kube) == []
    assert check_cluster(dev(tolerations="dedicated", nodeSelector="pool=db"), kube) == [warning]


def test_required_spread_needs_a_node_per_member():
    config, kube = (
        dev(spread="required"),
        cluster(*nodes_in("aa"), node("node2", taint="node.kubernetes.io/unreachable")),
    )
    assert check_cluster(config, kube) == [], "the node may come back"

    kube.put(node("node2", taint="node-role.kubernetes.io/control-plane"))
    [crowding] = check_cluster(config, kube)
    assert crowding.startswith("nodes: 2 usable node(s) can't hold 3 members while spread is 'required'")
    assert "quorum" in check_cluster(dev(), kube)[0]

    kube.put(node("node1", providerID="kind://docker/ha-counter/ha-counter-worker2"))
    assert problems(config, kube) == [crowding]
    kube.put(node("node1", labels={"minikube.k8s.io/name": "minikube"}))
    assert problems(config, kube) == [crowding]


@pytest.mark.parametrize(("zones", "named"), [("aabb", "a and b"), (["", "", ""], "none"), (["a", "b", ""], "a and b")])
@pytest.mark.parametrize("members", ["3", "5"])
def test_spread_over_zones_needs_three_zones(zones, named, members):
    config, kube = (
        dev(spread="zones", etcdMembers=members),
        cluster(*nodes_in(zones), node("spot", zone="c", taint="spot")),
    )
    [problem] = problems(config, kube)
    assert problem.startswith(f"zones: spread is 'zones', which needs three, but the usable nodes have {named} (")

    assert check_cluster(config, cluster(*nodes_in("abc"))) == []


@pytest.mark.parametrize("nodes", [[], nodes_in("a", labels={"karpenter.sh/nodepool": "any"}), [node("gk3-pool-1")]])
@pytest.mark.parametrize("settings", [{"spread": "zones"}, {"nodeSelector": "pool=db"}])
def test_missing_on_demand_nodes_only_cause_warning(nodes, settings):
    [warning] = check_cluster(dev(**settings), cluster(*nodes))
    assert warning.startswith(("zones: spread is 'zones'", "nodes: nodeSelector is 'pool=db'"))


def test_volumes_in_one_zone_prevent_only_zone_spread():
    kube = cluster(*nodes_in("abc"), *volumes(ZONE, "a", "b", "a"))

    assert problems(dev(spread="zones"), kube) == [
        "volumes: spread is 'zones', which allows 1 member(s) in zone a, but etcd-0, etcd-2 have their volumes there: "
        "deploy with spread 'preferred' first, and run "
        "`ha-counter move-member 2 --context ha-counter --namespace ha-counter`"
    ]
    assert check_cluster(dev(spread="required"), kube) == check_cluster(dev(), kube) == []


def test_volumes_on_one_node_prevent_required_spread():
    kube = cluster(*nodes_in("abc"), *volumes("metadata.name", "node1", "node1", "node2", kind="matchFields"))

    [problem] = problems(dev(spread="required"), kube)
    assert "allows 1 member(s) in node node1, but etcd-0, etcd-1 have their volumes there" in problem


def test_volume_on_excluded_nodes_is_reported():
    kube = cluster(*nodes_in("abb", labels={"pool": "db"}), node("spot", zone="c"), *volumes(ZONE, "a", "b", "c"))

    [problem] = problems(dev(nodeSelector="pool=db"), kube)
    assert problem.startswith("volumes: only spot can use the volume of etcd-2, but nodeSelector 'pool=db' and")
    assert problem.endswith(
        "cordon them, and run `ha-counter move-member 2 --context ha-counter --namespace ha-counter`"
    )

    kube.delete(node("spot"))
    assert check_cluster(dev(nodeSelector="pool=db"), kube) == [], "an update must be possible while a node is lost"


def test_user_without_access_to_volumes_can_deploy(monkeypatch):
    monkeypatch.setattr(scheduling, "volume_of", Mock(side_effect=CommandError("forbidden")))

    assert check_cluster(dev(spread="zones"), cluster(*nodes_in("abc"))) == []


def test_empty_pool_is_a_warning_with_cluster_autoscaler():
    config, kube = dev(nodeSelector="pool=db"), cluster(*nodes_in("abc"))
    [problem] = problems(config, kube)

    metadata = {"namespace": "kube-system", "name": "cluster-autoscaler-status"}
    kube.put({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})

    assert check_cluster(config, kube) == [problem]


def test_missing_priority_class_is_refused():
    priority_class = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}}
    kube = cluster(*nodes_in("abc"), priority_class)

    assert check_cluster(dev(priorityClassName="high"), kube) == []
    [problem] = problems(dev(priorityClassName="hihg"), kube)
    assert problem.endswith("no PriorityClass 'hihg'; create it, or set priorityClassName to one of ['high']")
