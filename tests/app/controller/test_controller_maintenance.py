"""The controller's etcd maintenance: setting up users, and clearing alarms that would block writes permanently."""

import threading
from dataclasses import replace
from types import SimpleNamespace

import pytest
from aetcd import rpc

from controller.facts import Facts, KubernetesFacts, ListedMember, QuorumFacts
from controller.maintenance import Maintenance
from controller.metrics import Metrics
from etcd.errors import CompactedError, EtcdUnavailableError
from etcd.member import DataHash
from etcd.status import Sizes, Status
from tests.waiting import TIMEOUT

QUORUM = QuorumFacts(1, 7, (ListedMember(100, 0), ListedMember(101, 1)), leader_id=100)
QUOTA = 1000


class FakeMember:
    """A fake member. Defragmenting shrinks its database file to `in_use` bytes."""

    def __init__(self, id_, in_use):
        self.id, self.in_use, self.file = id_, in_use, QUOTA
        self.disarmed, self.auth = [], FakeUsers()

    def status(self):
        return Status(self.id, 7, 100, 9, sizes=Sizes(self.file, self.in_use, QUOTA))

    def read(self, _request):
        raise EtcdUnavailableError("no leader")

    def compact(self, revision):
        assert revision == self.status().revision
        raise CompactedError  # another member has compacted already

    def defragment(self):
        self.file = self.in_use

    def disarm(self, alarm, member_id):
        self.disarmed.append((alarm, member_id))


class FakeUsers:
    """A fake of etcd's auth API. Authentication is disabled at first."""

    def __init__(self):
        self.is_enabled, self.roles = False, {}

    def __getattr__(self, _):
        return lambda request, timeout: None

    def RoleGet(self, request, timeout):  # noqa: N802 - etcd's name
        return rpc.AuthRoleGetResponse()

    def UserGrantRole(self, request, timeout):  # noqa: N802
        self.roles[request.user] = request.role

    def AuthEnable(self, request, timeout):  # noqa: N802
        self.is_enabled = self.roles["root"] == "root"  # etcd requires a root user with the root role


def run(*members, **alarms):
    """Run the maintenance once, and wait until it is done."""
    maintenance = Maintenance(SimpleNamespace(has_tls=False, client_of=lambda number: members[number]), Metrics())
    statuses = {number: member.status() for number, member in enumerate(members)}
    maintenance.run(Facts({}, KubernetesFacts(3, 3), replace(QUORUM, **alarms), statuses=statuses))
    if maintenance._thread is not None:
        maintenance._thread.join(60)


@pytest.mark.parametrize(
    ("in_use", "ended"), [(300, [("NOSPACE", 100)]), (950, [])], ids=["frees enough", "frees too little"]
)
def test_nospace_alarm_ends_if_defragmenting_frees_space(in_use, ended):
    members = FakeMember(100, 300), FakeMember(101, in_use)
    run(*members, no_space=frozenset({100}))
    assert [alarm for member in members for alarm in member.disarmed] == ended


def test_leader_is_defragmented_last(monkeypatch):
    defragmented = []
    monkeypatch.setattr(FakeMember, "defragment", lambda member: defragmented.append(member.id))
    run(FakeMember(100, 300), FakeMember(101, 300), FakeMember(102, 300), no_space=frozenset({100}))
    assert defragmented == [101, 102, 100]


@pytest.mark.parametrize(
    ("named", "ended"),
    [({100}, []), ({109}, [109]), ({0}, []), ({0, 100}, []), ({0, 109}, [0, 109])],
    ids=["listed", "removed", "unknown member", "then a listed one", "then a removed one"],
)
def test_corrupt_alarm_ends_once_member_is_removed(named, ended):
    member = FakeMember(100, 300)
    run(member, corrupt=frozenset(named))
    assert member.disarmed == [("CORRUPT", entry) for entry in ended]


def test_each_new_cluster_gets_users_and_auth():
    maintenance = Maintenance(SimpleNamespace(has_tls=True, client_of=lambda _: member), Metrics())
    for cluster in (7, 8):
        member = FakeMember(100, 300)
        quorum = replace(QUORUM, cluster_id=cluster)
        maintenance.run(Facts({}, KubernetesFacts(3, 3), quorum, statuses={0: member.status()}))
        assert member.auth.is_enabled
        assert member.auth.roles["counter"] == "counter", "counters must not get the role root"


class HashingMember(FakeMember):
    """A fake member with an alarm that names nobody. Its hash takes until `may_answer` is set."""

    def __init__(self, id_):
        super().__init__(id_, 300)
        self.may_answer, self.hashes = threading.Event(), 0

    def status(self):
        return replace(super().status(), corrupt=frozenset({0}))

    def hash(self):
        self.hashes += 1
        assert self.may_answer.wait(TIMEOUT)
        return DataHash(self.id, 5, 9)


def test_slow_hash_blocks_nothing_and_runs_once():
    members = HashingMember(100), HashingMember(101)
    maintenance = Maintenance(SimpleNamespace(has_tls=False, client_of=members.__getitem__), Metrics())
    statuses = {number: member.status() for number, member in enumerate(members)}

    def run_with(*alarms):
        quorum = replace(QUORUM, corrupt=frozenset(alarms))
        maintenance.run(Facts({}, KubernetesFacts(3, 3), quorum, statuses=statuses))

    for alarms in ({0}, {0}, {0, 109}):
        run_with(*alarms)
    assert members[0].disarmed == [("CORRUPT", 0), ("CORRUPT", 109)], "other alarms are still cleared"
    for member in members:
        member.may_answer.set()
    maintenance._hash_comparison._thread.join(TIMEOUT)
    run_with(0)
    maintenance._hash_comparison._thread.join(TIMEOUT)
    assert [member.hashes for member in members] == [1, 1], "the same data would have the same hashes again"


class FrozenMember(FakeMember):
    """A fake member that stays at a revision. `header` replaces fields of its reads, which wait for `may_answer`."""

    def __init__(self, id_, revision, receipt=b"orders=1", **header):
        super().__init__(id_, 300)
        self.receipt = receipt
        self.revision, self.header, self.raised, self.reads = revision, header, [], 0
        self.may_answer = threading.Event()

    def status(self):
        return replace(super().status(), revision=self.revision)

    def read(self, _request):
        assert self.may_answer.wait(TIMEOUT)
        self.reads += 1
        header = {"cluster_id": 7, "member_id": self.id, "revision": self.revision} | self.header
        return rpc.RangeResponse(header=header, kvs=[{"key": b"w/a", "value": self.receipt}])

    def raise_alarm(self, alarm, member_id):
        self.raised.append((alarm, member_id))


class FailingMember(FrozenMember):
    read = FakeMember.read


@pytest.mark.parametrize(
    ("other", "reads", "raised"),
    [
        pytest.param(FrozenMember(101, 8), 2, [("CORRUPT", 0)], id="behind"),
        pytest.param(FrozenMember(101, 10), 2, [("CORRUPT", 0)], id="ahead"),
        pytest.param(FailingMember(101, 8), 2, [], id="fails"),
        pytest.param(FrozenMember(101, 8, member_id=109), 2, [], id="replaced"),
        pytest.param(FrozenMember(101, 8, cluster_id=8), 2, [], id="restored"),
        pytest.param(FrozenMember(102, 8), 0, [], id="learner"),
        pytest.param(FrozenMember(101, 9, b"orders=2"), 2, [("CORRUPT", 0)], id="another receipt"),
    ],
)
def test_only_diverged_voter_raises_an_alarm(other, reads, raised):
    """The members hang during two passes, which neither wait for them, nor start a second comparison."""
    members = FrozenMember(100, 9), other
    maintenance = Maintenance(SimpleNamespace(has_tls=False, client_of=members.__getitem__), Metrics())
    quorum = replace(QUORUM, listed_members=(*QUORUM.listed_members, ListedMember(102, 2, is_voter=False)))
    statuses = {number: member.status() for number, member in enumerate(members)}
    for _ in range(2):
        maintenance.run(Facts({}, KubernetesFacts(3, 3), quorum, statuses=statuses))
    for member in members:
        member.may_answer.set()
    if thread := maintenance.revision_check._thread:
        thread.join(TIMEOUT)
    assert (members[0].reads, members[0].raised) == (reads, raised)


def test_idle_members_are_compared_only_once():
    members = FrozenMember(100, 9), FrozenMember(101, 9)
    maintenance = Maintenance(SimpleNamespace(has_tls=False, client_of=members.__getitem__), Metrics())
    statuses = {number: member.status() for number, member in enumerate(members)}
    for member in members:
        member.may_answer.set()
    for _ in range(3):
        maintenance.run(Facts({}, KubernetesFacts(3, 3), QUORUM, statuses=statuses))
        maintenance.revision_check._thread.join(TIMEOUT)
    assert (members[0].reads, members[0].raised) == (2, [])
