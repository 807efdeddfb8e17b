"""Changes the size of a volume claim, or of the claims that a StatefulSet creates."""

import re
import time
from http import HTTPStatus

from ha_counter.kube.cluster import Cluster, Object, RefusedError, describe

# Pulumi's provider takes over the fields of a manager with this name, so it can still remove them later.
_FIELD_MANAGER = "pulumi-kubernetes"

# Seconds to wait until Kubernetes has released a deleted StatefulSet's pods, and the polling interval.
_DELETION_TIMEOUT = 300.0
_POLL_INTERVAL = 0.5

# The error from a quota that is used up exactly. It admits the new StatefulSet once the old one is deleted.
_QUOTA_USED_UP = re.compile(r"used: (count/statefulsets\.apps=\w+), limited: \1\b")


def resize(cluster: Cluster, live: Object, size: str, *, dry_run: bool = False) -> None:
    """Give a claim or a StatefulSet this size. Raises RefusedError if the API server refuses, and CommandError."""
    if live["kind"] == "StatefulSet":
        (_try_to_recreate if dry_run else _recreate)(cluster, live, size)
    else:
        cluster.patch(live, {"spec": {"resources": {"requests": {"storage": size}}}}, _FIELD_MANAGER, dry_run=dry_run)


def _recreate(cluster: Cluster, stateful_set: Object, size: str) -> None:
    """Replace a StatefulSet with one whose claim template has this size. The pods keep running, and it adopts them."""
    path, subject = cluster.path_of(stateful_set), describe(stateful_set)
    # Copy the deleted object, because the controller may have scaled the StatefulSet since it was read.
    deleted = cluster.request("DELETE", path, subject, {"propagationPolicy": "Orphan"})
    deadline = time.monotonic() + _DELETION_TIMEOUT
    while cluster.get(deleted) is not None and time.monotonic() < deadline:
        time.sleep(_POLL_INTERVAL)
    while True:
        try:
            cluster.request("POST", _creation_path(path), subject, _with_size(deleted, size))
            break
        except RefusedError as error:  # Kubernetes updates a quota's usage some time after a deletion
            if not _QUOTA_USED_UP.search(str(error)) or time.monotonic() > deadline:
                raise
            time.sleep(_POLL_INTERVAL)
    cluster.patch(deleted, {"metadata": {"managedFields": deleted["metadata"]["managedFields"]}}, _FIELD_MANAGER)


def _try_to_recreate(cluster: Cluster, stateful_set: Object, size: str) -> None:
    """Have the API server check that the account's permissions and the cluster's policies allow `_recreate`."""
    path, subject = cluster.path_of(stateful_set), describe(stateful_set)
    # The API server ignores a DELETE's query parameters if it has a body.
    cluster.request("DELETE", path, subject, {"propagationPolicy": "Orphan", "dryRun": ["All"]})
    try:
        cluster.request("POST", f"{_creation_path(path)}&dryRun=All", subject, _with_size(stateful_set, size))
    except RefusedError as error:
        # The old StatefulSet still exists. The API server checks quotas and the name only after everything else.
        if error.status != HTTPStatus.CONFLICT and not _QUOTA_USED_UP.search(str(error)):
            raise


def _creation_path(path: str) -> str:
    return f"{path.rpartition('/')[0]}?fieldManager={_FIELD_MANAGER}"


def _with_size(live: Object, size: str) -> Object:
    """Return a new StatefulSet that differs from a live one only in the size of its volumes."""
    [template] = live["spec"]["volumeClaimTemplates"]
    template = {**template, "spec": {**template["spec"], "resources": {"requests": {"storage": size}}}}
    return {
        "apiVersion": live["apiVersion"],
        "kind": live["kind"],
        "metadata": {key: live["metadata"].get(key) for key in ("namespace", "name", "labels", "annotations")},
        "spec": {**live["spec"], "volumeClaimTemplates": [template]},
    }
