"""The check for a member whose revision has diverged from the other members'.

Each member evaluates a transaction's condition on its own data, and our conditions compare revisions. So if damage
changes the outcome of one transaction on one member, the later ones differ there, too. That member stays healthy and
ready, and etcd's corruption check skips members that lack the compacted revision.

Different revisions in the members' statuses prove nothing, because a member may lag. But a linearizable read never
returns a lower revision than an earlier one, whichever members answer.
"""

import logging
import threading
from collections.abc import Mapping
from contextlib import suppress

from controller.facts import Facts
from controller.members import Members
from etcd.errors import EtcdError
from etcd.status import Status

_log = logging.getLogger(__name__)


class RevisionCheck:
    """Compares the voters' revisions in a thread, because a member may hang. Not thread-safe."""

    def __init__(self, members: Members) -> None:
        self._members = members
        self._thread: threading.Thread | None = None

    def run(self, facts: Facts) -> None:
        """Start a comparison if the voters report different revisions, unless one is running, or an alarm stands."""
        if facts.quorum is None or facts.quorum.corrupt or (self._thread is not None and self._thread.is_alive()):
            return
        voters = facts.voter_statuses
        if len({each.revision for each in voters.values()}) > 1:
            self._thread = threading.Thread(target=self._compare, args=(voters,), name="compare-revisions", daemon=True)
            self._thread.start()

    def _compare(self, voters: Mapping[int, Status]) -> None:
        """Raise an alarm if the revisions have diverged. It names no member, so `HashComparison` takes over."""
        earlier = self._read_revisions(voters)
        later = self._read_revisions(voters)
        if not earlier or not later or min(later.values()) >= max(earlier.values()):
            return
        _log.warning("raising the alarm CORRUPT, because the members' revisions diverge: %s, then %s", earlier, later)
        try:
            self._members.client_of(min(later)).raise_alarm("CORRUPT", 0)
        except EtcdError as error:
            _log.warning("can't raise the alarm CORRUPT, will retry: %s", error)

    def _read_revisions(self, voters: Mapping[int, Status]) -> dict[int, int]:
        """Return the revision of each voter that answers, unless it was replaced or restored since its status."""
        revisions = {}
        for member, status in voters.items():
            with suppress(EtcdError):
                header = self._members.client_of(member).read_header()
                if (header.cluster_id, header.member_id) == (status.cluster, status.member):
                    revisions[member] = header.revision
        return revisions
