"""etcd maintenance while there is a quorum: setting up users, comparing data, clearing alarms, and freeing space."""

import logging
import threading
import time
from contextlib import suppress

from controller.corruption import HashComparison
from controller.facts import Facts, QuorumFacts
from controller.members import Members
from controller.metrics import Metrics
from controller.revision_check import RevisionCheck
from controller.users import set_up_users
from etcd.errors import CompactedError, EtcdError
from member.addresses import member_name

_log = logging.getLogger(__name__)

# Minimum interval between attempts to free space, in seconds.
_FREE_SPACE_INTERVAL = 30.0

# A NOSPACE alarm is cleared once every member's database file is smaller than this fraction of its quota.
_MAX_FILE_SHARE = 0.9


class Maintenance:
    """Runs etcd's maintenance tasks. Not thread-safe."""

    def __init__(self, members: Members, metrics: Metrics) -> None:
        self._members = members
        self._metrics = metrics
        self.revision_check = RevisionCheck(members)
        self._hash_comparison = HashComparison(members)
        self._thread: threading.Thread | None = None
        self._last_free_space_run = 0.0
        self._cluster_with_users = 0  # the ID of the last cluster in which users were set up

    def run(self, facts: Facts) -> None:
        """Run the maintenance tasks that are due. A task that fails is retried after the next observation."""
        quorum, leader = facts.quorum, facts.leader
        if quorum is None or leader is None or (self._thread is not None and self._thread.is_alive()):
            return
        try:
            client = self._members.client_of(leader)
            if self._members.has_tls and self._cluster_with_users != quorum.cluster_id:
                set_up_users(client.auth)
                self._cluster_with_users = quorum.cluster_id
            unlisted_ids = quorum.corrupt - {listed.id for listed in quorum.listed_members}
            # An alarm blocks all writes, so clear it once its member has been removed. An alarm with the member ID 0
            # names no member. It goes with an alarm that names one, or `HashComparison` clears it.
            for member_id in sorted(unlisted_ids) if unlisted_ids != {0} else ():
                client.disarm("CORRUPT", member_id)
        except EtcdError as error:
            _log.warning("can't set up users or clear alarms on %s, will retry: %s", member_name(leader), error)
        self.revision_check.run(facts)
        self._hash_comparison.run(facts)
        if quorum.no_space and time.monotonic() - self._last_free_space_run > _FREE_SPACE_INTERVAL:
            self._thread = threading.Thread(
                target=self._free_space, args=(quorum, facts), name="free-space", daemon=True
            )
            self._thread.start()

    def _free_space(self, quorum: QuorumFacts, facts: Facts) -> None:
        """Compact and defragment the members one at a time, the leader last. Clear the alarm if that freed enough.

        A member does not answer while it is defragmented (4.4 s with 400 MB in use). That costs nothing, because the
        alarm blocks counting anyway.
        """
        leader = facts.leader
        try:
            for member in sorted(facts.statuses, key=lambda member: member == leader):
                client = self._members.client_of(member)
                with suppress(CompactedError):
                    client.compact(client.status().revision)
                client.defragment()
                self._metrics.defragmented.labels(f"etcd-{member}").set_to_current_time()
                _log.info("defragmented %s: %s", member_name(member), client.status().sizes)
            sizes = [self._members.client_of(member).status().sizes for member in facts.statuses]
            if all(size.file < _MAX_FILE_SHARE * size.quota for size in sizes):
                for member_id in quorum.no_space:
                    client.disarm("NOSPACE", member_id)
        except EtcdError as error:
            _log.warning("can't free space in etcd's database, will retry: %s", error)
        self._last_free_space_run = time.monotonic()
