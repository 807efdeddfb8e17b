"""A decision of the controller: orders for members, changes of etcd's list of members, and actions in Kubernetes.

All of them may be repeated. Each names its target exactly, so that one that comes late does nothing.
"""

from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass, field
from enum import StrEnum

from controller.facts import BucketFacts
from controller.record import WITHDRAW_COMMAND, ManualRequest, Record, Wish
from member.messages import Order


@dataclass(frozen=True)
class Remove:
    """Remove a member from etcd's list."""

    member_id: int


@dataclass(frozen=True)
class Add:
    """Add a member to etcd's list, as a learner."""

    member: int


@dataclass(frozen=True)
class Promote:
    """Let a learner vote."""

    member_id: int


@dataclass(frozen=True)
class Downgrade:
    """Keep etcd's data readable for the previous version, so that an update can be undone at any time.

    Otherwise etcd upgrades its data as soon as all members run the new version. After that, it may be too late for a
    downgrade, because etcd begins one only while all members answer. During a downgrade, no member can join. Source:
    server/etcdserver/version/monitor.go and cluster_util.go of etcd 3.7.
    """


@dataclass(frozen=True)
class DeletePod:
    """Delete the pod with this UID. The StatefulSet replaces it."""

    member: int
    uid: str
    grace_seconds: int | None = None  # None: the pod's own grace period; 0: its node is permanently lost


@dataclass(frozen=True)
class DeleteClaim:
    """Delete the volume claim with this UID, and so its volume."""

    member: int
    uid: str


@dataclass(frozen=True)
class Scale:
    """Set the StatefulSet's replicas, if it has not changed since."""

    replicas: int
    resource_version: str


MembershipChange = Remove | Add | Promote | Downgrade
KubernetesAction = DeletePod | DeleteClaim | Scale


class Rule(StrEnum):
    ALL_WELL = "all_well"
    REPLACE_MEMBERS = "replace_members"  # a quorum answers, and members start, or are added or removed
    COME_BACK = "come_back"  # no quorum answers, but there may be one again
    RESTORE = "restore"  # there can't be a quorum any more, so the next epoch begins
    ON_PURPOSE = "on_purpose"  # a manual request


@dataclass(frozen=True)
class Decision:
    rule: Rule
    message: str  # for the log: what is done, or what is waited for and which command helps
    record: Record  # to be written before anything is done
    orders: Mapping[int, Order] = field(default_factory=dict)  # for members that wait; the others get `message`
    changes: tuple[MembershipChange, ...] = ()  # only the first that etcd accepts is made
    actions: tuple[KubernetesAction, ...] = ()
    allowed_to_stop: frozenset[int] = frozenset()  # only members that ask for it
    is_urgent: bool = False  # whether somebody should read the message

    @property
    def has_effects(self) -> bool:
        return bool(self.orders or self.changes or self.actions)

    @property
    def restarted(self) -> frozenset[int]:
        """The members whose pods are deleted."""
        return frozenset(action.member for action in self.actions if isinstance(action, DeletePod))


def pod_names(members: Iterable[int]) -> str:
    """Return the names of members' pods, for a sentence."""
    return ", ".join(f"etcd-{member}" for member in sorted(members))


def no_answer_message(members: Set[int], expected_back: Set[int]) -> str:
    """Return what operators can do about members that don't answer. For those expected back, waiting is enough."""
    pods = " ".join(f"etcd-{member}" for member in sorted(members))
    # Each command deletes a member's volume, so it must be clear which member it is for.
    commands = [
        f"Only if the node of etcd-{member} is permanently lost, run `ha-counter replace-member {member}`"
        for member in sorted(members - expected_back)
    ]
    return ". ".join([f"no answer from {pod_names(members)}: `kubectl describe pod {pods}` says why", *commands])


def must_merge(request: ManualRequest | None, bucket: BucketFacts) -> bool:
    """Return whether a request has to continue the count from two histories: the deployment's, and the bucket's."""
    return request is not None and not request.back and bucket.has_other_history


def unreadable_history_message(bucket: BucketFacts) -> str:
    return f"the bucket's history can't be read: {bucket.problem.rstrip('.') or 'backup does not answer'}"


def missing_source_message(request: ManualRequest, bucket: BucketFacts) -> str:
    """Return what people must do if the data that they want to restore are not there."""
    if must_merge(request, bucket) and not bucket.is_readable:
        return f"the restore waits, because {unreadable_history_message(bucket)}"
    if request.wish is Wish.MEMBER:
        return (
            f"can't restore from etcd-{request.member}: it does not answer, or has no data. Withdraw the request with "
            f"`{WITHDRAW_COMMAND}`"
        )
    return (
        f"can't restore {request.snapshot}: backup does not answer, or has no such snapshot. Only if "
        "`ha-counter snapshots` does not list it, run `ha-counter restore NAME` with another one"
    )
