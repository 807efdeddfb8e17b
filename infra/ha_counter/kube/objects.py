"""The live objects of a deployment, as the program's checks and the command `ha-counter` read them."""

import re

from ha_counter.kube.cluster import Cluster, Object

# The label on all objects that the program creates, and on their pods.
PART_OF = {"app.kubernetes.io/part-of": "ha-counter"}
PART_OF_SELECTOR = "app.kubernetes.io/part-of=ha-counter"

_API_VERSIONS = {
    **dict.fromkeys(("Deployment", "StatefulSet"), "apps/v1"),
    **dict.fromkeys(("Role", "RoleBinding"), "rbac.authorization.k8s.io/v1"),
}


def named(kind: str, namespace: str, name: str) -> Object:
    """Return a reference to an object: only its API version, kind, namespace and name."""
    metadata = {"namespace": namespace, "name": str(name)} if namespace else {"name": name}
    return {"apiVersion": _API_VERSIONS.get(kind, "v1"), "kind": kind, "metadata": metadata}


def namespace_object(name: str) -> Object:
    return named("Namespace", "", name)


def record_object(namespace: str) -> Object:
    """Return a reference to the record, the ConfigMap with the controller's decisions and the manual requests."""
    return named("ConfigMap", namespace, "etcd-cluster")


def stateful_set(namespace: str) -> Object:
    """Return a reference to the StatefulSet of the etcd members."""
    return named("StatefulSet", namespace, "etcd")


def members_config(namespace: str) -> Object:
    """Return a reference to the ConfigMap with the number of members and their URLs."""
    return named("ConfigMap", namespace, "etcd-config")


def selector_of(workload: str) -> str:
    """Return the label selector for one of our workloads. It excludes foreign workloads with the same name."""
    return f"app.kubernetes.io/name={workload},{PART_OF_SELECTOR}"


def is_part_of_counter(live: Object | None) -> bool:
    """Return whether an object exists, and was created by any stack of this program."""
    return live is not None and PART_OF.items() <= live["metadata"].get("labels", {}).items()


def list_pods(cluster: Cluster, namespace: str, selector: str) -> list[Object]:
    """Return the selected pods, except terminated ones, which an eviction or a node's shutdown leaves behind."""
    pods = cluster.list("v1", "Pod", namespace, selector)
    return [pod for pod in pods if pod.get("status", {}).get("phase") not in ("Failed", "Succeeded")]


def volume_claims(cluster: Cluster, namespace: str | None, workload: str = "etcd") -> list[Object]:
    """Return a workload's volume claims, sorted by ordinal. The claims outlive their stack."""
    claims = cluster.list("v1", "PersistentVolumeClaim", namespace, f"app.kubernetes.io/name={workload}")
    return sorted(
        (claim for claim in claims if re.fullmatch(rf"data-{workload}-\d+", claim["metadata"]["name"])), key=_number
    )


def member_count(claims: list[Object]) -> int:
    """Return how many members had these volumes.

    The number of members is always odd, and ordinals start at 0. So if the highest ordinal is odd, there was one more
    member, whose volume was lost.
    """
    return (_number(claims[-1]) + 1) | 1


def _number(claim: Object) -> int:
    return int(claim["metadata"]["name"].rpartition("-")[2])


def variables_of(pod: Object) -> dict[str, str | None]:
    """Return the environment variables of a pod or a pod template."""
    containers = pod["spec"]["containers"]
    return {variable["name"]: variable.get("value") for each in containers for variable in each.get("env", [])}
