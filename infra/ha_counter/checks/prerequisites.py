"""Checks for problems that a cluster would report late or never.

They run first, because some settings can't be changed after the first deployment.
"""

import re
from collections.abc import Iterator, Sequence

import pulumi

from ha_counter.checks import node_networks, scheduling
from ha_counter.checks.preview import blocking_problems
from ha_counter.config.settings import Settings
from ha_counter.kube.cluster import Cluster, Object
from ha_counter.kube.image_loader import loader_command
from ha_counter.kube.objects import member_count, named, stateful_set, volume_claims

DEFAULT_CLASS = "storageclass.kubernetes.io/is-default-class"

# The CSI drivers that replaced Kubernetes' in-tree volume plugins, which old StorageClasses still name.
_CSI_DRIVERS = {
    "kubernetes.io/aws-ebs": "ebs.csi.aws.com",
    "kubernetes.io/azure-disk": "disk.csi.azure.com",
    "kubernetes.io/gce-pd": "pd.csi.storage.gke.io",
}
_STORAGE_CLASS_HINT = (
    "on EKS, the add-on aws-ebs-csi-driver creates one with `defaultStorageClass.enabled`; for EKS Auto Mode, see "
    "https://docs.aws.amazon.com/eks/latest/userguide/create-storage-class.html; elsewhere, Rancher's "
    "local-path-provisioner provides one"
)

# The driver of EKS Auto Mode. Its nodes run Bottlerocket, and may not exist yet.
_AUTO_MODE_DRIVER = "ebs.csi.eks.amazonaws.com"

# `osImage` prefixes of operating systems that never have an NFS client. "K3s" is the node image of k3d. Plain k3s
# reports the host's operating system instead.
_SYSTEMS_WITHOUT_NFS = ("Bottlerocket", "K3s")


def check_cluster(cluster: Cluster, settings: Settings) -> list[str]:
    """Return warnings about problems that do not prevent the deployment.

    Raises pulumi.RunError with all problems that do prevent it, and how to fix each one.
    """
    # An account that is limited to one namespace normally can't list these kinds, so the checks that need them are
    # skipped.
    list_all = cluster.list if settings["create_namespace"] else cluster.list_if_permitted
    all_nodes = list_all("v1", "Node")
    storage_classes = list_all("storage.k8s.io/v1", "StorageClass")
    csi_drivers = list_all("storage.k8s.io/v1", "CSIDriver")
    priority_classes = list_all("scheduling.k8s.io/v1", "PriorityClass") if settings["priority_class_name"] else None

    nodes = scheduling.node_filter(settings).usable(all_nodes or [])
    drivers = {*_CSI_DRIVERS.values()} if csi_drivers is None else {each["metadata"]["name"] for each in csi_drivers}
    scheduling_problems, scheduling_warnings = (
        ([], []) if all_nodes is None else scheduling.check(cluster, settings, all_nodes)
    )
    missing_objects = [
        *_service_account_problems(settings, cluster),
        *(() if storage_classes is None else _storage_problems(settings, cluster, storage_classes, drivers)),
        *_nfs_problems(settings, nodes, drivers),
        *(() if priority_classes is None else _priority_problems(settings, priority_classes)),
    ]
    if problems := [
        *blocking_problems(missing_objects),
        *_delivery_problems(settings),
        *_member_problems(settings, cluster),
        *scheduling_problems,
    ]:
        name = f"context {settings['context']!r}" if settings["context"] else "the cluster"
        raise pulumi.RunError("\n  ".join([f"{name} is not ready for the deployment:", *problems]))
    return [
        *scheduling_warnings,
        *_nfs_client_warnings(settings, cluster, nodes),
        *node_networks.warnings(settings, nodes),
    ]


def _storage_problems(
    settings: Settings, cluster: Cluster, storage_classes: Sequence[Object], drivers: set[str]
) -> Iterator[str]:
    """Yield a problem for each missing StorageClass of a volume that does not exist yet.

    The claims would stay pending forever, and the class can't be changed once the stack is deployed.
    """
    class_names = dict(_needed_classes(settings, cluster))
    classes = {
        item["metadata"]["name"]: item["metadata"]
        for item in storage_classes
        if _CSI_DRIVERS.get(item["provisioner"], item["provisioner"]) not in {*_CSI_DRIVERS.values()} - drivers
    }
    if class_names and not classes:
        yield f"storage: there is no StorageClass with a driver: {_STORAGE_CLASS_HINT}"
        return
    has_default = any(metadata.get("annotations", {}).get(DEFAULT_CLASS) == "true" for metadata in classes.values())
    for key, name in class_names.items():
        if name and name not in classes:
            yield f"storage: there is no StorageClass {name!r} with a driver; set {key} to one of {sorted(classes)}"
        if not name and not has_default:
            yield f"storage: no StorageClass with a driver is the default; set {key} to one of {sorted(classes)}"


def _needed_classes(settings: Settings, cluster: Cluster) -> Iterator[tuple[str, str]]:
    """Yield the config key and value of each StorageClass setting whose volumes don't exist yet."""

    def has_volumes(namespace: str, workload: str) -> bool:
        return any(claim["spec"].get("volumeName") for claim in volume_claims(cluster, namespace, workload))

    namespace, snapshot_volume = settings["namespace"], settings["snapshot_volume"]
    if not has_volumes(namespace, "etcd"):
        yield "etcdStorageClass", settings["etcd_storage_class"]
    if (snapshot_volume == "server" and not has_volumes(f"{namespace}-nfs", "nfs")) or (
        snapshot_volume == "claim" and not settings["snapshot_claim"] and not has_volumes(namespace, "etcd-backup")
    ):
        yield "snapshotStorageClass", settings["snapshot_storage_class"]


def _nfs_problems(settings: Settings, nodes: list[Object], drivers: set[str]) -> Iterator[str]:
    """Yield a problem if no node can mount NFS.

    The backup service would wait for its volume forever, and the members would wait for the backup service.
    """
    systems = {node["status"]["nodeInfo"]["osImage"] for node in nodes}
    if not nodes and _AUTO_MODE_DRIVER in drivers:
        systems = {"Bottlerocket"}
    if _mounts_nfs(settings) and systems and all(system.startswith(_SYSTEMS_WITHOUT_NFS) for system in systems):
        yield f"nodes: {', '.join(sorted(systems))} can't mount NFS; set snapshotVolume to claim"


def _nfs_client_warnings(settings: Settings, cluster: Cluster, nodes: list[Object]) -> Iterator[str]:
    """Yield a warning if nodes may lack an NFS client, unless the stack already runs.

    k3s and RKE2 use the host's NFS client, and many distributions don't install one by default.
    """
    info = [node["status"]["nodeInfo"] for node in nodes]
    systems = {each["osImage"] for each in info if re.search(r"\+(k3s|rke2)", each["kubeletVersion"])}
    if systems and _mounts_nfs(settings) and not cluster.get(stateful_set(settings["namespace"])):
        yield (
            f"nodes with {', '.join(sorted(systems))} may lack an NFS client: install nfs-common (Debian, Ubuntu) or "
            "nfs-utils on each, or set snapshotVolume to claim"
        )


def _mounts_nfs(settings: Settings) -> bool:
    return settings["snapshot_volume"] in ("server", "export")


def _priority_problems(settings: Settings, priority_classes: Sequence[Object]) -> Iterator[str]:
    """Yield a problem if the PriorityClass is missing. An update would delete pods, and fail to recreate them."""
    name, names = settings["priority_class_name"], sorted(each["metadata"]["name"] for each in priority_classes)
    if name not in names:
        yield f"priority: there is no PriorityClass {name!r}; create it, or set priorityClassName to one of {names}"


def _service_account_problems(settings: Settings, cluster: Cluster) -> Iterator[str]:
    """Yield a problem if the backup service's ServiceAccount is missing. An update would leave it without a pod."""
    name, namespace = settings["offsite_service_account"], settings["namespace"]
    if name and cluster.get(named("ServiceAccount", namespace, name)) is None:
        yield (
            f"offsiteServiceAccount is {name!r}, but namespace {namespace} has no such ServiceAccount; create it as "
            "docs/durability.md#without-an-access-key shows"
        )


def _delivery_problems(settings: Settings) -> Iterator[str]:
    """Yield a problem if images can't be loaded into the cluster, so that the user doesn't wait for a build first."""
    if settings["image_delivery"] == "load":
        try:
            loader_command(settings["context"], settings["kubeconfig"])
        except RuntimeError as error:
            yield f"images: {error}"


def _member_problems(settings: Settings, cluster: Cluster) -> Iterator[str]:
    """Yield a problem if the number of members has changed since the deployment was taken down.

    The newest increments may be on any of the retained volumes, so all previous members must start again.
    """
    namespace, members = settings["namespace"], settings["etcd_members"]
    claims = volume_claims(cluster, namespace)
    if claims and members != member_count(claims) and not cluster.get(stateful_set(namespace)):
        yield (
            f"volumes: etcdMembers is {members}: it must be {member_count(claims)} for this `up`, "
            f"because namespace {namespace} still has volumes from that many members; change it afterwards"
        )
