"""The status that a member reports."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from google.protobuf.unknown_fields import UnknownFieldSet

from service import versions

# Numbers of the StatusResponse fields that etcd 3.6 added (api/etcdserverpb/rpc.proto). aetcd's stubs lack these
# fields.
_STORAGE_VERSION = 11
_QUOTA = 12

# The number of Raft log entries that a member may lag behind and still count as in sync.
_MAX_RAFT_LAG = 5000

# Matches an alarm in the status response's `errors`. An alarm without a member ID concerns no particular member.
_ALARM_PATTERN = re.compile(r"(?:memberID:([0-9]+)\s+)?alarm:(\w+)")


@dataclass(frozen=True)
class Sizes:
    """Sizes of one member's database, in bytes.

    Attributes:
        file: The size of the database file. etcd compares this with the quota.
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
        leader: The leader's ID, or 0 if the member has no leader.
        revision: The newest revision that the member has.
        raft_index: The index of the newest entry in the Raft log that the member knows to be committed.
        is_learner: Whether the member is a learner, which does not vote.
        corrupt: The IDs of members with a CORRUPT alarm, whose data differs from the other members' data. 0 stands for
            an unknown member.
        no_space: The IDs of members with a NOSPACE alarm, whose database is full. Until the alarm is cleared, no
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

    def is_in_sync(self, statuses: Iterable[Status]) -> bool:
        """Return whether this member is at most `_MAX_RAFT_LAG` entries behind each of the given members.

        Members of other clusters are ignored. Each epoch is a separate cluster, and a member that returns from an
        earlier epoch may have a much higher Raft index.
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
