"""In-memory clusters for testing the preflight checks."""

import pulumi
import pytest

from ha_counter.checks import prerequisites
from ha_counter.config.node_filter import ZONE
from ha_counter.config.parsing import from_config
from ha_counter.kube.objects import PART_OF, members_config, stateful_set
from ops import stack_config
from ops.target import Target
from tests.tools.in_memory_kube import InMemoryKube


def storage_class(name, default):
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": name, "annotations": {prerequisites.DEFAULT_CLASS: default}},
        "provisioner": "rancher.io/local-path",
    }


def node(name, system="Debian GNU/Linux 12 (bookworm)", kubelet="v1.34.0", *, zone="", labels=None, taint="", **spec):
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": (labels or {}) | ({ZONE: zone} if zone else {})},
        "spec": {"taints": [{"key": taint, "effect": "NoSchedule"}] if taint else None, **spec},
        "status": {"nodeInfo": {"osImage": system, "kubeletVersion": kubelet}},
    }


def cluster(*objects):
    """Return a cluster with these objects, and a default StorageClass."""
    kube = InMemoryKube()
    for item in (*objects, storage_class("standard", "true")):
        kube.put(item)
    return kube


def dev(**values):
    """Return the configuration of the dev stack, with these values overridden."""
    return stack_config.load("dev", {"registry": "localhost:5001", **values})


def target_in(kube, config):
    target = Target(config, None)
    vars(target)["kube"] = kube  # in place of the cached property's value
    return target


def check_cluster(config, kube):
    """Return the warnings about a cluster. Raises pulumi.RunError if it is rejected."""
    pulumi.runtime.set_all_config(dict(config.values))
    return prerequisites.check_cluster(kube, from_config(stack_config.PROJECT))


def problems(config, kube):
    """Expect the cluster to be rejected, and return the listed problems: all lines of the error but the first."""
    with pytest.raises(pulumi.RunError) as error:
        check_cluster(config, kube)
    return [line.strip() for line in str(error.value).splitlines()[1:]]


def nodes_with(annotations):
    """Return a cluster of three nodes with IPv4 and IPv6. In the annotations' values, {} is the node's number."""
    nodes = [node(f"node{number}", podCIDRs=[f"10.42.{number}.0/24", f"fd42:{number}::/64"]) for number in (1, 2, 3)]
    for number, each in enumerate(nodes, start=1):
        each["metadata"]["annotations"] = {key: value.format(number) for key, value in annotations.items()}
        addresses = [("ExternalIP", f"192.0.2.{number}"), ("InternalIP", f"10.0.0.{number}"), ("InternalIP", "fd00::1")]
        each["status"]["addresses"] = [{"type": type_, "address": address} for type_, address in addresses]
    return cluster(*nodes)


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
