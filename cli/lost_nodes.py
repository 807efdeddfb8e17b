"""Pods that Kubernetes can't start on another node, because their volumes are still attached to a lost node.

Kubernetes can't know whether an unreachable node still writes to its volumes. An operator has to confirm that the node
is down, by tainting it:
https://kubernetes.io/docs/concepts/cluster-administration/node-shutdown/#non-graceful-node-shutdown
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress

from cli.deployment import Deployment
from ha_counter.checks.volume_access import volume_of
from ha_counter.config.node_filter import Node, NodeFilter
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Object, is_ready
from ha_counter.kube.objects import PART_OF_SELECTOR, list_pods
from tools.kube.kube import Kube

OUT_OF_SERVICE = "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"


def problems(deployment: Deployment) -> list[str]:
    """Return messages about the volumes that are still attached to lost nodes, with advice for the operator."""
    with suppress(CommandError):  # the user may lack permission to read nodes or volumes, which are cluster-scoped
        return [*_problems(deployment)]
    return []


def _problems(deployment: Deployment) -> Iterator[str]:
    nodes = deployment.kube.list("v1", "Node")
    lost_nodes = {node["metadata"]["name"] for node in nodes if not is_ready(node)}
    movable_pods = defaultdict(list)  # pod names, by the name of their lost node
    for namespace in (deployment.namespace, f"{deployment.namespace}-nfs") if lost_nodes else ():
        for pod in list_pods(deployment.kube, namespace, PART_OF_SELECTOR):
            name, node = pod["metadata"]["name"], pod["spec"].get("nodeName")
            for other_nodes in _nodes_for_volumes(deployment.kube, pod, nodes) if node in lost_nodes else ():
                if other_nodes:
                    movable_pods[node].append(name)
                elif pod["metadata"]["labels"]["app.kubernetes.io/name"] != "etcd":  # a member can be replaced
                    yield (
                        f"There is no backup until node {node} is back, because no available node can use the volume "
                        f"of {name}. If the node is permanently lost, replace the volume, as docs/placement.md shows"
                    )
    for node, names in movable_pods.items():
        yield (
            f"Node {node} does not answer, and keeps the volume of {' and '.join(names)} attached, so no other node "
            "can use it. Only if you are sure that the node is powered off, run "
            f"`{deployment.kubectl_command('taint', 'node', node, OUT_OF_SERVICE)}`"
        )


def _nodes_for_volumes(kube: Kube, pod: Object, nodes: Sequence[Node]) -> Iterator[list[Node]]:
    """For each of the pod's volumes that attach to only one node at a time, yield the nodes that could take it over."""
    spec = pod["spec"]
    available = NodeFilter(spec.get("nodeSelector", {}), spec.get("tolerations", [])).available(nodes)
    for each in spec.get("volumes", []):
        claim = each.get("persistentVolumeClaim", {}).get("claimName")
        volume = volume_of(kube, pod["metadata"]["namespace"], claim) if claim else None
        if volume and volume.is_exclusive:
            yield volume.nodes_with_access([node for node in available if is_ready(node)])
