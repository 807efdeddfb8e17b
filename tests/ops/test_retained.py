import pytest

from ops import stack_config
from ops.engine.objects import FIELD_MANAGER
from ops.retained import (
    namespace_object,
    namespaces,
    other_field_managers,
    other_objects,
    retained_objects,
    volume_claims,
)
from tests.tools.in_memory_kube import InMemoryKube, claim

NFS = "ha-counter-nfs"


@pytest.fixture
def kube():
    """Return a cluster with a namespace `ha-counter`, which the built-in engine created."""
    kube = InMemoryKube()
    kube.apply(namespace_object("ha-counter"), FIELD_MANAGER)
    return kube


def make_object(kind, name, namespace="ha-counter", **metadata):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"namespace": namespace, "name": name, **metadata}}


def test_member_volumes_are_found_in_order(kube):
    others = [claim("data-etcd-0", namespace="other"), claim("data-etcd-1", of="another-etcd"), claim("data-my-etcd-0")]
    for item in [claim(f"data-etcd-{number}") for number in (10, 0, 9)] + others:
        kube.put(item)
    assert [item["metadata"]["name"] for item in volume_claims(kube, "ha-counter")] == [
        *("data-etcd-0", "data-etcd-9", "data-etcd-10")
    ]


def test_retained_objects_are_volumes_and_record(kube):
    for item in [claim("data-etcd-0"), claim("mine"), make_object("ConfigMap", "etcd-cluster")]:
        kube.put(item)
    for name in ("data-nfs-0", "mine"):
        kube.put(claim(name, namespace=NFS, of="nfs"))
    kube.put(claim("data-etcd-backup-0", of="etcd-backup"))
    names = {
        namespace: [item["metadata"]["name"] for item in retained_objects(kube, namespace)]
        for namespace in ("ha-counter", NFS)
    }
    assert names == {
        "ha-counter": ["data-etcd-0", "data-etcd-backup-0", "etcd-cluster"],
        NFS: ["data-nfs-0", "etcd-cluster"],
    }


def test_nfs_namespace_is_deleted_last_if_own(kube):
    assert namespaces(kube, stack_config.load("dev", {})) == ["ha-counter"]
    kube.apply(namespace_object(NFS), "kubectl-create")
    assert namespaces(kube, stack_config.load("dev", {})) == ["ha-counter"]
    kube.apply({**namespace_object(NFS), "metadata": {"name": NFS, "labels": {"a": "b"}}}, "ha-counter")
    assert namespaces(kube, stack_config.load("dev", {})) == ["ha-counter", NFS]


def test_another_counter_in_nfs_namespace_is_kept(kube):
    kube.apply(namespace_object(NFS), FIELD_MANAGER)
    kube.put(claim("data-etcd-0", namespace=NFS))

    assert namespaces(kube, stack_config.load("dev", {})) == ["ha-counter"]


def test_other_field_managers_of_namespace_are_listed(kube):
    kube.apply(namespace_object("theirs"), "kubectl-create")
    kube.apply({**namespace_object("theirs"), "metadata": {"name": "theirs", "labels": {"a": "b"}}}, "ha-counter")
    status = {"manager": "kube-controller-manager", "subresource": "status"}
    kube.put({**namespace_object("ours"), "metadata": {"name": "ours", "managedFields": [status]}})
    assert other_field_managers(kube, "theirs") == ["kubectl-create"]
    assert other_field_managers(kube, "ha-counter") == other_field_managers(kube, "nowhere") == []
    assert other_field_managers(kube, "ours") == ["an unknown client"], "controllers write to every namespace"


def test_other_objects_are_listed_by_kind_and_name(kube):
    ignored = [
        claim("data-etcd-0"),
        claim("data-nfs-0", of="nfs"),
        make_object("ConfigMap", "etcd-cluster"),
        {**make_object("Service", "svc-counter", labels={"app.kubernetes.io/part-of": "ha-counter"}), "spec": {}},
        make_object("Pod", "etcd-0", ownerReferences=[{"kind": "StatefulSet", "name": "etcd"}]),
        make_object("ConfigMap", "kube-root-ca.crt"),
        make_object("ServiceAccount", "default"),
        make_object("Secret", "theirs", namespace="other"),
    ]
    for item in [*ignored, make_object("Secret", "theirs"), claim("data-my-etcd-0")]:
        kube.put(item)
    assert other_objects(kube, "ha-counter") == [
        "PersistentVolumeClaim ha-counter/data-my-etcd-0",
        "Secret ha-counter/theirs",
    ]
