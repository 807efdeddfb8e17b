"""A check for an etcd StatefulSet that was scaled to 0. Neither Pulumi nor the controller scales it up again."""

from ha_counter.kube.cluster import Cluster
from ha_counter.kube.objects import member_count, stateful_set, volume_claims


def problems(cluster: Cluster, namespace: str, flags: str) -> list[str]:
    """Return a warning if etcd is scaled to 0. Raises CommandError.

    `flags` are the kubectl flags that select the context and the namespace.
    """
    members = cluster.get(stateful_set(namespace))
    if members is None or members.get("spec", {}).get("replicas") != 0:
        return []
    # Every member that has a volume must start, even if the config now asks for fewer. The controller then adds or
    # removes members to match the config.
    claims = volume_claims(cluster, namespace)
    return [
        "etcd is scaled to 0, so nothing is counted. To start it, run `kubectl scale statefulset etcd "
        f"--replicas={member_count(claims) if claims else 1} {flags}`. If the other workloads are scaled to 0, too, "
        "then run `pulumi up --refresh`"
    ]
