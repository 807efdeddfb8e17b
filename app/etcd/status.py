"""The status that a member reports."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from google.protobuf.unknown_fields import UnknownFieldSet

from service import versions

# Fields that etcd 3.6 has added, by their numbers in StatusResponse (api/etcdserverpb/rpc.proto). The stubs lack them.
_STORAGE_VERSION = 11
_QUOTA = 12

# Entries of the Raft log that a member may lack and still be in sync.
_MAX_RAFT_LAG = 5000

# An alarm in the status' list of errors. Without an ID, it concerns no particular member.
_ALARM_PATTERN = re.compile(r"(?:memberID:([0-9]+)\s+)?alarm:(\w+)")


@dataclass(frozen=True)
class Sizes:
    """Sizes of one member's database, in bytes.

    Attributes:
        file: The size of its file. etcd compares this with the quota.
        in_use: The size of the file without its free pages.
        quota: The limit beyond which etcd accepts no more writes, or 0 if the member does not report it.
    """

    file: int = 0
    in_use: int = 0
    quota: int = 0


@dataclass(frozen=True)
class Status:
    """The status that a member reports.

    Attributes:
        leader: The leader's ID, or 0 if the member knows none.
        revision: The newest revision that the member has.
        raft_index: The index of the newest entry in the Raft log that the member knows to be committed.
        is_learner: Whether the member is a learner, which does not vote.
        corrupt: The IDs of members with an alarm CORRUPT. Their data differ from the others'. 0 stands for an unknown
            member.
        no_space: The IDs of members with an alarm NOSPACE. Their database is full. Until the alarm is cleared, no
            member accepts writes.
        min_etcd_version: The oldest version of etcd that can read the member's data, such as (3, 6), or () if the
            member does not report it.
    """

    member: int
    cluster: int
    leader: int
    revision: int
    raft_index: int = 0
    sizes: Sizes = Sizes()
    is_learner: bool = False
    corrupt: frozenset[int] = frozenset()
    no_space: frozenset[int] = frozenset()
    min_etcd_version: tuple[int, ...] = ()

    @property
    def is_leader(self) -> bool:
        return self.leader == self.member

    def is_in_sync(self, statuses: Iterable["Status"]) -> bool:
        """Return whether the member has nearly all that these members of its cluster have.

        Each epoch is a cluster of its own. A member that comes back from an earlier one may have a far higher index.
        """
        return all(
            each.raft_index - self.raft_index <= _MAX_RAFT_LAG for each in statuses if each.cluster == self.cluster
        )


def parse_status(response: Any) -> Status:  # noqa: ANN401  # untyped stubs
    """Convert a StatusResponse."""
    alarms = [match for error in response.errors if (match := _ALARM_PATTERN.search(error))]
    corrupt, no_space = (
        frozenset(int(alarm[1] or 0) for alarm in alarms if alarm[2] == kind) for kind in ("CORRUPT", "NOSPACE")
    )
    newer_fields = {field.field_number: field.data for field in UnknownFieldSet(response)}
    return Status(
        response.header.member_id,
        response.header.cluster_id,
        response.leader,
        response.header.revision,
        response.raftIndex,
        Sizes(response.dbSize, response.dbSizeInUse, newer_fields.get(_QUOTA, 0)),
        response.isLearner,
        corrupt,
        no_space,
        versions.parse(newer_fields.get(_STORAGE_VERSION, b"").decode()),
    )
