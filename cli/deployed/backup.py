"""Calls to the backup service from this machine. The commands are in `app/backup/commands.py`."""

from collections.abc import Mapping
from functools import partial
from typing import Any

from backup import commands
from backup.commands import TIMEOUT, Call
from cli.deployment import Deployment
from ha_counter.config.sizing import start_seconds_of
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Object
from ha_counter.kube.objects import named, stateful_set, variables_of
from tools.kube.kube import Kube
from tools.kube.pod_http import call_workload

# Timeout for the final snapshot, in seconds, plus the time that a member needs to read its data. After it, `make down`
# continues without the snapshot.
_LAST_SNAPSHOT_TIMEOUT = 60.0

# Timeout for the bucket's status, in seconds. It is short, because a restore must work even if the service hangs.
_OVERVIEW_TIMEOUT = 10.0


def backup_client(kube: Kube, namespace: str, timeout: float = TIMEOUT) -> Call:
    """Return a function that calls the backup service over HTTP. The function raises CommandError if a call fails."""
    return partial(call_workload, kube, namespace, "etcd-backup", 8080, timeout=timeout)


def bucket_status(deployment: Deployment) -> Mapping[str, Any]:
    """Return the backup service's bucket status, or {} if no bucket is configured. Raises CommandError."""
    try:
        overview = commands.overview(backup_client(deployment.kube, deployment.namespace, _OVERVIEW_TIMEOUT))
    except CommandError:
        if _workload(deployment) is None:
            return {}
        raise
    return overview["offsite"] or {}


def has_writable_bucket(deployment: Deployment) -> bool:
    """Return whether the backup service is configured to write to a bucket. The service need not answer."""
    workload = _workload(deployment)
    variables = variables_of(workload["spec"]["template"]) if workload else {}
    return "OFFSITE_URL" in variables and "OFFSITE_READ_ONLY" not in variables


def _workload(deployment: Deployment) -> Object | None:
    return deployment.kube.get(named("Deployment", deployment.namespace, "etcd-backup"))


def take_last_snapshot(kube: Kube, namespace: str) -> bool:
    """Take a snapshot before the namespace's deployment is deleted, if there is a deployment. Warn if that fails.

    Return whether the snapshot was taken.
    """
    members = kube.get(stateful_set(namespace))
    if members is None:
        return False
    timeout = _LAST_SNAPSHOT_TIMEOUT + start_seconds_of(members)
    try:
        snapshot = commands.take_snapshot(backup_client(kube, namespace, timeout), "down")
    except CommandError as error:
        print(f"warning: no snapshot of the current data was taken: {error}")
        return False
    print(f"snapshot {snapshot['name']} is saved: {commands.describe_count(snapshot)}")
    return True
