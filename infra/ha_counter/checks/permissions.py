"""Checks that the cluster and the account's permissions suit the setting `createNamespace`."""

from http import HTTPStatus

from ha_counter.kube.cluster import Cluster, RefusedError
from ha_counter.kube.objects import namespace_object


def describe_missing_permission(cluster: Cluster, namespace: str) -> str:
    """Return why the account can't deploy with `createNamespace` true, or "" if it can. Raises CommandError."""
    # Both engines create objects with a server-side apply, which is a patch.
    if cluster.can_i(verb="patch", resource="namespaces", name=namespace, namespace=namespace):
        return ""
    return (
        f"Your account lacks permission to create or change the namespace {namespace}. If you have been given a "
        "namespace, set `namespace` to its name, `createNamespace` to false, and `snapshotVolume` to claim "
        "(docs/operations.md#with-only-one-namespace)"
    )


def describe_missing_namespace(cluster: Cluster, namespace: str) -> str:
    """Return why the account can't deploy with `createNamespace` false, or "" if it can. Raises CommandError."""
    try:
        if cluster.get(namespace_object(namespace)):
            return ""
        reason = "does not exist"
    except RefusedError as error:
        if error.status != HTTPStatus.FORBIDDEN:
            raise
        reason = "does not exist, or your account lacks permission to `get` it"
    return (
        f"The namespace {namespace} {reason}. Since `createNamespace` is false, set "
        "`namespace` to one that you have been given, or ask an administrator to create it"
    )
