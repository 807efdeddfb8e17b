"""The program runs the preflight checks itself, with either engine. Other files test each check in detail."""

import json

import pytest

from ha_counter.checks.ownership import OWNER_ANNOTATION
from ha_counter.errors import CommandError
from ha_counter.kube.objects import record_object
from tests.infra.configs import FIRST, dev_config
from tests.infra.program_run import STASH, run_program
from tests.ops.clusters import cluster, deployed, node, nodes_with
from tests.tools.in_memory_kube import claim

KUBECONFIG = json.dumps({"contexts": [{"name": "ha-counter", "context": {}}]})
NODES = [node(f"node{number}") for number in range(3)]


def bound(name):
    return {**claim(name), "spec": {"volumeName": name}}


@pytest.fixture
def deploy(monkeypatch):
    """Return a function that runs the program for a cluster."""

    def deploy(kube, settings, **options):
        monkeypatch.setattr("ha_counter.resources.images.detect_platform", lambda _: "linux/amd64")
        monkeypatch.setattr("ha_counter.checks.inspection.Cluster", lambda *_: kube)
        return run_program({**dev_config(), "kubeconfig": KUBECONFIG, "platform": "", **settings}, **options)

    return deploy


@pytest.mark.parametrize(
    ("objects", "settings", "problem"),
    [
        (NODES, {"etcdStorageClass": "standrad"}, "there is no StorageClass 'standrad'"),
        ([*NODES, *(bound(f"data-etcd-{n}") for n in range(3))], {"etcdMembers": "1"}, "etcdMembers"),
        (NODES, {"nodeSelector": "pool=db"}, "no node has these labels"),
        (NODES, {"spread": "zones"}, "spread"),
        (NODES, {"priorityClassName": "missing"}, "priorityClassName"),
        (NODES, {"imageDelivery": "load"}, "imageDelivery"),
        ([node("node1", "Bottlerocket OS")], {}, "NFS"),
    ],
)
def test_unsuitable_cluster_is_refused_before_settings_are_fixed(deploy, objects, settings, problem):
    registered = []

    with pytest.raises(CommandError, match=f"(?s)is not ready for the deployment.*{problem}"):
        deploy(cluster(*objects), settings, registrations=registered)

    assert [each.name for each in registered if each.type == STASH or each.type.startswith("kubernetes:")] == []


def test_deleted_storage_class_does_not_stop_a_stack_whose_volumes_exist(deploy, warnings):
    kube = cluster(*NODES, *(bound(f"data-etcd-{number}") for number in range(3)))

    deploy(kube, {"etcdStorageClass": "deleted"})

    assert warnings == []


def test_nodes_outside_node_networks_cause_a_warning(deploy, warnings):
    deploy(nodes_with({}), {"nodeNetworks": "10.9.0.0/16"})

    assert [each for each in warnings if each.startswith("nodeNetworks lacks addresses")]


def test_quorum_in_one_zone_causes_a_warning(deploy, warnings):
    deploy(deployed("a1 a2 b1 c1", "a1 a2 b1"), {})

    assert [each for each in warnings if "zone a would stop counting" in each and "`ha-counter move-member 1 " in each]


def test_cluster_query_failure_causes_a_warning(deploy, warnings, monkeypatch):
    def refuse(*_):
        raise CommandError("403 Forbidden")

    kube = cluster(*NODES)
    monkeypatch.setattr(kube, "list", refuse)

    assert deploy(kube, {"etcdStorageClass": "standrad"}).outputs["nodeport"]
    assert [each for each in warnings if "Could not query" in each and "403 Forbidden" in each]


def deployed_by(stack):
    record = record_object("ha-counter")
    record["metadata"]["annotations"] = {OWNER_ANNOTATION: f"ha-counter/{stack}"}
    return cluster(*NODES, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "ha-counter"}}, record)


def test_renamed_stack_is_told_its_steps(deploy):
    with pytest.raises(
        CommandError,
        match=r"(?s)only renamed that stack, run the command below.*offsiteFormerOwner.*kubectl.* annotate",
    ):
        deploy(deployed_by("old-name"), {})


def test_stack_without_context_may_name_the_one_with_its_count(deploy):
    stashed = {**FIRST, "fixed-settings": {**FIRST["fixed-settings"], "context": ""}}

    deploy(deployed_by("dev"), {}, stashed=stashed)
    with pytest.raises(CommandError, match="context is 'ha-counter': it must stay ''"):
        deploy(cluster(*NODES), {}, stashed=stashed)
