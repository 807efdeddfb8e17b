import pytest

from ha_counter.kube.objects import stateful_set
from tests.ops.clusters import check_cluster, cluster, dev, node, problems, storage_class
from tests.tools.in_memory_kube import claim


@pytest.fixture
def kube():
    """Return a cluster with all that the dev stack needs."""
    return cluster(node("node1"), node("node2"), node("node3"))


def test_all_volumes_need_a_storage_class(kube):
    assert problems(dev(etcdStorageClass="fast", snapshotStorageClass="slow"), kube) == [
        "storage: there is no StorageClass 'fast' with a driver; set etcdStorageClass to one of ['standard']",
        "storage: there is no StorageClass 'slow' with a driver; set snapshotStorageClass to one of ['standard']",
    ]
    kube.put(storage_class("standard", "false"))
    assert check_cluster(dev(etcdStorageClass="standard", snapshotVolume="none"), kube) == []
    assert problems(dev(snapshotVolume="none"), kube) == [
        "storage: no StorageClass with a driver is the default; set etcdStorageClass to one of ['standard']"
    ]


def test_storage_class_without_driver_is_ignored(kube):
    """On EKS, the class `gp2` always exists, but its driver is an optional add-on."""
    kube.put({**storage_class("gp2", "true"), "provisioner": "kubernetes.io/aws-ebs"})
    [problem] = problems(dev(etcdStorageClass="gp2"), kube)
    assert (
        problem == "storage: there is no StorageClass 'gp2' with a driver; set etcdStorageClass to one of ['standard']"
    )

    kube.delete(storage_class("standard", "true"))
    [problem] = problems(dev(), kube)
    assert problem.startswith("storage: there is no StorageClass with a driver: on EKS, the add-on aws-ebs-csi-driver")

    kube.put({"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": "ebs.csi.aws.com"}})
    assert check_cluster(dev(), kube) == []


def test_snapshot_claim_needs_a_storage_class(kube):
    claims = {"snapshotVolume": "claim", "snapshotStorageClass": "slow"}
    assert check_cluster(dev(**claims, snapshotClaim="mine"), kube) == []
    [problem] = problems(dev(**claims), kube)
    assert "set snapshotStorageClass to one of ['standard']" in problem


def test_nodes_that_cannot_mount_nfs_are_reported(kube):
    for number in (1, 2, 3):
        kube.put(node(f"node{number}", "Bottlerocket OS 1.26.1 (aws-k8s-1.31)"))
    assert problems(dev(), kube) == [
        "nodes: Bottlerocket OS 1.26.1 (aws-k8s-1.31) can't mount NFS; set snapshotVolume to claim"
    ]
    assert check_cluster(dev(snapshotVolume="claim"), kube) == []

    kube.put(node("node4"))
    assert check_cluster(dev(), kube) == [], "the backup service may already run on this node"


def test_k3s_nfs_warning_ends_once_deployed(kube):
    kube.put(node("node1", "Ubuntu 24.04.1 LTS", "v1.34.1+k3s1"))
    [warning] = check_cluster(dev(), kube)
    assert warning.startswith("nodes with Ubuntu 24.04.1 LTS may lack an NFS client: install nfs-common")

    kube.put(stateful_set("ha-counter"))
    assert check_cluster(dev(), kube) == []


def test_cluster_that_cannot_load_images_is_reported(kube):
    [problem] = problems(dev(imageDelivery="load", registry="", context="prod"), kube)
    assert problem.startswith("images: imageDelivery is 'load', which supports kind, k3d, minikube")


@pytest.mark.parametrize("members", ["1", "5"])
def test_member_count_must_match_retained_volumes(kube, members):
    kube.put(claim("data-etcd-0"))
    kube.put(claim("data-etcd-1"))  # the third member's claim was lost
    assert check_cluster(dev(), kube) == []

    [problem] = problems(dev(etcdMembers=members), kube)
    assert problem.startswith(f"volumes: etcdMembers is {members}: it must be 3 for this `up`")

    kube.put(stateful_set("ha-counter"))
    assert check_cluster(dev(etcdMembers=members), kube) == []
