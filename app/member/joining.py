"""The first run of a joining member's etcd, which lasts only until the leader's data are on the volume.

If that etcd went on to index the data, it would retry `publishV3` (etcdserver/server.go) in a busy loop meanwhile,
because it is more than 5,000 Raft log entries behind. That doubles or triples the time, and fills the memory. An etcd
that starts with the data indexes them before it publishes.

Killing etcd is safe, because it recovers as after any crash, and because a learner is not part of the quorum.
"""

import subprocess
import sys
from collections.abc import Sequence

from member.command import environment_without_log_settings

# etcd logs the first message when it has synced the leader's Raft snapshot. The leader of a new cluster sends its Raft
# log instead, and the second message then says that the member has applied it.
_HAS_DATA_MESSAGES = (b'"restoring mvcc store"', b'"published local member to cluster through raft"')


def receive_data(command: Sequence[str]) -> None:
    """Run etcd until it has the leader's data. Raises CalledProcessError if etcd exits before that, and OSError."""
    with subprocess.Popen(command, stderr=subprocess.PIPE, env=environment_without_log_settings()) as etcd:
        assert etcd.stderr is not None
        try:
            for line in etcd.stderr:
                sys.stderr.buffer.write(line)
                sys.stderr.buffer.flush()
                if any(message in line for message in _HAS_DATA_MESSAGES):
                    return
            raise subprocess.CalledProcessError(etcd.wait(), command)
        finally:
            etcd.kill()
