"""A simulation of the members, etcd, Kubernetes and the backup service, with fault injection.

The real `Controller` runs in this simulation. A controller may hang at any moment, and there may be two controllers.
"""

import random
from collections import Counter
from contextlib import closing
from copy import copy
from dataclasses import dataclass, replace
from itertools import count
from typing import NamedTuple

from controller import controller, corruption, revision_check
from controller.cluster_id import cluster_id
from controller.decide import decide
from controller.decision import DeleteClaim, DeletePod, Promote, Remove, Scale
from controller.facts import BackupFacts, BucketFacts, Claim, KubernetesFacts, ListedMember, QuorumFacts, Rollout
from controller.maintenance import Maintenance
from controller.members import MemberAnswers
from controller.observation import Observer
from controller.record import ManualRequest, Record, RequestKind
from controller.rollout import GRACE_SECONDS
from etcd.status import Status
from member.messages import (
    ASIDE_DATA,
    OWN_DATA,
    UNKNOWN_REVISION,
    Begin,
    DataVersion,
    Join,
    Report,
    SetAside,
    Start,
    Wait,
)
from tests.app.controller.controller_process import ControllerProcess, patched_rules
from tests.app.controller.simulated_etcd import Cluster, DataDir

SNAPSHOT = "a snapshot"
MAX_MEMBERS = 5

# The possible flaws of a StatefulSet revision, which affect all pods that are created from it.
NO_ANSWER, ETCD_FAILS, POD_REJECTED = FLAWS = ("its members don't answer", "its etcd fails", "its pods are rejected")

# The network partition for members whose certificates have expired, but whose connections to each other are still open.
EXPIRED_SIDE = -1


class ViolationError(Exception):
    """An invariant is violated. The message says which one."""


class Rules(NamedTuple):
    """The rules that controllers and launchers follow. Setting a flag to False disables the corresponding rule."""

    controller: object = controller
    decide: object = decide
    maintenance: object = Maintenance
    observer: object = Observer
    corruption: object = corruption
    revision_check: object = revision_check
    compares_when_writing: bool = True
    compares_lists: bool = True
    activates_when_complete: bool = True
    starts_without_comparing: bool = True
    distinguishes_kills_from_damage: bool = True


class Observation(NamedTuple):
    """The responses that a controller gets from everything it can reach. The mappings are keyed by member number."""

    kubernetes: KubernetesFacts
    backup: BackupFacts | None
    answers: MemberAnswers
    reports: dict
    stopping_pods: dict
    processes: dict  # process IDs, which distinguish a launcher from its successor in the same pod


class Member:
    """A member with its volume and its pod. In the pod, first the launcher runs, then etcd.

    A terminating pod keeps running until it is allowed to stop.
    """

    def __init__(self, world, number):
        self.world, self.number = world, number
        self.network_side, self.is_reachable, self.is_node_lost, self.is_scheduled, self.pod = 0, True, False, True, ""
        self.is_passing_probes = True
        self.has_kubelet_contact = True  # whether Kubernetes gets answers from the node's kubelet
        self.lose_volume()

    def lose_volume(self):
        self.data_dir, self.aside_dir, self.claim = None, None, ""
        self.replace_pod()

    def copy_volume(self):
        return [data_dir and replace(data_dir, is_copy=True) for data_dir in (self.data_dir, self.aside_dir)]

    def restore_volume(self, data_dirs):
        """Switch to a new claim, whose volume holds the data dirs that `copy_volume` returned."""
        self.lose_volume()
        self.data_dir, self.aside_dir = data_dirs

    def replace_pod(self):
        """Terminate the pod. A new pod replaces it if the StatefulSet has enough replicas."""
        is_created = self.number < self.world.replicas and self.world.flaws.get(self.world.revision) != POD_REJECTED
        self.pod, self.has_failed = f"pod-{next(self.world.numbers)}" if is_created else "", False
        self.revision, self.is_ready, self.is_terminating, self.may_stop = self.world.revision, False, False, False
        self.claim = self.claim or self.pod.replace("pod", "claim")
        self.restart_container()

    def restart_container(self):
        """Restart the pod's container."""
        self.process = next(self.world.numbers)
        self.is_running, self.preparing, self.reports_revisions = False, None, False
        if self.world.expired_revisions:  # a restart closes connections, and new ones need a valid certificate
            self.network_side = self.process if self.has_expired() else 0
        if self.data_dir:
            self.data_dir.hashed_compaction = 0

    def has_expired(self):
        return bool(self.pod) and self.revision in self.world.expired_revisions

    def is_usable(self):
        """Return whether the member has a pod with a working launcher."""
        return bool(self.pod) and self.world.flaws.get(self.revision) != NO_ANSWER

    def fails_to_start(self):
        """Return whether etcd fails because of the pod's revision, and record the failure."""
        self.has_failed = self.world.flaws.get(self.revision) == ETCD_FAILS
        return self.has_failed

    def can_answer(self):
        return (
            self.is_usable()
            and self.network_side == 0
            and self.is_reachable
            and not self.is_node_lost
            and self.is_scheduled
        )

    def asks_to_stop(self):
        return self.is_terminating and self.can_answer() and not self.may_stop

    def report(self):
        return Report(self.number, self.pod, *map(self.data_version, (self.data_dir, self.aside_dir)))

    def data_version(self, data_dir):
        """Return the version that the launcher reports for a data dir."""
        if not data_dir:
            return None
        is_damaged = data_dir.is_damaged or data_dir.is_reported_damaged
        return DataVersion(
            data_dir.epoch, UNKNOWN_REVISION if not self.reports_revisions else 0 if is_damaged else data_dir.revision
        )

    def execute(self, order):
        if self.is_running or self.preparing or not self.is_usable():
            return
        match order:
            case Wait():
                self.reports_revisions = True
            case SetAside():
                self.replace_data_dir(None)
            case Start() if self.data_dir and self.data_dir.is_copy:
                raise ViolationError("a member is ordered to start on a restored volume")
            case Start() if self.world.bucket.has_other_history:
                raise ViolationError("a member is ordered to start, although the count has gone on without it")
            case Start():
                self.start_etcd()
            case Join() | Begin() if self.fails_to_start():
                self.restart_container()
            case Join():
                self.replace_data_dir(self.world.join(self, order))
                self.is_running = bool(self.data_dir)
            case Begin():
                self.begin_epoch(order)

    def start_etcd(self):
        """Start etcd with the data dir, either on an order or because the controller does not answer."""
        if self.data_dir and not self.world.rules.starts_without_comparing:
            others = [
                member.data_dir
                for member in self.world.members
                if member.is_running and member.network_side == self.network_side
            ]
            self.data_dir.is_unusable |= any(
                other.cluster is self.data_dir.cluster and other.corruption != self.data_dir.corruption
                for other in others
            )
        if self.data_dir and not self.data_dir.is_unusable and self.is_usable() and not self.fails_to_start():
            self.is_running = True
            if not self.data_dir.is_complete:
                raise ViolationError("etcd starts with an incomplete data dir")
            self.data_dir.cluster.has_run_on_copy |= self.data_dir.is_copy

    def replace_data_dir(self, data_dir):
        self.data_dir, self.aside_dir = data_dir, self.data_dir or self.aside_dir

    def begin_epoch(self, order):
        """Start preparing the data dir of a new epoch. `finish_epoch` completes the preparation in a later step."""
        source = {OWN_DATA: self.data_dir, ASIDE_DATA: self.aside_dir, SNAPSHOT: self.world.backup}.get(order.source)
        if order.source and not source:
            return
        self.preparing = order, source
        if order.source == ASIDE_DATA:
            self.data_dir = None
        self.replace_data_dir(None)
        if not self.world.rules.activates_when_complete:
            self.replace_data_dir(DataDir(None, order.epoch))
            self.data_dir.is_complete = False

    def finish_epoch(self):
        order, source = self.preparing
        self.preparing = None
        if not order.merge or (self.world.is_backup_answering and self.world.bucket.is_readable):
            self.world.create_cluster(order, [self], source)


@dataclass
class Bucket:
    """The bucket, where the backup service keeps a copy of the data outside the cluster."""

    data_dir: DataDir | None = None  # the newest data that can be used
    last_epoch: int = 0
    is_readable: bool = True
    is_read: bool = False  # whether the current backup process has read the bucket
    has_other_history: bool = False  # true until a new epoch merges that history, or deliberately rolls back

    def facts(self):
        return BucketFacts(
            self.last_epoch if self.is_read else 0,
            may_have_count=bool(self.last_epoch) or not self.is_readable,
            has_other_history=self.has_other_history and self.is_read,
            is_readable=self.is_readable and self.is_read,
            is_awaited=self.has_other_history and not self.is_read,
        )


class World:
    def __init__(self, rng, event_counts, rules):
        self.rng, self.event_counts, self.rules = rng, event_counts, rules
        self.numbers, self.clusters = count(1), []
        self.record, self.version, self.requested_epochs = Record(), 0, set()  # the epochs that manual requests began
        self.backup, self.is_backup_answering, self.bucket = None, True, Bucket()
        self.members_wanted = self.replicas = rng.choice([1, 3, 3, 5])
        self.revision, self.flaws = 1, {}  # the StatefulSet's revision, and the flaw of each revision
        self.expired_revisions = set()
        self.diverged_epochs = set()  # the epochs that a controller has ended because revisions had diverged
        self.scale_count = 0
        self.newest_copy = None  # epoch and revision of the newest data on restored volumes, if there are any
        self.corrupt_member = None  # the only corrupt member, as long as no other member has lost data since
        self.all_controllers = []  # including the controllers that hang permanently
        self.controllers = [self.new_controller(), self.new_controller()]
        # Fraction of passes in which either controller may run.
        self.second_controller_share = rng.choice([0, 0.05, 0.5])
        self.miss_rate = rng.choice([0, 0, 0.2])
        self.members = [Member(self, number) for number in range(MAX_MEMBERS)]
        if rng.random() < 0.8:  # begin with a healthy cluster
            self.create_cluster(Begin(1, "first", "", 0, 0), self.members[: self.members_wanted])
            voters = frozenset(range(self.members_wanted))
            claim_uids = {number: self.members[number].claim for number in voters}
            self.record = Record(1, self.clusters[-1].id, voters, size=self.members_wanted, claim_uids=claim_uids)

    def new_controller(self):
        self.all_controllers.append(ControllerProcess(self))
        return self.all_controllers[-1]

    def close(self):
        """Terminate the controllers. Otherwise, Python never frees their greenlets, or the world that they refer to."""
        for process in self.all_controllers:
            process.throw()

    def create_cluster(self, order, members, source=None):
        """Begin a new cluster with these members."""
        if self.bucket.has_other_history:
            self.check_two_histories(order)
            self.bucket = Bucket()
        if order.epoch not in self.requested_epochs:
            self.check_loss(order.epoch, source)
            self.check_after_disaster(order.epoch, source)
        listed_members = tuple(ListedMember(next(self.numbers), member.number) for member in members)
        id_ = cluster_id(order.token, members[0].number)
        self.clusters.append(Cluster(id_, order.epoch, [(), listed_members], data_epoch=order.data_epoch))
        self.corrupt_member = None
        for member, listed in zip(members, listed_members, strict=True):
            member.replace_data_dir(DataDir(self.clusters[-1], order.epoch, listed.id, 1))
            member.is_running = True

    # Called by the controller

    def observe(self):
        """Return what a controller would observe now."""
        quorum, statuses = None, {}
        for cluster, leader, data_dirs in self.quorums():
            healthy = {data_dir.member_id for data_dir in data_dirs}
            current_list = cluster.raft_log[leader.revision]
            listed_members = tuple(
                replace(listed, is_healthy=listed.id in healthy and self.rng.random() >= self.miss_rate)
                for listed in current_list
            )
            if self.rng.random() >= self.miss_rate:  # otherwise, the cluster is electing a leader
                quorum = QuorumFacts(
                    cluster.epoch, cluster.id, listed_members, leader.member_id, frozenset(cluster.alarms)
                )
                statuses = {each.member: Status(each.id, cluster.id, leader.member_id, 0) for each in current_list}
                for member in self.members:
                    # A member reports an alarm only after it has applied the compactions before it.
                    is_current = member.data_dir in data_dirs and member.data_dir.last_compaction == cluster.compactions
                    if member.can_answer() and is_current and member.number in statuses:
                        statuses[member.number] = replace(
                            statuses[member.number], revision=member.data_dir.data_revision, corrupt=quorum.corrupt
                        )
        answering = [
            member
            for member in self.members
            if member.can_answer() and not member.preparing and self.rng.random() >= self.miss_rate
        ]
        kubernetes = KubernetesFacts(
            self.members_wanted,
            self.replicas,
            str(self.scale_count),
            {member.number: member.pod for member in self.members if member.pod},
            {member.number: Claim(member.claim, member.is_scheduled) for member in self.members if member.claim},
            frozenset(
                member.number
                for member in self.members
                if member.pod and member.data_dir and member.data_dir.is_unusable
            ),
            rollout=self.rollout_facts(),
            last_failures={member.number: ("Error", "") for member in self.members if member.has_failed},
        )
        return Observation(
            kubernetes,
            self.backup_facts() if self.is_backup_answering else None,
            MemberAnswers(
                {member.number: member.data_dir.cluster.id for member in answering if member.is_running},
                statuses,
                quorum,
                frozenset(member.number for member in self.members if self.sees_expiry(member)),
            ),
            reports={member.number: member.report() for member in answering if not member.is_running},
            stopping_pods={member.number: member.pod for member in self.members if member.asks_to_stop()},
            processes={member.number: member.process for member in self.members},
        )

    def sees_expiry(self, member):
        """Return whether a controller detects that a member's certificate has expired.

        The controller learns this from the member's running etcd, or infers it from its own expired certificate.
        """
        return member.has_expired() and (member.is_running or self.revision in self.expired_revisions)

    def rollout_facts(self):
        """Return what Kubernetes reports about the pods."""

        def members_with(condition):
            return frozenset(member.number for member in self.members if member.pod and condition(member))

        return Rollout(
            ready=members_with(lambda member: member.is_ready and member.has_kubelet_contact),
            outdated=members_with(lambda member: member.revision != self.revision),
            terminating=members_with(lambda member: member.is_terminating),
            on_lost_nodes=members_with(lambda member: member.is_ready and not member.has_kubelet_contact),
        )

    def backup_facts(self):
        if not self.backup:
            return BackupFacts(bucket=self.bucket.facts())
        data = DataVersion(self.backup.epoch, self.backup.revision)
        return BackupFacts({SNAPSHOT: data}, SNAPSHOT, data, is_empty=False, bucket=self.bucket.facts())

    def write(self, record, version=None):
        is_current = version in (None, self.version)
        if is_current:
            self.requested_epochs |= (
                {record.epoch} if record.epoch > self.record.epoch and record.open_request else set()
            )
            self.diverged_epochs |= {record.divergence.epoch} if record.divergence.majority else set()
            self.record, self.version = replace(record, cluster_id=record.cluster_id), self.version + 1
        return is_current

    def act(self, action):
        """Simulate how Kubernetes carries out an action."""
        match action:
            case Scale():
                if action.resource_version == str(self.scale_count):
                    self.replicas, self.scale_count = action.replicas, self.scale_count + 1
                    for member in self.members:
                        if bool(member.pod) != (member.number < self.replicas):
                            member.replace_pod()
            case DeletePod():
                member = self.members[action.member]
                if member.pod == action.uid and not member.is_node_lost:
                    if not member.is_scheduled and action.grace_seconds is None:
                        raise ViolationError("a pod that waits for a node is deleted")
                    member.is_terminating = True
            case DeleteClaim():
                member = self.members[action.member]
                if not member.pod:
                    member.data_dir = member.aside_dir = None
                    member.claim = ""

    def change_membership(self, change, facts):
        """Simulate a membership change, including etcd's own checks.

        Returns whether etcd accepts the change, or its member list already differs from the observed list.
        """
        for cluster, leader, data_dirs in self.quorums():
            current_list = cluster.raft_log[leader.revision]
            lists = [
                {listed.id: listed.is_voter for listed in list_}
                for list_ in (current_list, facts.quorum.listed_members)
            ]
            if self.rules.compares_lists and lists[0] != lists[1]:
                return True
            new_list = cluster.list_after(change, leader, data_dirs, next(self.numbers))
            if new_list is not None:
                self.commit(cluster, leader, data_dirs, new_list)
                self.check_change(change, facts, has_quorum=bool(cluster.elect(data_dirs)))
            return new_list is not None
        return False

    # Called by launchers

    def join(self, member, order):
        """Return a new data dir for the cluster of the first member that answers, even if that member lags."""
        for other in self.members:
            if other.number in order.members and other.is_running and other.network_side == member.network_side:
                cluster = other.data_dir.cluster
                numbers = {listed.member: listed.id for listed in cluster.raft_log[other.data_dir.revision]}
                if numbers.keys() == set(order.members):
                    return DataDir(cluster, order.epoch, numbers[member.number])
                return None
        return None

    # Invariants

    def check_change(self, change, facts, *, has_quorum):
        """Check a membership change that was just applied."""
        listed_by_id = {listed.id: listed for listed in facts.quorum.listed_members}
        match change:
            case Promote(member_id) if not has_quorum and not listed_by_id[member_id].is_healthy:
                raise ViolationError("a dead member was promoted, and there is no quorum any more")
            case Remove(member_id) if listed_by_id[member_id].member >= facts.kubernetes.members_wanted:
                pass  # a scale-down, which a controller that hangs may apply after the size has been raised again
            case Remove(member_id) if self.corrupt_member not in (None, listed_by_id[member_id].member):
                raise ViolationError("a member with correct data is replaced, and not the one with wrong data")

    def check_raised_alarm(self, cluster, member_id, thread):
        """Check that the controller raises an alarm only because of wrong data, and only for the member with them."""
        if not member_id and not thread.has_read_damage:
            raise ViolationError("an alarm is raised although no revision has diverged")
        accused = cluster.voters().get(member_id)
        if accused is not None and self.corrupt_member not in (None, accused):
            raise ViolationError("an alarm is raised for a member with correct data")

    def check_cleared_alarm(self, cluster):
        """Check that the members count on the same data after the controller's comparison has cleared an alarm."""
        voters = [self.members[number].data_dir for number in cluster.voters().values()]
        if self.corrupt_member is not None and len({each.corruption for each in voters if each}) > 1:
            raise ViolationError("an alarm is cleared while a member with wrong data votes")

    def check_update(self, decision, facts):
        """Check the controller's choice of a member to update.

        Either Kubernetes or etcd may be wrong about a member's health, but not both.
        """
        for deletion in decision.actions:
            if isinstance(deletion, DeletePod) and f"updating etcd-{deletion.member}" in decision.message:
                member = self.members[deletion.member]
                others = [each for each in self.members[: self.replicas] if each is not member]
                others = [each for each in others if each.has_kubelet_contact]
                self.check_spreading(others, decision, facts)
                if (member.is_ready or member.number in facts.serving) and not member.has_expired():
                    self.check_update_of_serving(member, others, facts)
                    if deletion.grace_seconds == GRACE_SECONDS:
                        raise ViolationError("a member that serves gets no time to stop")

    def check_advice(self, decision, facts):
        """Check that the controller never advises deleting a volume because of an expired certificate."""
        for member in facts.expired:
            if "expired" not in decision.message or f"replace-member {member}" in decision.message:
                raise ViolationError("the controller takes an expired member for a lost one")

    def check_copies(self, decision):
        """Check that the controller reports restored volumes only if volumes really were restored."""
        if "restored from copies" in decision.message and not self.newest_copy:
            raise ViolationError("the controller takes a volume for a restored one")

    def check_spreading(self, others, decision, facts):
        """Check that an update continues only after the updated members have had a chance to reveal a flaw."""
        flaw = self.flaws.get(self.revision)
        for other in others:
            if other.is_terminating and other.number not in facts.serving:
                raise ViolationError("an update replaces two members at once")
            is_failing = flaw != ETCD_FAILS or other.has_failed or other.number in decision.orders
            if flaw and is_failing and other.revision == self.revision:
                raise ViolationError("an update that breaks members continues")

    def check_update_of_serving(self, member, others, facts):
        """Check that updating a serving member disrupts clients as little as possible."""
        if member.is_ready and not member.has_kubelet_contact:
            raise ViolationError("a member is updated whose node can't start its next pod")
        for other in others:
            is_serving = other.number in facts.serving
            if other.is_terminating:
                raise ViolationError("an update replaces two members at once")
            if other.revision == self.revision and not (other.is_ready and is_serving):
                raise ViolationError("an update continues before the last member is back")
            if other.revision != self.revision and not (other.is_ready or is_serving):
                raise ViolationError("an update replaces a member that serves before those that are down")
            # An unready leader goes first if the quorum needs all ready members.
            is_ready_leader = member.is_ready and member.number == facts.leader in facts.serving
            if other.revision != self.revision and is_serving and is_ready_leader:
                raise ViolationError("the leader is not updated last")
        if self.members_wanted > 1:
            self.check_stop({member.number}, facts)

    def check_stops(self, decision, facts):
        """Check which members a controller allows to stop."""
        if self.members_wanted > 1 and self.replicas:
            seem_healthy = facts.kubernetes.rollout.ready | facts.serving
            self.check_stop((decision.allowed_to_stop & seem_healthy) - decision.restarted, facts)

    def check_stop(self, stopping, facts):
        """Check that a quorum remains after these serving members stop."""
        if stopping and not facts.quorum:
            raise ViolationError("a member may stop during an election")
        ready = facts.kubernetes.rollout.ready
        if stopping & ready and 2 * len(ready - {min(stopping & ready)}) <= facts.voter_count:
            raise ViolationError("a ready member may stop although too few others are ready")
        for cluster, _, data_dirs in self.quorums() if facts.quorum else ():
            members = [member for member in self.members if member.data_dir in data_dirs and not member.may_stop]
            others = [member for member in members if member.number not in stopping]
            if cluster.elect([member.data_dir for member in members]) and not cluster.elect(
                [member.data_dir for member in others]
            ):
                raise ViolationError("a member that the quorum needs may stop")

    def check(self):
        data_dirs = [
            member.data_dir
            for member in self.members
            if member.data_dir and not member.is_node_lost and not member.data_dir.is_unusable
        ]
        if sum(bool(cluster.elect(data_dirs)) for cluster in self.clusters) > 1:
            raise ViolationError("two clusters can serve at once")

    def check_loss(self, epoch, source):
        """Check an epoch that begins without a manual request."""
        data_dirs = [
            data_dir
            for member in self.members
            if not member.is_node_lost
            for data_dir in (member.data_dir, member.aside_dir)
        ]
        data_dirs = [
            data_dir
            for data_dir in [*data_dirs, self.backup]
            if data_dir and data_dir.revision and not data_dir.is_damaged
        ]
        if data_dirs and not (source and source.revision):
            raise ViolationError("an epoch begins empty, although there are data")
        if any(data_dir.epoch >= epoch for data_dir in data_dirs):
            raise ViolationError("an epoch begins although there are data of this epoch or a newer one")
        if source and source.epoch in self.diverged_epochs:
            if source.corruption and (source.member_id, self.corrupt_member) in source.cluster.voters().items():
                raise ViolationError("an epoch begins with the data of the member that has diverged")
        elif self.backup and (self.backup.epoch, self.backup.revision) > (source.epoch, source.revision):
            raise ViolationError("an epoch begins with older data than backup has")
        for cluster in self.clusters[-1:]:
            kept = [data_dir for data_dir in data_dirs if data_dir is not self.backup and not data_dir.is_discarded]
            member_ids = {each.member_id for each in kept if each.cluster is cluster and not each.is_copy}
            is_newest = source and source.cluster is cluster and source.revision >= len(cluster.raft_log) - 1
            if 2 * len(member_ids & cluster.voters().keys()) > len(cluster.voters()) and not is_newest:
                raise ViolationError("committed data are lost, although a majority still has data")

    def check_after_disaster(self, epoch, source):
        """Check an epoch that begins, without a manual request, after volumes were restored or everything was lost."""
        if self.bucket.last_epoch and not source:
            raise ViolationError("an epoch begins empty, although the bucket has a count")
        if self.bucket.is_read and epoch <= self.bucket.last_epoch:
            raise ViolationError("an epoch begins although the bucket has this epoch or a newer one")
        if self.newest_copy and (source.epoch, source.revision) < self.newest_copy:
            raise ViolationError("an epoch begins with older data than a restored volume has")
        if self.newest_copy and epoch == source.epoch + 1:
            raise ViolationError("the count epoch may stay the same, although volumes were restored")

    def check_two_histories(self, order):
        """Check an epoch that begins while the bucket has another history."""
        if order.merge == order.back:
            raise ViolationError("an epoch must either merge the other history, or go back on purpose")
        if order.epoch not in self.requested_epochs:
            raise ViolationError("an epoch replaces the other history without a manual request")
        if order.epoch <= self.bucket.last_epoch:
            raise ViolationError("an epoch is no later than the other history's")

    # Events

    def quorums(self, network_side=0):
        """Return each cluster that serves, with its leader and the connected data dirs.

        On the controller's side of a network partition, a cluster counts only if the controller can reach one of its
        members.
        """
        running = [member for member in self.members if member.is_running and member.network_side == network_side]
        quorums, data_dirs = [], [member.data_dir for member in running]
        for cluster in {id(data_dir.cluster): data_dir.cluster for data_dir in data_dirs}.values():
            if leader := cluster.elect(data_dirs):
                listed_ids = {listed.id for listed in cluster.raft_log[leader.revision]}
                own = [each for each in data_dirs if each.cluster is cluster and each.member_id in listed_ids]
                if network_side or any(member.can_answer() and member.data_dir in own for member in self.members):
                    quorums.append((cluster, leader, own))
        return quorums

    def commit(self, cluster, leader, data_dirs, new_list=None):
        """Commit a log entry: replicate it to a majority that includes the leader, and at random to other members."""
        if leader.revision < len(cluster.raft_log) - 1 and not cluster.has_run_on_copy:
            raise ViolationError("etcd has lost what a quorum committed")
        voters, votes = cluster.voters(), 0
        cluster.raft_log.append(new_list or cluster.raft_log[-1])
        leader.revision = len(cluster.raft_log) - 1
        for data_dir in sorted(data_dirs, key=lambda data_dir: (data_dir is not leader, self.rng.random())):
            if 2 * votes <= len(voters) or self.rng.random() < 0.5:
                cluster.replicate(leader, data_dir)
                votes += data_dir.member_id in voters

    def advance(self):
        """Advance the members, etcd and Kubernetes by one step."""
        for member in self.members:
            if member.preparing:
                member.finish_epoch()
                self.check()
        self.replace_pods()
        for cluster, leader, data_dirs in self.quorums():
            if not cluster.alarms and self.rng.random() < 0.2:
                cluster.compactions += 1
            for data_dir in data_dirs:
                cluster.replicate(leader, data_dir)
            cluster.compare_hashes(leader, data_dirs)
            for member in self.members:
                if member.is_running and member.network_side == 0 and member.data_dir.cluster is cluster:
                    listed_by_id = {listed.id: listed for listed in cluster.raft_log[-1]}
                    own_entry = listed_by_id.get(member.data_dir.member_id)
                    if not own_entry:  # the member was removed, so its etcd exits at every start
                        member.data_dir.is_unusable = True
                        member.restart_container()
                    elif own_entry.is_unstarted:
                        new_list = listed_by_id | {own_entry.id: replace(own_entry, is_unstarted=False)}
                        self.commit(cluster, leader, data_dirs, tuple(new_list.values()))

    def replace_pods(self):
        """Terminate the pods that are allowed to stop, and create missing pods."""
        served = [
            data_dir for side in (0, EXPIRED_SIDE) for *_, data_dirs in self.quorums(side) for data_dir in data_dirs
        ]
        for member in self.members:
            if (not member.pod and member.number < self.replicas) or (
                member.is_terminating
                and member.has_kubelet_contact
                and not (member.is_node_lost or member.asks_to_stop())
            ):
                member.replace_pod()
            member.is_ready = (
                member.is_passing_probes
                and member.is_running
                and any(member.data_dir is data_dir for data_dir in served)
            )

    def update(self, flaw=None):
        self.revision = next(self.numbers)
        self.flaws |= {self.revision: flaw} if flaw else {}

    def run_event(self, event):
        self.event_counts[event] += 1
        if event in DATA_LOSS_EVENTS:
            self.corrupt_member = None
        if event == "controller pass":
            is_any = self.rng.random() < self.second_controller_share
            (self.rng.choice(self.controllers) if is_any else self.controllers[0]).switch()
            self.check()
        else:
            EVENTS[event](self, self.rng.choice(self.members))

    def request_epoch(self, kind, *, back=False):
        """Write a manual request for a new epoch, or withdraw the request if `kind` is None."""
        names = {"snapshot": SNAPSHOT} if kind is RequestKind.SNAPSHOT else {}
        request = ManualRequest(str(next(self.numbers)), kind, back=back, **names) if kind else None
        self.write(replace(self.record, request=request))

    def is_settled(self):
        for cluster, _, data_dirs in self.quorums():
            is_complete = len(data_dirs) == len(cluster.raft_log[-1]) == self.members_wanted == self.replicas
            return (
                is_complete
                and {*cluster.voters().values()} == {*range(self.members_wanted)}
                and not self.record.open_request
                and not cluster.alarms
                and not any(data_dir.is_copy for data_dir in data_dirs)
                and len({data_dir.corruption for data_dir in data_dirs}) == 1
                and not any(member.claim for member in self.members[self.members_wanted :])
                and all(
                    member.revision == self.revision and not member.is_terminating
                    for member in self.members[: self.members_wanted]
                )
            )
        return False

    def has_unreadable_volume(self):
        """Return whether a volume without a pod may have the only data."""
        return not self.backup and any(member.claim and not member.pod for member in self.members)

    def manual_restore_reason(self):
        """Return why the cluster needs a manual request for a restore, or "" if it must recover without one."""
        if not self.quorums() and any(member.data_dir and member.data_dir.is_unusable for member in self.members):
            return "data are damaged"
        for cluster, _, data_dirs in self.quorums():
            versions = Counter(each.corruption for each in data_dirs if each.member_id in cluster.voters())
            if cluster.alarms == {0} and max(versions.values()) <= max(1, len(cluster.voters()) // 2):
                return "no majority shows whose data are wrong"
        if self.record.open_request and self.record.open_request.kind is RequestKind.SNAPSHOT:
            return "the requested snapshot is lost"
        if not self.record.voters:
            return "there is no record"
        if self.has_unreadable_volume():
            return "a volume without a pod may have data"
        last = self.clusters[-1]
        is_list_outdated = last.epoch == self.record.epoch and self.record.voters != {*last.voters().values()}
        return "a volume was lost just when etcd's list changed" if is_list_outdated else ""


def _count(world, _):
    for quorum in [*world.quorums(world.rng.choice([0, 0, 0, 1])), *world.quorums(EXPIRED_SIDE)]:
        if not quorum[0].alarms:
            world.commit(*quorum)


def _back_up(world, _):
    for _, leader, _ in world.quorums() if world.is_backup_answering else []:
        world.backup = copy(leader)  # snapshot and journal


def _restart(world, member):
    if not member.is_node_lost and member.pod:
        member.restart_container()
        if world.rng.random() < 0.5:
            member.start_etcd()  # as if no controller had answered


def _lose_volumes(world, _):
    for each in world.rng.sample(world.members, world.rng.choice([1, 1, 2, 5])):
        if not each.is_node_lost:
            each.lose_volume()


def _damage_data(world, member):
    if member.data_dir:
        member.data_dir.is_unusable, member.data_dir.is_damaged = True, world.rng.random() < 0.5
        member.restart_container()


def _corrupt_value(world, member):
    """Change a value on a member's disk, unnoticed by etcd."""
    if member.data_dir and member.data_dir.revision:
        world.corrupt_member = member.number if world.is_settled() and world.members_wanted > 1 else None
        member.data_dir.corruption = next(world.numbers)


def _kill_seed(world, _):
    """Kill every etcd that is preparing an epoch, as if it ran out of memory. Its launcher asks for a new order."""
    for member in world.members:
        if member.preparing:
            _, source = member.preparing
            if source and source is not world.backup and not world.rules.distinguishes_kills_from_damage:
                source.is_reported_damaged = True
            member.preparing = None


def _toggle_scheduling(_, member):
    """Toggle whether a member's first pod can be scheduled. An unschedulable pod gets no volume either."""
    if member.is_scheduled and not (member.data_dir or member.aside_dir or member.preparing or member.is_node_lost):
        member.replace_pod()
        member.is_scheduled = False
    else:
        member.is_scheduled = True


def _toggle_partition(_, member):
    member.network_side = 1 - member.network_side


def _toggle_reachability(_, member):
    member.is_reachable = not member.is_reachable


def _toggle_node(_, member):
    if member.is_node_lost:
        member.is_node_lost = False
        member.lose_volume()  # an operator has replaced the node
    else:
        member.is_node_lost, member.is_running, member.preparing = True, False, None


def _replace_pods(world, member):
    """Roll out a new revision, which may have a flaw, or delete a pod as an operator would."""
    if world.rng.random() < 0.6:
        world.update(world.rng.choice(FLAWS) if world.rng.random() < 0.3 else None)
    else:
        member.is_terminating = bool(member.pod)


def _break_pods(world, _):
    """Break all pods until they are updated, as if they had too little memory."""
    world.flaws |= {member.revision: NO_ANSWER for member in world.members}
    for member in world.members:
        member.restart_container()


def _toggle_probes(_, member):
    member.is_passing_probes = not member.is_passing_probes


def _toggle_kubelet_contact(_, member):
    """Cut the kubelet of a healthy node off from Kubernetes, or reconnect it."""
    member.has_kubelet_contact = not member.has_kubelet_contact


def _change_size(world, _):
    world.members_wanted = world.rng.choice([1, 3, 5])


def _new_controller(world, _):
    world.controllers = [world.new_controller(), *world.controllers[: world.rng.choice([0, 1, 2])]]


def _toggle_backup(world, _):
    world.is_backup_answering = not world.is_backup_answering


def _lose_backup(world, _):
    world.backup = None


def _toggle_bucket(world, _):
    world.bucket.is_readable = not world.bucket.is_readable


def _read_bucket(world, _):
    """Make the backup service fill its empty volume from the bucket."""
    if world.bucket.is_readable:
        world.backup, world.bucket.is_read = world.backup or world.bucket.data_dir, True


def _empty_record(world, _):
    world.write(Record())


def _restore(world, _):
    world.request_epoch(world.rng.choice([RequestKind.CONTINUE, RequestKind.SNAPSHOT, RequestKind.EMPTY, None]))


def _go_back(world, _):
    world.request_epoch(world.rng.choice([RequestKind.SNAPSHOT, RequestKind.EMPTY]), back=True)


EVENTS = {
    "advance": lambda world, _: world.advance(),
    "count": _count,
    "back up": _back_up,
    "restart": _restart,
    "lose volumes": _lose_volumes,
    "damage data": _damage_data,
    "corrupt a value": _corrupt_value,
    "kill a seed": _kill_seed,
    "toggle scheduling": _toggle_scheduling,
    "toggle partition": _toggle_partition,
    "toggle reachability": _toggle_reachability,
    "toggle node": _toggle_node,
    "replace pods": _replace_pods,
    "break pods": _break_pods,
    "toggle probes": _toggle_probes,
    "toggle kubelet contact": _toggle_kubelet_contact,
    "change size": _change_size,
    "new controller": _new_controller,
    "toggle backup": _toggle_backup,
    "lose backup": _lose_backup,
    "toggle bucket": _toggle_bucket,
    "read the bucket": _read_bucket,
    "empty the record": _empty_record,
    "restore": _restore,
    "go back": _go_back,
}
RATES = {"controller pass": 30, "advance": 4, "count": 4, "back up": 2, "restart": 1}
FAULTS = {
    "lose volumes": 2,
    "damage data": 0.3,
    "corrupt a value": 0.5,
    "kill a seed": 1,
    "toggle scheduling": 1,
    "toggle partition": 1,
    "toggle reachability": 1,
    "toggle node": 0.5,
    "replace pods": 2,
    "break pods": 0.2,
    "toggle probes": 0.5,
    "toggle kubelet contact": 0.5,
    "change size": 0.5,
    "new controller": 1,
    "toggle backup": 0.5,
    "lose backup": 0.3,
    "empty the record": 0.2,
    "restore": 0.4,
}

# After these events, a member other than the corrupt one may legitimately be replaced.
DATA_LOSS_EVENTS = ("lose volumes", "damage data", "toggle node", "change size", "empty the record", "restore")

# Operator interventions, which are tried in this order until the cluster has recovered.
HELP_STEPS = ("no help", "nodes replaced", "a restore", "an empty restore")


def run_schedule(seed, rules, event_counts=None):
    """Run random events, then have the cluster recover. Raises ViolationError."""
    rng, event_counts = random.Random(seed), Counter() if event_counts is None else event_counts
    with patched_rules(rules), closing(World(rng, event_counts, rules)) as world:
        _run_events(world, rng)
        _recover(world, event_counts)
        if rng.random() < 0.2:
            _expire_and_renew(world, rng)
            _recover(world, Counter())
        if rng.random() < 0.2:
            rng.choice([_restore_volumes, _restore_volumes, _lose_everything])(world, rng)
            _recover(world, Counter())
        elif rng.random() < 0.2:
            _diverge_history(world, rng)
            _recover(world, Counter())


def _run_events(world, rng):
    fault_rate = rng.choice([0.1, 0.3, 1])
    event_rates = RATES | {fault: rate * fault_rate for fault, rate in FAULTS.items() if rng.random() < 0.4}
    _run_some(world, rng, event_rates, rng.choice([100, 300]))


def _expire_and_renew(world, rng):
    """Expire all certificates of a healthy cluster, and renew them some time later, as `pulumi up` would."""
    world.event_counts["expire certificates"] += 1
    world.expired_revisions = {world.revision}
    for member in world.members:
        member.network_side = EXPIRED_SIDE if member.pod else 0
    rates = RATES | {"restart": rng.choice([0, 1]), "new controller": 0.5, "toggle probes": rng.choice([0, 0.5])}
    for is_renewed in (False, True):
        if is_renewed:
            world.update()
        _run_some(world, rng, rates, 50)


def _run_some(world, rng, rates, number):
    for event in rng.choices(list(rates), list(rates.values()), k=number):
        world.run_event(event)


def _update_record(world):
    """Run the controller until the record reflects the last change to a healthy cluster."""
    for _ in range(20):
        world.controllers[0].switch()


def restore_copies(world, copies):
    """Restore the members' volumes from earlier copies. The members lose data, so the controller may replace them."""
    for member, data_dirs in copies.items():
        member.restore_volume(data_dirs)
    world.newest_copy = max((data_dir.epoch, data_dir.revision) for data_dir, _ in copies.values())
    world.corrupt_member = None


def _restore_volumes(world, rng):
    """Copy the volumes of a healthy cluster at different moments, and restore some or all of them later.

    If all volumes are restored, the record and the snapshot volume may be old copies, too.
    """
    world.event_counts["restore volumes"] += 1
    _update_record(world)
    old_record, old_backup, members = world.record, world.backup, world.members[: world.members_wanted]
    copies = {}
    for member in rng.sample(members, rng.choice([len(members), rng.randint(1, len(members))])):
        copies[member] = member.copy_volume()
        _run_some(world, rng, RATES | {"lose volumes": rng.choice([0, 1])}, 20)
        _recover(world, Counter())
    _update_record(world)
    restore_copies(world, copies)
    for member in copies:
        member.is_reachable = rng.random() < 0.7
    if len(copies) == len(members) and rng.random() < 0.5:
        world.write(old_record)
        world.backup, world.controllers = rng.choice([old_backup, None]), [world.new_controller()]
    world.bucket.is_readable = rng.random() < 0.5
    world.miss_rate = rng.choice([0, 0.2])
    faults = ("toggle reachability", "toggle backup", "new controller", "kill a seed", "replace pods")
    _run_some(world, rng, RATES | {"restart": rng.choice([0, 5])} | dict.fromkeys(faults, 0.5), 200)


def _lose_everything(world, rng):
    """Lose everything except the bucket, and deploy again. The bucket's newest snapshot may be damaged."""
    world.event_counts["lose everything"] += 1
    [(cluster, leader, _)] = world.quorums()
    world.bucket = Bucket(copy(leader), cluster.epoch + rng.choice([0, 1, 2]), is_readable=rng.random() < 0.5)
    world.backup, world.requested_epochs, world.controllers = None, set(), [world.new_controller()]
    world.write(Record())
    for member in world.members:
        member.lose_volume()
    faults = ("toggle bucket", "read the bucket", "toggle backup", "new controller", "kill a seed")
    _run_some(world, rng, RATES | dict.fromkeys(faults, 0.5), 100)


def _diverge_history(world, rng):
    """Stop a healthy cluster, let another deployment continue the count, and start the cluster's pods again.

    The controller stays reachable throughout, because members would otherwise start on their own.
    """
    world.event_counts["meet another history"] += 1
    _update_record(world)
    world.bucket = Bucket(last_epoch=world.record.epoch + rng.choice([0, 1, 2]), has_other_history=True)
    world.controllers = [world.new_controller()]
    for member in world.members:
        member.restart_container()
    rates = RATES | {"restart": 0}
    _run_some(world, rng, rates, 20)
    world.bucket.is_read = True
    _update_record(world)
    faults = ("toggle bucket", "toggle backup", "lose volumes", "kill a seed", "restore", "go back")
    _run_some(world, rng, rates | {fault: rng.choice([0, 0.5]) for fault in faults}, 200)
    world.bucket.is_readable = True
    if world.bucket.has_other_history:
        world.request_epoch(RequestKind.CONTINUE)


def _recover(world, event_counts):
    if not world.backup:  # if the backup service has data, recovery must not depend on the bucket
        world.bucket.is_readable = True
        _read_bucket(world, None)
    world.controllers, world.is_backup_answering, world.miss_rate = [world.new_controller()], True, 0
    for member in world.members:
        member.network_side = member.network_side if member.has_expired() else 0
        member.is_reachable = member.is_scheduled = member.is_passing_probes = member.has_kubelet_contact = True
    if world.revision in world.flaws:
        world.update()
    for help_step in HELP_STEPS:
        if help_step == "nodes replaced":
            for member in world.members:
                if member.is_node_lost:
                    _toggle_node(world, member)
        elif help_step == "a restore":
            if not (reason := world.manual_restore_reason()):
                raise ViolationError("the cluster does not recover without help")
            event_counts["restored because " + reason] += 1
            world.request_epoch(RequestKind.CONTINUE)
        elif help_step == "an empty restore":
            if not world.has_unreadable_volume():
                break
            world.request_epoch(RequestKind.EMPTY)
        for steps in range(400):
            world.controllers[0].switch()
            if steps % 5 == 4:
                world.advance()
                if world.is_settled():
                    event_counts["recovered with " + help_step] += 1
                    return
    raise ViolationError("the cluster does not recover")
