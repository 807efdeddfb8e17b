"""A member's preStop hook. Kubernetes runs `python -m member.pre_stop` in the container, and then stops etcd.

The hook waits until the other members form a quorum without this member, which keeps serving in the meantime. If this
member is the leader, the backup service then takes a snapshot, which contains all acknowledged increments.
"""

import json
import os
import signal
import time
from pathlib import Path

from member.messages import CONTROLLER_TIMEOUT
from member.settings import MemberSettings
from service import web
from service.environment import parse_environment

# Maximum time to delay the stop, in seconds. It gives the controller time to replace a member that is down, and the
# replacement time to get its data.
MAX_DELAY = 60

# Timeout for the snapshot, in seconds, so that the snapshot does not hold up the stop.
_SNAPSHOT_TIMEOUT = 8

_RETRY_INTERVAL = 0.5

# The container's log: the standard output of its first process, etcd. Kubernetes shows a hook's own output only if the
# hook fails.
_LOG = Path("/proc/1/fd/1")


def main() -> None:
    member = parse_environment(MemberSettings, os.environ)
    # If a step hangs, SIGALRM terminates this program.
    signal.alarm(MAX_DELAY + int(CONTROLLER_TIMEOUT))
    _write_to_log(wait_for_permission(member))
    signal.alarm(_SNAPSHOT_TIMEOUT)
    _write_to_log(request_snapshot(member))


def wait_for_permission(member: MemberSettings) -> str:
    """Wait for the controller's permission to stop, or for a timeout. Returns why the wait ended, for the log."""
    url = f"{member.controller_url}/members/{member.number}/stop?pod={member.pod_uid}"
    started_at = last_answer_at = time.monotonic()
    while time.monotonic() - started_at < MAX_DELAY:
        try:
            if json.loads(web.call(url, CONTROLLER_TIMEOUT, member.identity, b""))["may_stop"]:
                return "the controller allows the stop"
            last_answer_at = time.monotonic()
        except web.WebError as error:
            if time.monotonic() - last_answer_at > CONTROLLER_TIMEOUT:
                return f"the controller does not answer: {error}"
            time.sleep(_RETRY_INTERVAL)
    return f"no other member has come back within {MAX_DELAY} s"


def request_snapshot(member: MemberSettings) -> str:
    """Request a snapshot, which the backup service takes only if this member is the leader. Returns a log message."""
    if not member.backup_url:
        return "no snapshot: no backup service is configured"
    url = f"{member.backup_url}/snapshots?reason=stop&leader={member.name}"
    try:
        snapshot = json.loads(web.call(url, _SNAPSHOT_TIMEOUT - 1, member.identity, b""))
    except web.WebError as error:
        return f"no snapshot: {error}"
    return f"snapshot {snapshot['name']} is saved, with count {snapshot['count']}"


def _write_to_log(text: str) -> None:
    """Write to the container's log."""
    # Without O_NONBLOCK, the write would block the stop if no process reads the log.
    os.write(os.open(_LOG, os.O_WRONLY | os.O_APPEND | os.O_NONBLOCK), f"before stop: {text}\n".encode())


if __name__ == "__main__":
    main()
