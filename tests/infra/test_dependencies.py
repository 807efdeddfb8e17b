"""A program that creates what its HaCounter needs. A resource of no real type stands in for the provider's."""

import json

import pytest

from ha_counter.errors import CommandError
from ha_counter.kube.objects import named, namespace_object
from tests.infra import program_run
from tests.infra.component import run_with
from tests.ops.clusters import cluster, node, storage_class

KUBECONFIG = json.dumps({"contexts": [{"name": "ha-counter", "context": {}}]})
PRIORITY_CLASS = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "fast"}}
NODE = node("pool=fast", labels={"pool": "fast"})  # named after the selector that finds it
NODE["status"]["nodeInfo"]["architecture"] = "arm64"
BUCKET = {"offsite_url": "s3://numbers"}

# The object that the program creates, the argument that names it, further arguments, and the problem without it.
NEEDS = {
    "StorageClass": (storage_class("fast", "false"), "etcd_storage_class", {}, "no StorageClass 'fast'"),
    "snapshots' StorageClass": (storage_class("fast", "false"), "snapshot_storage_class", {}, "no StorageClass 'fast'"),
    "PriorityClass": (PRIORITY_CLASS, "priority_class_name", {}, "no PriorityClass 'fast'"),
    "Namespace": (
        namespace_object("fast"),
        "namespace",
        {"create_namespace": False, "snapshot_volume": "claim"},
        "namespace fast does not exist",
    ),
    "ServiceAccount": (
        named("ServiceAccount", "ha-counter", "fast"),
        "offsite_service_account",
        BUCKET,
        "no such ServiceAccount",
    ),
    "Node": (NODE, "node_selector", {"platform": ""}, "no node has these labels"),
}

WAYS = {
    "depends_on": 'HaCounter("mine", ARGS | {key: name}, pulumi.ResourceOptions(depends_on=[needed]))',
    "Output": 'HaCounter("mine", ARGS | {key: needed.urn.apply(lambda _: name)})',
    "parent": 'shop = pulumi.ComponentResource("a:b:Shop", "shop", None, pulumi.ResourceOptions(depends_on=[needed]))\n'
    'HaCounter("mine", ARGS | {key: name}, pulumi.ResourceOptions(parent=shop))',
}


@pytest.fixture
def deploy(tmp_path, monkeypatch):
    """Return a function that runs a program which creates `item`, and passes `name` as the argument `key`."""
    kube, make = cluster(*(node(f"node{number}") for number in range(3))), program_run._Cluster.make
    for module in ("inspection", "platform"):
        monkeypatch.setattr(f"ha_counter.checks.{module}.Cluster", lambda *_: kube)

    def deploy(item, key, name, args, way="depends_on", **options):
        def create(self, resource):
            if resource.name == "needed" and not self.dry_run:
                kube.put(item)
            return make(self, resource)

        monkeypatch.setattr(program_run._Cluster, "make", create)
        variables = f"ARGS |= {args | {'kubeconfig': KUBECONFIG}}\nkey, name = {key, name}"
        return run_with(
            f'{variables}\nneeded = pulumi.CustomResource("a:b:C", "needed")\n{WAYS[way]}', tmp_path, **options
        )

    return deploy


@pytest.mark.parametrize(
    ("kind", "way"), [*((kind, "depends_on") for kind in NEEDS), ("StorageClass", "Output"), ("StorageClass", "parent")]
)
def test_one_up_deploys_counter_and_dependency(deploy, warnings, kind, way):
    item, key, args, problem = NEEDS[kind]
    name = item["metadata"]["name"]

    assert deploy(item, key, name, args, way, preview=True).find(program_run.DEPLOYMENT, "counter-deployment")
    assert [each for each in warnings if each.startswith("`pulumi up` will fail") and problem in each]
    warnings.clear()

    assert deploy(item, key, name, args, way).find(program_run.DEPLOYMENT, "counter-deployment")
    assert [each for each in warnings if problem in each] == []


@pytest.mark.parametrize("kind", NEEDS)
def test_mistyped_name_creates_nothing_of_ours(deploy, kind):
    item, key, args, problem = NEEDS[kind]
    created = []

    with pytest.raises(CommandError, match=problem.replace("fast", "fsat")):
        deploy(item, key, item["metadata"]["name"].replace("fast", "fsat"), args, registrations=created)

    assert [each.name for each in created if each.options.custom] == ["needed"]


def test_images_are_built_for_the_new_nodes(deploy):
    run = deploy(NODE, "node_selector", "pool=fast", {"platform": ""})

    assert {image.inputs["build"]["platform"] for image in run.of_type(program_run.IMAGE)} == {"linux/arm64"}
