"""The state of etcd's members, as the page shows it."""

from collections.abc import Mapping
from dataclasses import dataclass

from etcd.status import Status


@dataclass(frozen=True)
class MemberStatus:
    """The state of one member. If the member does not answer, all but its name is None.

    Attributes:
        name: The name of its pod.
        ready: Whether it knows a leader, and has nearly all data that the others have.
        votes: Whether it is ready and counts for a quorum. A new member does not at first, because it is a learner.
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
    """Return the state of each member, given the members' own statuses by name.

    Only a comparison of their Raft logs shows which members are ready.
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
