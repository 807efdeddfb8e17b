"""The data that a deployment can continue its count from, as far as the cluster shows them."""

from enum import Enum, auto

from ha_counter.checks.volumes import namespace_of
from ha_counter.config.settings import Settings
from ha_counter.kube.cluster import Cluster, Object
from ha_counter.kube.objects import named, volume_claims
from ha_counter.names import Workload


class Remains(Enum):
    COUNT = auto()  # members' volumes, or replicas that remember the count
    BACKUP = auto()  # only snapshots or a bucket, which may lack the last increments, or be empty
    NOTHING = auto()


def find_remains(cluster: Cluster, settings: Settings) -> Remains:
    """Return the most recent data that may have a count. Raises CommandError."""
    namespace = settings["namespace"]
    if any(map(_stays, volume_claims(cluster, namespace))):
        return Remains.COUNT
    replicas = cluster.get(named("Deployment", namespace, "counter-deployment"))
    if replicas and _stays(replicas) and replicas.get("status", {}).get("replicas"):
        return Remains.COUNT
    return Remains.BACKUP if _may_have_backup(cluster, settings) else Remains.NOTHING


def _may_have_backup(cluster: Cluster, settings: Settings) -> bool:
    volume = settings["snapshot_volume"]
    if volume == "none":
        return False
    if volume == "export" or settings["offsite_url"]:
        return True  # only the backup service can look into these
    workload = Workload.NFS if volume == "server" else Workload.BACKUP
    name = settings["snapshot_claim"] or f"data-{workload}-0"
    return _stays(cluster.get(named("PersistentVolumeClaim", namespace_of(workload, settings["namespace"]), name)))


def _stays(live: Object | None) -> bool:
    """Return whether an object exists, and is not being deleted."""
    return live is not None and "deletionTimestamp" not in live["metadata"]
