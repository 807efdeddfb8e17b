"""The facts that the controller's decision is based on: members, etcd's quorum, the backup service and Kubernetes."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from etcd.status import Sizes, Status
from member.messages import DataVersion

# The previous minor version of etcd. The controller keeps etcd's data readable by this version. A member that reports
# no etcd version is assumed to run this one, because the releases that shipped it did not report a version.
PREVIOUS_ETCD = (3, 6)


@dataclass(frozen=True)
class MemberFacts:
    """The facts about one member. An unreachable member has no MemberFacts, unless it is known to have no volume."""

    pod_uid: str  # the UID of the pod that answered
    # Whether the launcher is waiting for an order. If it is not, and the member has a volume, etcd is running.
    is_waiting: bool = False
    data: DataVersion | None = None
    aside: DataVersion | None = None  # the data that the member has set aside in `data.old`
    problem: str = ""  # why the member's last order failed, as the member reports it
    etcd_version: tuple[int, ...] = PREVIOUS_ETCD  # only known while the member waits for an order
    no_space_for: str | None = None  # the source from which the member can't begin an epoch, because its volume is full
    has_volume: bool = True  # a member without a volume has no data and no running pod


WITHOUT_VOLUME = MemberFacts("", has_volume=False)


@dataclass(frozen=True)
class ListedMember:
    """One entry in etcd's member list."""

    id: int
    member: int | None  # the member's number, or None if its peer URL does not belong to this deployment
    is_voter: bool = True
    is_unstarted: bool = False  # whether it was added as a learner, and has not started yet
    is_healthy: bool = True  # whether the member answers, knows the leader, and is in sync
    sizes: Sizes | None = None  # the database sizes, if the member reports them


@dataclass(frozen=True)
class QuorumFacts:
    """The state of the etcd cluster, as reported by a member that has a quorum."""

    epoch: int
    cluster_id: int
    listed_members: tuple[ListedMember, ...]
    leader_id: int = 0
    # IDs of the members with a CORRUPT alarm. The ID 0 means that no majority shows which member's data is wrong.
    corrupt: frozenset[int] = frozenset()
    no_space: frozenset[int] = frozenset()  # IDs of the members with a NOSPACE alarm, which blocks counting
    min_etcd_version: tuple[int, ...] = ()  # the oldest etcd version that can read the data, such as (3, 6)


@dataclass(frozen=True)
class BucketFacts:
    """The state of the bucket, as the backup service reports it. Only that service downloads data from the bucket."""

    last_epoch: int = 0  # the highest epoch known to be in the bucket, even if that epoch's data is unusable
    may_have_count: bool = False  # true unless the bucket was just read and found empty
    problem: str = ""  # the backup service's error message, including the remedy
    has_other_history: bool = False  # whether the bucket's newest data belongs to another history
    is_readable: bool = False  # whether the backup service can read the bucket now, and is allowed to use its data
    is_awaited: bool = False  # whether the backup service has just started, and is still trying to read the bucket


@dataclass(frozen=True)
class BackupFacts:
    # The snapshots by name. Epoch 0 means that a snapshot was uploaded, and not taken from this deployment.
    snapshots: Mapping[str, DataVersion] = field(default_factory=dict)
    newest_snapshot: str = ""  # the name of the newest snapshot that was taken from this deployment
    journal_end: DataVersion | None = None  # the version reached by replaying the journal on the newest snapshot
    is_empty: bool = True  # whether the snapshot volume has no snapshots at all, not even damaged ones
    bucket: BucketFacts = BucketFacts()  # has default values if no bucket is configured


@dataclass(frozen=True)
class Claim:
    uid: str
    # Whether a volume was ever bound to the claim, or is being restored from a copy. If not, there is no data.
    has_volume: bool = True
    is_terminating: bool = False  # whether the claim is being deleted, which completes only once its pod is gone


@dataclass(frozen=True)
class Rollout:
    """The update progress and conditions of the members' pods. Each set contains member numbers."""

    ready: frozenset[int] = frozenset()
    outdated: frozenset[int] = frozenset()  # their pods don't have the StatefulSet's newest revision yet
    terminating: frozenset[int] = frozenset()  # their pods are being deleted
    on_lost_nodes: frozenset[int] = frozenset()  # Kubernetes gets no answer from their nodes
    starting: frozenset[int] = frozenset()  # their pods are scheduled, but wait for an image or a volume
    unready: frozenset[int] = frozenset()  # their pods run, and their nodes report that they are not ready


@dataclass(frozen=True)
class KubernetesFacts:
    """The members' pods and volumes, as Kubernetes reports them."""

    members_wanted: int  # how many members are configured
    replicas: int  # the StatefulSet's replica count, or 0 if the StatefulSet is missing or being deleted
    resource_version: str = ""  # the StatefulSet's resource version, which changes whenever `replicas` does
    pod_uids: Mapping[int, str] = field(default_factory=dict)
    claims: Mapping[int, Claim] = field(default_factory=dict)
    crashing: frozenset[int] = frozenset()  # members whose etcd fails whenever it is started
    rollout: Rollout = Rollout()
    # The reason and time of the last etcd failure, by member.
    last_failures: Mapping[int, tuple[str, str]] = field(default_factory=dict)
    is_scaled_to_zero: bool = False  # whether the StatefulSet exists, but has no replicas
    start_seconds: int = 0  # how long etcd may need to index a full database


@dataclass(frozen=True)
class Facts:
    members: Mapping[int, MemberFacts]
    kubernetes: KubernetesFacts
    quorum: QuorumFacts | None = None  # None if etcd has no reachable quorum
    backup: BackupFacts | None = None  # None if the backup service does not answer, or was not queried
    # Members that answered recently but don't now, and may be restarting.
    recently_answered: frozenset[int] = frozenset()
    indexing: frozenset[int] = frozenset()  # unready members that are still within their time to start
    asking_to_stop: frozenset[int] = frozenset()  # the members whose pods are being deleted, and that still serve
    expired: frozenset[int] = frozenset()  # members that new connections can't reach because a certificate has expired
    has_tls: bool = False
    statuses: Mapping[int, Status] = field(default_factory=dict)  # the status of each member that serves clients
    # The bucket's last known state, used while the backup service does not answer.
    last_bucket: BucketFacts = BucketFacts()
    diverged_cluster_id: int = 0  # the cluster in which this controller has found diverged revisions, if any

    @property
    def bucket(self) -> BucketFacts:
        return self.last_bucket if self.backup is None else self.backup.bucket

    @property
    def leader(self) -> int | None:
        return next((member for member, status in self.statuses.items() if status.is_leader), None)

    @property
    def serving(self) -> frozenset[int]:
        """The healthy voting members."""
        listed_members = self.quorum.listed_members if self.quorum is not None else ()
        return frozenset(
            listed.member
            for listed in listed_members
            if listed.member is not None and listed.is_voter and listed.is_healthy
        )

    @property
    def may_serve(self) -> frozenset[int]:
        """The members that are not down.

        A member counts as down only if Kubernetes and etcd agree. A member may fail its probe although it serves, and
        during an election etcd reports no member as healthy.

        Members with expired certificates keep their open connections, and so stay ready. They count as down anyway,
        because no updated pod can reach them.
        """
        return self.serving | (self.kubernetes.rollout.ready - self.expired)

    @property
    def expected_back(self) -> frozenset[int]:
        """The members that will probably answer soon, if they don't answer now."""
        rollout = self.kubernetes.rollout
        return self.recently_answered | ((rollout.starting | self.indexing) - rollout.terminating)

    @property
    def voter_count(self) -> int:
        """The number of voting members, healthy or not, or 0 if etcd has no quorum."""
        return sum(listed.is_voter for listed in self.quorum.listed_members) if self.quorum is not None else 0

    @property
    def voter_statuses(self) -> dict[int, Status]:
        """The status of each voting member that answers."""
        if self.quorum is None:
            return {}
        voters = {(self.quorum.cluster_id, listed.id) for listed in self.quorum.listed_members if listed.is_voter}
        return {member: each for member, each in self.statuses.items() if (each.cluster, each.member) in voters}

    @property
    def voters_under_alarm(self) -> dict[int, Status]:
        """The status of each voter that reports a CORRUPT alarm. The others are still applying the writes before it."""
        return {member: status for member, status in self.voter_statuses.items() if status.corrupt}

    @property
    def waiting(self) -> set[int]:
        """The members whose launchers wait for an order."""
        return {member for member, member_facts in self.members.items() if member_facts.is_waiting}
