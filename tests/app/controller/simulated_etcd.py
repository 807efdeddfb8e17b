"""The part of the simulation that is modeled on etcd's source: elections, replication, and membership changes."""

from collections import Counter
from dataclasses import dataclass, field, replace

from controller.decision import Add, Promote, Remove
from controller.facts import ListedMember
from etcd.member import DataHash


@dataclass(eq=False)
class DataDir:
    """A member's data: its cluster's Raft log up to `revision`. `member_id` is the member's ID in etcd."""

    cluster: Cluster | None
    epoch: int
    member_id: int = 0
    revision: int = 0
    is_complete: bool = True
    is_unusable: bool = False  # whether etcd fails whenever it starts with this data
    is_damaged: bool = False  # whether the data can't even be used to begin a new epoch
    is_reported_damaged: bool = False  # whether the launcher reports the data as damaged
    is_discarded: bool = False  # whether the data was set aside because of a manual request, or diverged revisions
    is_copy: bool = False  # whether the data is on a volume that was restored from a copy
    corruption: int = 0  # identifies a silently corrupted value on the disk, or is 0 if there is none
    last_compaction: int = 0
    hashed_compaction: int = 0  # the last compaction whose hash etcd knows; 0 after a restart
    deleted_corruption: int = 0  # a corrupted value in an old revision, which only the last compaction's hash shows

    @property
    def data_revision(self):
        """Return the revision that etcd reports. Each odd corruption has made a transaction fail on this member."""
        return self.revision - self.corruption % 2

    @property
    def has_diverged(self):
        """Return whether other transactions have succeeded here. With a negative corruption, they are equally many."""
        return self.data_revision != self.revision or self.corruption < 0

    def hash(self, revision=0):
        """Return the hash of the current data, or up to the last compaction. Compactions stand for their revisions."""
        if revision and revision == self.hashed_compaction:
            return DataHash(hash((revision, self.corruption, self.deleted_corruption)), revision - 1, revision)
        covered = self.last_compaction, revision or self.data_revision
        return DataHash(hash((covered, self.corruption)), *covered)


@dataclass(eq=False)
class Cluster:
    """One etcd cluster. Its Raft log holds the member list at each revision."""

    id: int
    epoch: int
    raft_log: list[tuple[ListedMember, ...]]
    alarms: set[int] = field(default_factory=set)  # IDs of members with a CORRUPT alarm; 0 if the member is unknown
    compactions: int = 0
    has_run_on_copy: bool = False  # if a member has run on a restored volume, Raft's guarantees no longer hold
    data_epoch: int = 0  # see `Begin.data_epoch`
    leader: int = 0
    match_revisions: dict[int, int] = field(default_factory=dict)  # each member's revision, as known to the leader

    def voters(self, revision=-1):
        return {listed.id: listed.member for listed in self.raft_log[revision] if listed.is_voter}

    def elect(self, data_dirs):
        """Return the elected leader's data dir, or None if there is no quorum.

        Each candidate uses its own member list, and no member votes for a candidate whose log is shorter than its own.
        """
        data_dirs = [data_dir for data_dir in data_dirs if data_dir.cluster is self]
        for data_dir in sorted(data_dirs, key=lambda data_dir: -data_dir.revision):
            voters = self.voters(data_dir.revision)
            votes = [each for each in data_dirs if each.member_id in voters and each.revision <= data_dir.revision]
            if data_dir.member_id in voters and 2 * len(votes) > len(voters):
                return data_dir
        return None

    def replicate(self, leader, data_dir):
        """Bring a member up to date with the leader. A member without data gets a Raft snapshot."""
        if self.leader != leader.member_id:
            self.leader, self.match_revisions = leader.member_id, {}
        if data_dir.revision > leader.revision:
            return  # the leader runs on an old copy, but a member never undoes what it has committed
        if not data_dir.revision:
            data_dir.corruption, data_dir.last_compaction = leader.corruption, leader.last_compaction
        data_dir.revision = self.match_revisions[data_dir.member_id] = leader.revision
        if data_dir.last_compaction < self.compactions:
            data_dir.last_compaction = data_dir.hashed_compaction = self.compactions
            data_dir.deleted_corruption = 0

    def compare_hashes(self, leader, data_dirs):
        """Raise an alarm for members whose hashes differ from the majority's (CompactHashCheck)."""
        hashes = {
            each.member_id: each.hash(leader.hashed_compaction)
            for each in data_dirs
            if leader.hashed_compaction and each.hashed_compaction == leader.hashed_compaction
        }
        [(majority_hash, votes), *other_hashes] = Counter(hashes.values()).most_common() or [(0, 0)]
        if other_hashes:
            is_majority = 2 * votes > len(self.raft_log[leader.revision])
            self.alarms |= (
                {member_id for member_id, each in hashes.items() if each != majority_hash} if is_majority else {0}
            )

    def list_after(self, change, leader, data_dirs, new_id):
        """Return the member list after a change, or None if etcd's "strict reconfig check" rejects the change."""
        new_list, voters = self.raft_log[leader.revision], self.voters(leader.revision)
        listed_ids, connected = {listed.id for listed in new_list}, {data_dir.member_id for data_dir in data_dirs}
        active, size = len(voters.keys() & connected), len(voters)
        match change:
            case Add(member):  # a quorum must be connected
                is_accepted = all(listed.member != member for listed in new_list) and (
                    size == 1 or active > (size + 1) // 2
                )
                new_list = (*new_list, ListedMember(new_id, member, is_voter=False, is_unstarted=True))
            case Promote(member_id):  # the learner must have nearly caught up, but it may have died since
                self.replicate(leader, leader)
                is_accepted = (
                    member_id in listed_ids and self.match_revisions.get(member_id, 0) >= 0.9 * leader.revision
                )
                new_list = tuple(
                    replace(each, is_voter=True, is_unstarted=False) if each.id == member_id else each
                    for each in new_list
                )
            case Remove(member_id):  # a quorum must be connected afterwards, unless the member itself is down
                is_down = member_id not in connected
                is_accepted = member_id in listed_ids and (
                    member_id not in voters or (size > 1 and (is_down or active > 1 + (size - 1) // 2))
                )
                new_list = tuple(each for each in new_list if each.id != member_id)
        return new_list if is_accepted else None
