"""The status of the etcd members, as the live page shows it."""

from collections.abc import Mapping
from dataclasses import dataclass

from etcd.status import Status


@dataclass(frozen=True)
class MemberStatus:
    """The status of one member. If the member does not answer, all fields except `name` are None.

    Attributes:
        name: The name of its pod.
        ready: Whether it knows a leader, and has nearly all data that the others have.
        votes: Whether it is ready and counts toward the quorum. A new member starts as a learner, which can't vote.
        leads: Whether it is the leader.
        revision: Its newest revision.
        bytes: How many bytes of its database are in use.
    """

    name: str
    ready: bool | None = None
    votes: bool | None = None
    leads: bool | None = None
    revision: int | None = None
    bytes: int | None = None


def member_statuses(statuses: Mapping[str, Status | None]) -> list[MemberStatus]:
    """Return the status of each member, given the statuses that the members report, by name.

    Readiness depends on all members, because it is determined by comparing their Raft logs.
    """
    members = []
    for name, status in statuses.items():
        if status is None:
            members.append(MemberStatus(name))
            continue
        ready = status.leader != 0 and status.is_in_sync(filter(None, statuses.values()))
        votes = ready and not status.is_learner
        members.append(MemberStatus(name, ready, votes, status.is_leader, status.revision, status.sizes.in_use))
    return members
