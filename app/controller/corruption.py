"""The search for the damaged member, after a CORRUPT alarm that names no member.

`RevisionCheck` raises such an alarm, and so does etcd's corruption check if it finds no majority. etcd's check uses the
hash of the last compaction, which a member forgets when it restarts. The alarm blocks the next compaction, so etcd may
never get a majority by itself. But the alarm also blocks all writes, so hashes of the members' current data are
comparable.

Sources: server/etcdserver/corrupt.go and server/storage/mvcc/hash.go of etcd 3.7.
"""

import logging
import threading
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress

from controller.decision import pod_names
from controller.facts import Facts
from controller.members import Members
from etcd.errors import CompactedError, EtcdError
from etcd.member import DataHash, MemberClient
from etcd.status import Status

_log = logging.getLogger(__name__)


class HashComparison:
    """Compares the voters' hashes in a thread, because a hash reads all keys. Not thread-safe."""

    def __init__(self, members: Members) -> None:
        self._members = members
        self._thread: threading.Thread | None = None
        self._compared: set[object] = set()  # the voters and revisions that were compared during this alarm

    def run(self, facts: Facts) -> None:
        """Start a comparison if an alarm names no member, unless one is running or has covered the same data."""
        if facts.quorum is None or (self._thread is not None and self._thread.is_alive()):
            return
        if facts.quorum.corrupt != {0}:
            self._compared.clear()
            return
        voters = facts.voters_under_alarm
        compared = (facts.voter_count, frozenset((each.member, each.revision) for each in voters.values()))
        if len(voters) > 1 and compared not in self._compared:
            self._compared.add(compared)
            self._thread = threading.Thread(
                target=self._try_to_compare, args=(voters, facts.voter_count), name="compare-hashes", daemon=True
            )
            self._thread.start()

    def _try_to_compare(self, voters: Mapping[int, Status], voter_count: int) -> None:
        try:
            self._compare(voters, voter_count)
        except EtcdError as error:
            _log.warning("can't compare the members' data, will retry: %s", error)
            self._compared.clear()

    def _compare(self, voters: Mapping[int, Status], voter_count: int) -> None:
        """Raise an alarm for each damaged member, which the controller then replaces. Clear the alarm if there is none.

        Without a majority, do nothing.
        """
        clients = {member: self._members.client_of(member) for member in voters}
        hashes = {member: client.hash() for member, client in clients.items()}
        if not _cover_same_writes(hashes, clients):
            return  # a revision has changed, so `run` compares again if the alarm still stands
        first = min(voters)
        current = hashes[first]
        is_unanimous = [*hashes.values()] == [current] * voter_count
        if is_unanimous:
            # The damaged revision is deleted or outdated, so only the hashes of the last compaction can still show it.
            hashes = {member: client.hash(current.compacted_revision) for member, client in clients.items()}
        if damaged := _outvoted(hashes, voter_count):
            _log.warning("the data of %s differ from the majority's", pod_names(damaged))
            for member in damaged:
                clients[first].raise_alarm("CORRUPT", voters[member].member)
        elif is_unanimous:
            _log.warning("clearing the alarm CORRUPT, because no damaged data are left: all members have the same hash")
            clients[first].disarm("CORRUPT", 0)
            self._compared.clear()  # a check that is in progress may raise the alarm again before the next pass
            # Otherwise etcd's next check would compare the old hashes, and raise the alarm again.
            with suppress(CompactedError):
                clients[first].compact(current.revision)


def _cover_same_writes(hashes: Mapping[int, DataHash], clients: Mapping[int, MemberClient]) -> bool:
    """Return whether all members had applied the same writes when they computed these hashes.

    Reporting the alarm does not prove that. A lagging member may report an earlier alarm, or the alarm may be cleared
    between two hashes. In both cases, a member is past its hash's revision once it has caught up.
    """
    if len({each.revision for each in hashes.values()}) == 1:
        return True
    return all(clients[member].revision() == each.revision for member, each in hashes.items())


def _outvoted(hashes: Mapping[int, DataHash], voter_count: int) -> set[int]:
    """Return the members whose hash contradicts a majority of the voters."""
    [(common, votes)] = Counter(hashes.values()).most_common(1)
    if 2 * votes <= voter_count:
        return set()
    return {member for member, each in hashes.items() if _contradicts(each, common)}


def _contradicts(own: DataHash, common: DataHash) -> bool:
    """Return whether two hashes that cover the same writes show different data."""
    if own.revision != common.revision:
        return True  # damage has changed the outcome of a transaction's condition
    return own.compacted_revision == common.compacted_revision and own.value != common.value
