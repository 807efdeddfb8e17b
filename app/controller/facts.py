"""The facts on which the controller decides: about the members, etcd's quorum, backup and Kubernetes."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from etcd.status import Sizes, Status
from member.messages import DataVersion

# The previous minor version of etcd. The controller keeps etcd's data readable for it. Members of releases with this
# version don't report it.
PREVIOUS_ETCD = (3, 6)


@dataclass(frozen=True)
class MemberFacts:
    """The facts about one member. If a member does not answer, there are none, unless it has no volume."""

    pod_uid: str  # of the pod that answers
    is_waiting: bool = False  # whether its launcher waits for an order; if not, and it has a volume, etcd runs
    data: DataVersion | None = None
    aside: DataVersion | None = None  # the data that it has put aside
    problem: str = ""  # why it can't carry out its last order, in its own words
    etcd_version: tuple[int, ...] = PREVIOUS_ETCD  # only known while it waits
    has_volume: bool = True  # if not, it has no data, and no pod that answers


WITHOUT_VOLUME = MemberFacts("", has_volume=False)


@dataclass(frozen=True)
class ListedMember:
    """One entry of etcd's list of members."""

    id: int
    member: int | None  # its number; None: its URL does not belong to this deployment
    is_voter: bool = True
    is_unstarted: bool = False  # whether it was added as a learner, and has not started yet
    is_healthy: bool = True  # whether it answers, knows the leader and has nearly all that the leader has
    sizes: Sizes | None = None  # of its database, if it reports them


@dataclass(frozen=True)
class QuorumFacts:
    """etcd's cluster, as a quorum reports it."""

    epoch: int
    cluster_id: int
    listed_members: tuple[ListedMember, ...]
    leader_id: int = 0
    # IDs of the members that an alarm CORRUPT names; 0: no majority shows whose data are wrong.
    corrupt: frozenset[int] = frozenset()
    no_space: frozenset[int] = frozenset()  # the same of NOSPACE; with such an alarm, nothing is counted
    min_etcd_version: tuple[int, ...] = ()  # the oldest that can read its data, such as (3, 6)


@dataclass(frozen=True)
class BucketFacts:
    """Backup's copy outside the cluster. Backup itself fetches the data that are there."""

    last_epoch: int = 0  # the highest that it is known to have, even if its data can't be used
    may_have_count: bool = False  # unless it was just read, and has nothing
    problem: str = ""  # in backup's words, with the remedy
    has_other_history: bool = False  # whether its newest data are those of another history of the count
    is_readable: bool = False  # whether backup can read it now, and may use its data
    is_awaited: bool = False  # whether backup has just started, and is still trying to read it


@dataclass(frozen=True)
class BackupFacts:
    # By name. Epoch 0 means that a snapshot was uploaded, and not taken from this deployment.
    snapshots: Mapping[str, DataVersion] = field(default_factory=dict)
    newest_snapshot: str = ""  # the name of the newest one taken from this deployment
    journal_end: DataVersion | None = None  # what the newest snapshot has with the journal after it
    is_empty: bool = True  # whether there is nothing at all, not even damaged files
    bucket: BucketFacts = BucketFacts()  # empty if none is configured


@dataclass(frozen=True)
class Claim:
    uid: str
    has_volume: bool = True  # whether there ever was one, or a copy is being restored; if not, there are no data
    is_terminating: bool = False  # whether it is being deleted, which takes until its pod is gone


@dataclass(frozen=True)
class Rollout:
    """The progress of an update of the members' pods, and their conditions. Each set has members' numbers."""

    ready: frozenset[int] = frozenset()
    outdated: frozenset[int] = frozenset()  # an update has yet to replace their pods
    terminating: frozenset[int] = frozenset()  # their pods are being deleted
    on_lost_nodes: frozenset[int] = frozenset()  # Kubernetes gets no answer from their nodes
    starting: frozenset[int] = frozenset()  # their pods have a node, and wait for their image or volume


@dataclass(frozen=True)
class KubernetesFacts:
    """The members' pods and volumes, as Kubernetes reports them."""

    members_wanted: int  # how many members are configured
    replicas: int  # of the StatefulSet; 0 also if it does not exist, or is being deleted
    resource_version: str = ""  # of the StatefulSet; it changes with `replicas`
    pod_uids: Mapping[int, str] = field(default_factory=dict)
    claims: Mapping[int, Claim] = field(default_factory=dict)
    crashing: frozenset[int] = frozenset()  # members whose etcd fails whenever it is started
    rollout: Rollout = Rollout()
    last_failures: Mapping[int, tuple[str, str]] = field(default_factory=dict)  # the reason and the time
    is_scaled_to_zero: bool = False  # whether the StatefulSet exists, but has no replicas


@dataclass(frozen=True)
class Facts:
    members: Mapping[int, MemberFacts]
    kubernetes: KubernetesFacts
    quorum: QuorumFacts | None = None  # None: no quorum answers
    backup: BackupFacts | None = None  # None: it does not answer, or was not asked
    recently_answered: frozenset[int] = frozenset()  # but don't answer now: they may be restarting
    asking_to_stop: frozenset[int] = frozenset()  # the members whose pods are being deleted, and that still serve
    expired: frozenset[int] = frozenset()  # the members that no new connection reaches, as a certificate has expired
    has_tls: bool = False
    statuses: Mapping[int, Status] = field(default_factory=dict)  # of the members that serve clients
    last_bucket: BucketFacts = BucketFacts()  # what backup has said before, if it does not answer now

    @property
    def bucket(self) -> BucketFacts:
        return self.last_bucket if self.backup is None else self.backup.bucket

    @property
    def leader(self) -> int | None:
        return next((member for member, status in self.statuses.items() if status.is_leader), None)

    @property
    def serving(self) -> frozenset[int]:
        """The healthy members that vote."""
        listed_members = self.quorum.listed_members if self.quorum is not None else ()
        return frozenset(
            listed.member
            for listed in listed_members
            if listed.member is not None and listed.is_voter and listed.is_healthy
        )

    @property
    def may_serve(self) -> frozenset[int]:
        """The members that are not down. Kubernetes and etcd must agree that a member is down, because a probe may fail
        although it serves, and etcd knows no healthy member during an election.

        Members with expired certificates keep their open connections, and so stay ready. They count as down anyway,
        because no updated pod can reach them.
        """
        return self.serving | (self.kubernetes.rollout.ready - self.expired)

    @property
    def expected_back(self) -> frozenset[int]:
        """The members that will probably answer soon, if they don't answer now."""
        return self.recently_answered | (self.kubernetes.rollout.starting - self.kubernetes.rollout.terminating)

    @property
    def voter_count(self) -> int:
        """The number of members that vote, healthy or not. It is 0 if no quorum answers."""
        return sum(listed.is_voter for listed in self.quorum.listed_members) if self.quorum is not None else 0

    @property
    def waiting(self) -> set[int]:
        """The members whose launchers wait for an order."""
        return {member for member, member_facts in self.members.items() if member_facts.is_waiting}
