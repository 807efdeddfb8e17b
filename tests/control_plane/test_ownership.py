"""A stack that shares its namespace with another stack or with a team must not change their objects."""

import re

import pytest

from tests.control_plane.control_plane import CONTEXT
from tests.docs.pages import CHANGELOG, RUNBOOK, console_blocks, script, steps

OWNER = "ha-counter/owner"


def objects(stack):
    """Return the labels and the owner annotation of each object that a stack created in either namespace, by UID."""
    return {
        item["metadata"]["uid"]: (item["metadata"].get("labels"), item["metadata"].get("annotations", {}).get(OWNER))
        for namespace in (stack.namespace, f"{stack.namespace}-nfs")
        for item in stack.kube.list_all(namespace, "app.kubernetes.io/part-of=ha-counter")
        if item["kind"] in ("ConfigMap", "Deployment", "NetworkPolicy", "Service", "StatefulSet")
    }


@pytest.mark.parametrize(("first", "second"), ["bc", "cb"])
def test_second_stack_is_refused_even_after_down(make, new_stack, first, second):
    for command in ("up", "down"):
        assert make(command, first) == ""
        before = objects(new_stack)
        assert before

        for refused in ("up", "program", "destroy"):
            assert f"belongs to stack ha-counter/{first}, not to ha-counter/{second}" in make(refused, second)

        assert objects(new_stack) == before
    assert make("up", first) == ""


def test_namespace_of_nfs_server_is_owned_too(make, new_stack):
    assert make("up", "b") == ""
    new_stack.kubectl("wait", "--for=create", "pvc/data-nfs-0", f"--namespace={new_stack.namespace}-nfs")

    for command in ("up", "program", "destroy"):
        assert "belongs to stack ha-counter/b" in make(command, "c", namespace=f"{new_stack.namespace}-nfs")


def test_earlier_deployment_gets_owner_annotation(make, new_stack):
    assert make("up", "b") == ""
    marked = objects(new_stack)
    new_stack.kubectl("annotate", "configmap", "etcd-cluster", f"{OWNER}-")

    for command in ("up", "program", "destroy"):
        assert "belongs to stack ha-counter/b" in make(command, "c")
    assert make("up", "b") == ""
    assert objects(new_stack) == marked

    new_stack.kubectl("annotate", "configmap", "etcd-cluster", f"{OWNER}-")
    new_stack.kubectl("label", "statefulset", "etcd", "ha-counter/stack-")  # as if the Pulumi CLI had created it
    for command in ("up", "program", "destroy"):
        assert "belongs to a stack of an earlier release" in make(command, "c")


def test_deployment_is_taken_over_as_documented(make, new_stack):
    def claims():
        return new_stack.kubectl("get", "pvc", "data-etcd-0", "--output=jsonpath={.metadata.uid}")

    assert make("up", "b") == ""
    new_stack.kubectl("wait", "--for=create", "pvc/data-etcd-0")
    before = claims()
    removal = steps(RUNBOOK, "Remove a deployment without Pulumi")

    new_stack.shell(script(removal[1], removal[2], CONTEXT=CONTEXT, NAMESPACE=new_stack.namespace))
    new_stack.shell(re.search(r"(?m)^  (kubectl .*)", make("up", "c"))[1])

    assert make("up", "c") == ""
    assert claims() == before
    assert "belongs to stack ha-counter/c" in make("destroy", "b")


ENFORCE = "pod-security.kubernetes.io/enforce"
HELM_ETCD = {"app.kubernetes.io/name": "etcd", "app.kubernetes.io/instance": "theirs"}


def create_namespace(stack, name, labels=None):
    stack.kube.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}, "team")


def namespace_labels(stack, name):
    labels = stack.kube.get({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})["metadata"]["labels"]
    return {key: value for key, value in labels.items() if key != "kubernetes.io/metadata.name"}


@pytest.mark.parametrize("labels", [{}, {ENFORCE: "privileged"}])
def test_namespaces_of_a_team_stay_as_they_are(make, new_stack, labels):
    namespaces = (new_stack.namespace, f"{new_stack.namespace}-nfs")
    for name in namespaces:
        create_namespace(new_stack, name, labels)

    for command in ("up", "up", "destroy"):
        assert make(command, "b") == ""
        assert [namespace_labels(new_stack, name) for name in namespaces] == [labels] * 2

    assert [new_stack.kube.list("v1", "PersistentVolumeClaim", name) for name in namespaces] == [[], []]


def test_removed_pod_security_label_stays_removed(make, new_stack):
    for _ in range(2):
        assert make("up", "b") == ""
        assert namespace_labels(new_stack, new_stack.namespace)[ENFORCE] == "restricted"
    [removal] = [block for block in console_blocks(CHANGELOG) if f"{ENFORCE}-" in block]
    new_stack.shell(script(removal, NAME=new_stack.namespace))

    assert make("up", "b") == ""
    assert namespace_labels(new_stack, new_stack.namespace) == {}


@pytest.mark.parametrize(
    ("kind", "name", "content"),
    [
        ("Service", "etcd", {"spec": {"ports": [{"port": 2379}]}}),
        ("ConfigMap", "etcd-config", {"data": {"etcd.conf": ""}}),
        ("ConfigMap", "etcd-cluster", {}),
        ("ConfigMap", "counter-clients", {}),
        (
            "PersistentVolumeClaim",
            "data-etcd-0",
            {"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}},
        ),
    ],
)
def test_foreign_object_with_our_name_is_refused(make, new_stack, kind, name, content):
    create_namespace(new_stack, new_stack.namespace)
    metadata = {"namespace": new_stack.namespace, "name": name, "labels": HELM_ETCD}
    theirs = new_stack.kube.apply({"apiVersion": "v1", "kind": kind, "metadata": metadata, **content}, "team")

    for command in ("up", "program", "destroy"):
        assert f"nothing was changed: {kind} {new_stack.namespace}/{name}." in make(command, "b")

    assert objects(new_stack) == {}
    assert "deletionTimestamp" not in new_stack.kube.get(theirs)["metadata"]
