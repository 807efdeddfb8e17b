"""A controller decision: orders for members, etcd membership changes, and Kubernetes actions.

All of them are safe to retry. Each identifies its target exactly, so it has no effect if it arrives too late.
"""

from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass, field
from enum import StrEnum

from controller.facts import BucketFacts
from controller.record import WITHDRAW_COMMAND, ManualRequest, Record, RequestKind
from member.messages import Order


@dataclass(frozen=True)
class Remove:
    """Remove a member from the etcd cluster."""

    member_id: int


@dataclass(frozen=True)
class Add:
    """Add a member to the etcd cluster as a learner."""

    member: int


@dataclass(frozen=True)
class Promote:
    """Promote a learner to a voting member."""

    member_id: int


@dataclass(frozen=True)
class Downgrade:
    """Keep etcd's data readable by the previous etcd version, so that an update can be rolled back at any time.

    Otherwise etcd upgrades its data as soon as all members run the new version. After that, it may be too late for a
    downgrade, because etcd starts a downgrade only while all members are reachable. During a downgrade, no member can
    join. Source: server/etcdserver/version/monitor.go and cluster_util.go of etcd 3.7.
    """


@dataclass(frozen=True)
class DeletePod:
    """Delete the pod with this UID. The StatefulSet replaces it."""

    member: int
    uid: str
    grace_seconds: int | None = None  # None uses the pod's own grace period; 0 is for a permanently lost node


@dataclass(frozen=True)
class DeleteClaim:
    """Delete the volume claim with this UID, which also deletes its volume."""

    member: int
    uid: str


@dataclass(frozen=True)
class Scale:
    """Set the StatefulSet's replica count, but only if the StatefulSet still has this resource version."""

    replicas: int
    resource_version: str


MembershipChange = Remove | Add | Promote | Downgrade
KubernetesAction = DeletePod | DeleteClaim | Scale


class Rule(StrEnum):
    ALL_WELL = "all_well"
    REPLACE_MEMBERS = "replace_members"  # etcd has a quorum, and members are being started, added or removed
    COME_BACK = "come_back"  # etcd has no quorum, but may regain it
    RESTORE = "restore"  # the quorum is permanently lost, so the next epoch begins
    MANUAL_REQUEST = "on_purpose"  # a manual request is being carried out


@dataclass(frozen=True)
class Decision:
    rule: Rule
    message: str  # says what the controller is doing or waiting for, and which command an operator can run
    record: Record  # the controller writes this record before it acts
    # Orders by member. A waiting member without an order is told to keep waiting, with `message` as the reason.
    orders: Mapping[int, Order] = field(default_factory=dict)
    changes: tuple[MembershipChange, ...] = ()  # only the first change that etcd accepts is applied
    actions: tuple[KubernetesAction, ...] = ()
    allowed_to_stop: frozenset[int] = frozenset()  # a subset of the members that have asked to stop
    is_urgent: bool = False  # whether the message needs an operator's attention
    lacks_only_space: bool = False  # whether all would be well without the alarm NOSPACE

    @property
    def has_effects(self) -> bool:
        return bool(self.orders or self.changes or self.actions)

    @property
    def restarted(self) -> frozenset[int]:
        """The members whose pods this decision deletes."""
        return frozenset(action.member for action in self.actions if isinstance(action, DeletePod))


def pod_names(members: Iterable[int]) -> str:
    """Return the members' pod names as a comma-separated list, for use in messages."""
    return ", ".join(f"etcd-{member}" for member in sorted(members))


def no_answer_message(members: Set[int], expected_back: Set[int]) -> str:
    """Return advice about unreachable members. It suggests replacing only members that are not in `expected_back`."""
    pods = " ".join(f"etcd-{member}" for member in sorted(members))
    # Each command deletes a member's volume, so it must be clear which member it is for.
    commands = [
        f"Only if the node of etcd-{member} is permanently lost, run `ha-counter replace-member {member}`"
        for member in sorted(members - expected_back)
    ]
    return ". ".join([f"no answer from {pod_names(members)}: `kubectl describe pod {pods}` says why", *commands])


def must_merge(request: ManualRequest | None, bucket: BucketFacts) -> bool:
    """Return whether a request has to merge two histories: this deployment's, and a different one in the bucket."""
    return request is not None and not request.back and bucket.has_other_history


def unreadable_history_message(bucket: BucketFacts) -> str:
    return f"the bucket's history can't be read: {bucket.problem.rstrip('.') or 'the backup service does not answer'}"


def missing_source_message(request: ManualRequest, bucket: BucketFacts) -> str:
    """Return the message for an operator who has requested a restore from data that is unavailable."""
    if must_merge(request, bucket) and not bucket.is_readable:
        return f"the restore waits, because {unreadable_history_message(bucket)}"
    if request.kind is RequestKind.MEMBER:
        return (
            f"can't restore from etcd-{request.member}: it does not answer, or has no data. Withdraw the request with "
            f"`{WITHDRAW_COMMAND}`"
        )
    return (
        f"can't restore {request.snapshot}: the backup service does not answer, or has no such snapshot. Only if "
        "`ha-counter snapshots` does not list the snapshot, run `ha-counter restore NAME` with another snapshot"
    )
