"""Namespace ownership. The owning stack is named on the controller's record, which lasts as long as the count.

Stack state can't identify the owner, because every stack adopts the namespace and the record into its own state.
"""

import pulumi

from ha_counter.kube.cluster import Cluster
from ha_counter.kube.objects import is_part_of_counter, named, record_object, stateful_set

# The annotation on the record that names the owner, as PROJECT/STACK.
OWNER_ANNOTATION = "ha-counter/owner"

# The label that `ENGINE=local` gives to all objects that don't outlive their stack.
STACK_LABEL = "ha-counter/stack"

# Placeholder for the owner of a running deployment that an earlier release created without `ENGINE=local`.
UNKNOWN_OWNER = "unknown"


def own_name() -> str:
    """Return the current stack's name, in the form that the owner annotation uses."""
    return f"{pulumi.get_project()}/{pulumi.get_stack()}"


def find_owner(cluster: Cluster, namespace: str) -> str | None:
    """Return the stack that owns a namespace, or None if no object there indicates an owner."""
    record = cluster.get(record_object(namespace))
    if record and (owner := record["metadata"].get("annotations", {}).get(OWNER_ANNOTATION)):
        return str(owner)
    members = cluster.get(stateful_set(namespace))
    if members and is_part_of_counter(members):
        stack = members["metadata"]["labels"].get(STACK_LABEL)
        return f"ha-counter/{stack}" if stack else UNKNOWN_OWNER
    # An NFS server's namespace has no record. It belongs to the deployment whose snapshots it keeps.
    if namespace.endswith("-nfs") and cluster.get(named("PersistentVolumeClaim", namespace, "data-nfs-0")):
        return find_owner(cluster, namespace.removesuffix("-nfs"))
    return None


def describe_conflict(namespace: str, owner: str, stack: str, kubectl: str) -> str:
    """Return the error message for a namespace that `stack` does not own.

    `kubectl` is the beginning of a kubectl command line, with the flags that select the cluster.
    """
    owner_in_words = "a stack of an earlier release" if owner == UNKNOWN_OWNER else f"stack {owner}"
    return (
        f"The namespace {namespace} belongs to {owner_in_words}, not to {stack}, so nothing was changed. Give this "
        "stack another `namespace`.\n"
        "If you have only renamed that stack, run the command below. With a bucket, also set `offsiteFormerOwner` to "
        "the old PROJECT/STACK, or the uploads stop. To take over another stack's deployment, first stop it as "
        'described under "Stacks and namespaces" in docs/pulumi.md.\n'
        f"  {kubectl} --namespace {namespace} annotate --overwrite configmap etcd-cluster {OWNER_ANNOTATION}={stack}"
    )
