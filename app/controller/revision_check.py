"""The check for a member whose revisions have diverged from the other members'.

Each member evaluates a transaction's condition on its own data, and our conditions compare revisions. So if damage
changes the outcome of one transaction on one member, the later ones differ there, too. That member stays healthy and
ready, and etcd's corruption check skips members that lack the compacted revision.

Different revisions in the members' statuses prove nothing, because a member may lag. But a linearizable read never
returns a lower revision than an earlier one, whichever members answer.
"""

import logging
import threading
from collections.abc import Collection, Mapping
from contextlib import suppress
from itertools import product

from aetcd.rpc import RangeResponse

from controller.facts import Facts
from controller.members import Members
from etcd import keys
from etcd.errors import EtcdError
from etcd.operations import prefix_request
from etcd.status import Status

_log = logging.getLogger(__name__)


class RevisionCheck:
    """Compares the voters' revisions in a thread, because a member may hang. Not thread-safe.

    Attributes:
        diverged_cluster_id: The cluster in which the last comparison has found diverged revisions, or 0.
    """

    def __init__(self, members: Members) -> None:
        self.diverged_cluster_id = 0
        self._members = members
        self._thread: threading.Thread | None = None
        self._agreed: Collection[object] = ()  # the voters and their revisions when a comparison last passed

    def run(self, facts: Facts) -> None:
        """Start a comparison if something has changed since the last one, unless that is running or an alarm stands."""
        if facts.quorum is None or facts.quorum.corrupt or (self._thread is not None and self._thread.is_alive()):
            return
        voters = facts.voter_statuses
        if len(voters) > 1 and _revisions_of(voters) != self._agreed:
            self._thread = threading.Thread(target=self._compare, args=(voters,), name="compare-revisions", daemon=True)
            self._thread.start()

    def _compare(self, voters: Mapping[int, Status]) -> None:
        """Raise an alarm if the revisions have diverged. It names no member, so `HashComparison` takes over."""
        earlier = self._read_receipts(voters)
        later = self._read_receipts(voters)
        if any(_contradicts(*reads) for reads in product(later.values(), earlier.values())):
            revisions = {f"etcd-{member}": read.header.revision for member, read in (earlier | later).items()}
            _log.warning("raising the alarm CORRUPT, because the members have applied different writes: %s", revisions)
            member = min(later)
            self.diverged_cluster_id = voters[member].cluster
            try:
                self._members.client_of(member).raise_alarm("CORRUPT", 0)
            except EtcdError as error:
                _log.warning("can't raise the alarm CORRUPT, will retry: %s", error)
        elif earlier.keys() == later.keys() == voters.keys():
            self.diverged_cluster_id, self._agreed = 0, _revisions_of(voters)

    def _read_receipts(self, voters: Mapping[int, Status]) -> dict[int, RangeResponse]:
        """Return the response of each voter that answers, unless it was replaced or restored since its status."""
        reads = {}
        for member, status in voters.items():
            with suppress(EtcdError):
                read = self._members.client_of(member).read(prefix_request(keys.RECEIPT_PREFIX))
                if (read.header.cluster_id, read.header.member_id) == (status.cluster, status.member):
                    reads[member] = read
        return reads


def _contradicts(later: RangeResponse, earlier: RangeResponse) -> bool:
    if later.header.revision == earlier.header.revision:
        # Two members may have counted equally many batches, but not the same ones. Each batch changes a receipt.
        return bool(later.kvs != earlier.kvs)
    return bool(later.header.revision < earlier.header.revision)


def _revisions_of(voters: Mapping[int, Status]) -> set[tuple[int, int]]:
    return {(status.member, status.revision) for status in voters.values()}
