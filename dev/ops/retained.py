"""The objects that outlive a deployment in its cluster: two namespaces, their volumes, and the controller's record."""

import json

from ha_counter.checks.ownership import find_owner
from ha_counter.kube.cluster import Object, describe
from ha_counter.kube.objects import is_part_of_counter, namespace_object, record_object, volume_claims
from local.layout import Layout
from ops.stack_config import StackConfig
from tools import files
from tools.kube.kube import Kube

# The common prefix of our field managers: the built-in engine's, and the one that infra/ sets for the Pulumi CLI.
FIELD_MANAGER_PREFIX = "ha-counter"

# Kubernetes creates these in every namespace.
DEFAULT_OBJECTS = {("ConfigMap", "kube-root-ca.crt"), ("ServiceAccount", "default")}


def namespaces(kube: Kube, config: StackConfig) -> list[str]:
    """Return a deployment's namespaces, in deletion order.

    The NFS server's namespace is included only if a deployment wrote to it or has a volume there. It is left out if it
    contains a record or member volumes, because it is then the main namespace of another deployment whose name happens
    to end in `-nfs`.
    """
    namespace = config["namespace"]
    if not config.creates_namespace:
        return [namespace]
    nfs_namespace = f"{namespace}-nfs"
    has_our_fields = any(manager.startswith(FIELD_MANAGER_PREFIX) for manager in _field_managers(kube, nfs_namespace))
    is_ours = (
        (has_our_fields or (kube.get(record_object(namespace)) and volume_claims(kube, nfs_namespace, "nfs")))
        and not kube.get(record_object(nfs_namespace))
        and not volume_claims(kube, nfs_namespace)
    )
    return [namespace, nfs_namespace] if is_ours else [namespace]


def all_namespaces(kube: Kube) -> list[str]:
    """Return the namespaces with member volumes. Several stacks may share a cluster, each in its own namespace."""
    return sorted({claim["metadata"]["namespace"] for claim in volume_claims(kube, None)})


def save_owners(layout: Layout, kube: Kube) -> None:
    """Save the namespaces with member volumes, and their owners, because a stopped cluster can't be queried."""
    owners = {namespace: find_owner(kube, namespace) for namespace in all_namespaces(kube)}
    files.write(layout.state_folder / "deployments.json", json.dumps(owners))


def saved_owners(layout: Layout) -> dict[str, str | None]:
    """Return the namespaces and owners that were saved last. Earlier releases saved a list of namespaces."""
    file = layout.state_folder / "deployments.json"
    saved = json.loads(file.read_text(encoding="utf-8")) if file.exists() else {}
    return saved if isinstance(saved, dict) else dict.fromkeys(saved)


def retained_objects(kube: Kube, namespace: str) -> list[Object]:
    """Return the objects that a deployment may leave in a namespace.

    Delete them all together, because the record describes the data on the volumes.
    """
    return [
        *(claim for workload in ("etcd", "nfs", "etcd-backup") for claim in volume_claims(kube, namespace, workload)),
        record_object(namespace),
    ]


def other_field_managers(kube: Kube, namespace: str) -> list[str]:
    """Return the namespace's field managers other than ours, or an empty list if the namespace does not exist.

    A namespace with other field managers must not be deleted, because the API server does not record which manager
    created it.
    """
    return sorted(
        manager for manager in _field_managers(kube, namespace) if not manager.startswith(FIELD_MANAGER_PREFIX)
    )


def other_objects(kube: Kube, namespace: str) -> list[str]:
    """Return the objects in the namespace that neither belong to the deployment nor exist in every namespace."""
    own = {describe(item) for item in retained_objects(kube, namespace)}
    return sorted(
        describe(item)
        for item in kube.list_all(namespace)
        if describe(item) not in own
        and not is_part_of_counter(item)
        and "ownerReferences" not in item["metadata"]  # created for another object, and deleted with it
        and (item["kind"], item["metadata"]["name"]) not in DEFAULT_OBJECTS
    )


def _field_managers(kube: Kube, namespace: str) -> set[str]:
    """Return the field managers of the namespace itself, without those that wrote only to its subresources.

    Kubernetes' controllers write only to subresources, like the status.
    """
    live = kube.get(namespace_object(namespace))
    if live is None:
        return set()
    entries = live["metadata"].get("managedFields", [])
    return {entry["manager"] for entry in entries if not entry.get("subresource")} or {"an unknown client"}
