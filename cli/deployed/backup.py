"""Calls to the backup service from this machine. The commands are in `app/backup/commands.py`."""

from functools import partial

from backup import commands
from backup.commands import TIMEOUT, Call
from ha_counter.config.sizing import start_seconds_of
from ha_counter.errors import CommandError
from ha_counter.kube.objects import stateful_set
from tools.kube.kube import Kube
from tools.kube.pod_http import call_workload

# Timeout for the final snapshot, in seconds, plus the time that a member needs to read its data. After it, `make down`
# continues without the snapshot.
_LAST_SNAPSHOT_TIMEOUT = 60.0


def backup_client(kube: Kube, namespace: str, timeout: float = TIMEOUT) -> Call:
    """Return a function that calls the backup service over HTTP. The function raises CommandError if a call fails."""
    return partial(call_workload, kube, namespace, "etcd-backup", 8080, timeout=timeout)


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
