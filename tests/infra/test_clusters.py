"""The deployment works on each kind of cluster, either as is, or after the steps that the checks or docs advise.

A file in `clusters/` describes one kind:

- `nodes`, `classes` (each with its provisioner), `default` and `drivers`: what its API server reports;
- `mountsNfs`, `dnsPort` and `admits`: properties that its API server does not report;
- `advice` and `set`: the words and settings that the checks or the table in docs/operations.md must mention;
- `then`: the fields that change once the user has followed that advice.
"""

from collections import defaultdict
from functools import cache
from pathlib import Path

import pulumi
import pytest
import yaml

from ha_counter.checks import prerequisites
from ha_counter.checks.platform import common_platform
from ha_counter.config.node_filter import NodeFilter
from ha_counter.config.quantities import parse_quantity
from ops import stack_config
from tests.infra.configs import dev_config
from tests.infra.program_run import ROOT, run_program
from tests.ops.clusters import check_cluster
from tests.tools.in_memory_kube import InMemoryKube

CLUSTERS = {file.stem: yaml.safe_load(file.read_text()) for file in Path(__file__).parent.glob("clusters/*.yaml")}

# Provisioners that run as pods, and are not listed as drivers.
PROVISIONERS = ("rancher.io/local-path", "k8s.io/minikube-hostpath", "docker.io/hostpath")

# The admission rules for each Pod Security level:
# https://kubernetes.io/docs/concepts/security/pod-security-standards/
POD_SECURITY = {"privileged": {}, "restricted": CLUSTERS["openshift"]["then"]["admits"]}


@pytest.mark.parametrize("name", CLUSTERS)
def test_cluster_works_after_documented_steps(name):
    cluster = CLUSTERS[name]
    settings = cluster.get("set", {})
    needed = [*cluster.get("advice", []), *settings, *settings.values()]
    messages = " ".join([*check_messages(cluster, {}), docs_row(cluster["name"])])

    assert bool(problems(cluster, {})) == bool(needed)
    assert [each for each in needed if each not in messages] == []
    assert problems({**cluster, **cluster.get("then", {})}, settings) == set()


def docs_row(name):
    """Return the row about a cluster in docs/operations.md."""
    lines = (ROOT / "docs" / "operations.md").read_text().splitlines()
    [row] = [line for line in lines if name in line.removeprefix("| ").partition(" | ")[0].split(", ")]
    return row


def check_messages(cluster, settings):
    """Return the warnings from the checks, or their error."""
    kube = InMemoryKube()
    for item in [*nodes(cluster), *storage(cluster)]:
        kube.put(item)
    try:
        return check_cluster(stack_config.load("dev", settings), kube)
    except pulumi.RunError as error:
        return [f"refused: {error}"]


def nodes(cluster):
    return [
        {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": f"node{number}"},
            "spec": {"taints": [{"key": "some", "effect": node["taint"]}] if "taint" in node else []},
            "status": {"nodeInfo": node},
        }
        for number, node in enumerate(cluster["nodes"])
    ]


def storage(cluster):
    group = "storage.k8s.io/v1"
    for name, provisioner in cluster["classes"].items():
        annotations = {prerequisites.DEFAULT_CLASS: "true"} if name == cluster.get("default") else {}
        metadata = {"name": name, "annotations": annotations}
        yield {"apiVersion": group, "kind": "StorageClass", "metadata": metadata, "provisioner": provisioner}
    for name in cluster.get("drivers", []):
        yield {"apiVersion": group, "kind": "CSIDriver", "metadata": {"name": name}}


def problems(cluster, settings):
    """Return the reasons for which the deployment does not work on a cluster."""
    open_nodes = NodeFilter().usable(nodes(cluster))
    objects = created_objects(common_platform(nodes(cluster), NodeFilter(), "test"), **settings)
    problems_found = {line for line in check_messages(cluster, settings) if line.startswith("refused")}
    levels = {
        each["metadata"]["name"]: POD_SECURITY[each["metadata"]["labels"]["pod-security.kubernetes.io/enforce"]]
        for each in objects["Namespace"]
    }
    workloads = [*objects["Deployment"], *objects["StatefulSet"]]
    for workload in workloads:
        pod = workload["spec"]["template"]["spec"]
        for rules in (cluster.get("admits", {}), levels[workload["metadata"]["namespace"]]):
            problems_found |= {*rejections(pod, rules)}
        runs_on = {node["status"]["nodeInfo"]["architecture"] for node in open_nodes}
        if runs_on and pod["nodeSelector"]["kubernetes.io/arch"] not in runs_on:
            problems_found.add("no node has the architecture")
    claims = [claim for each in workloads for claim in each["spec"].get("volumeClaimTemplates", [])]
    for claim in (claim["spec"] for claim in [*claims, *objects["PersistentVolumeClaim"]]):
        driver = cluster["classes"].get(claim.get("storageClassName", cluster.get("default")))
        has_provisioner = (
            driver in cluster.get("drivers", []) if driver and ".csi." in driver else driver in PROVISIONERS
        )
        if "volumeName" not in claim and not has_provisioner:
            problems_found.add("nobody makes the volumes")
    if objects["PersistentVolume"] and not cluster["mountsNfs"]:
        problems_found.add("nodes can't mount NFS")
    for policy in objects["NetworkPolicy"]:
        open_ports = [port for rule in policy["spec"].get("egress", []) if "to" not in rule for port in rule["ports"]]
        dns_ports = [{"port": cluster.get("dnsPort", 53), "protocol": protocol} for protocol in ("UDP", "TCP")]
        if "egress" in policy["spec"] and any(port not in open_ports for port in dns_ports):
            problems_found.add("pods can't reach DNS")
    return problems_found


@cache
def created_objects(platform, **settings):
    """Return the objects of the dev stack, by their kinds."""
    objects = defaultdict(list)
    for resource in run_program({**dev_config(), **settings, "platform": platform}).resources:
        objects[resource.type.rpartition(":")[2]].append(resource.inputs)
    return objects


def rejections(pod, rules):
    """Yield the reasons for which these rules reject a pod. Where there is no rule, everything is admitted."""
    [container], security = pod["containers"], pod["securityContext"]
    if rules.get("users") == "those of the namespace" or (rules.get("users") and not security["runAsUser"]):
        yield f"user {security['runAsUser']} is refused"
    min_cpu = rules.get("cpuWithAntiAffinity", "0") if "affinity" in pod else "0"
    if parse_quantity(container["resources"]["requests"]["cpu"]) < parse_quantity(min_cpu):
        yield f"an anti-affinity needs {min_cpu} of CPU"
    values_of_pod = {
        "capabilities": container["securityContext"]["capabilities"].get("add", []),
        "seccomp": [security["seccompProfile"]["type"]],
        "volumes": [kind for volume in pod.get("volumes", []) for kind in volume if kind != "name"],
    }
    for rule, values in values_of_pod.items():
        if rejected := {*values} - {*rules.get(rule, values)}:
            yield f"{rule} {rejected} are refused"
