"""Single passes of the controller: the order of its steps, and when it skips some."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock, patch

import pytest

from controller.controller import Controller
from controller.decision import Add, DeletePod
from controller.facts import BackupFacts, Claim, KubernetesFacts, ListedMember, QuorumFacts, Rollout
from controller.kubernetes_api import UnavailableError
from controller.members import MemberAnswers
from controller.metrics import Metrics
from controller.record import Record, RecordError
from controller.waiting_members import WaitingMembers
from member.messages import DataVersion, Join, Report

UIDS = {0: "a", 1: "b", 2: "c"}
KUBERNETES = KubernetesFacts(3, 3, "v", UIDS, {member: Claim("claim") for member in UIDS})
QUORUM = QuorumFacts(1, 7, tuple(ListedMember(100 + member, member) for member in UIDS), leader_id=100)
WITHOUT_DATA = Report(1, "b")


class FakeCluster:
    """A fake of both Kubernetes and the etcd members. `calls` records the controller's calls in order."""

    has_tls = False
    namespace = "shop"

    def __init__(self):
        self.record, self.version, self.calls = Record(), 1, []
        self.kubernetes, self.cluster_ids, self.quorum = KUBERNETES, dict.fromkeys(UIDS, 7), QUORUM
        self.changes_to_refuse = 0

    def read_record(self):
        self.calls.append("read")
        return self.record, str(self.version)

    def write_record(self, record, version, writer):
        self.calls.append("write")
        is_current = version == str(self.version)
        if is_current:
            self.record, self.version = record, self.version + 1
        return is_current

    def act(self, action):
        self.calls.append(action)

    def observe(self, argument):
        return self.kubernetes if isinstance(argument, int) else MemberAnswers(self.cluster_ids, {}, self.quorum)

    def change_membership(self, change, _):
        self.calls.append(change)
        self.changes_to_refuse -= 1
        return self.changes_to_refuse < 0


class AskingMembers(WaitingMembers):
    """Members that always wait for an order, with the same reports."""

    def __init__(self, reports):
        super().__init__()
        self.fixed_reports, self.orders = reports, {}

    def reports(self):
        return dict(self.fixed_reports)

    def answer(self, reports, orders, reason):
        self.orders |= orders


@pytest.fixture
def cluster():
    return FakeCluster()


def make_controller(cluster, *reports, backup=BackupFacts()):  # noqa: B008 - frozen
    waiting_members = AskingMembers({report.member: report for report in reports})
    return Controller("me", cluster, cluster, lambda _: backup, waiting_members, Metrics()), waiting_members


def test_record_is_written_before_acting_even_if_unchanged(cluster):
    controller, _ = make_controller(cluster, WITHOUT_DATA)
    controller.reconcile_once()
    cluster.calls.clear()
    cluster.cluster_ids = {0: 7, 2: 7}
    before = cluster.record
    controller.reconcile_once()
    calls = [call if isinstance(call, str) else type(call).__name__ for call in cluster.calls]
    assert calls == ["read", "write", "Remove"]
    assert cluster.record == before


def test_advice_names_the_namespace(cluster):
    cluster.cluster_ids, cluster.quorum = {}, None
    reports = [replace(WITHOUT_DATA, member=member, pod=uid) for member, uid in UIDS.items()]
    controller, _ = make_controller(cluster, *reports, backup=BackupFacts(is_empty=False))
    controller.reconcile_once()
    assert controller.status["says"].endswith("`ha-counter restore --empty --count continue --namespace shop`")


def test_nothing_happens_if_record_changed_meanwhile(cluster):
    controller, waiting_members = make_controller(cluster, WITHOUT_DATA)
    cluster.cluster_ids = {0: 7, 2: 7}
    cluster.write_record = lambda *_: False
    controller.reconcile_once()
    assert (cluster.calls, waiting_members.orders) == (["read"], {})


def test_join_waits_if_membership_just_changed(cluster):
    added = ListedMember(109, 1, is_voter=False, is_unstarted=True)
    cluster.cluster_ids = {0: 7}
    cluster.quorum = replace(QUORUM, listed_members=(QUORUM.listed_members[0], added))
    controller, waiting_members = make_controller(cluster, WITHOUT_DATA, replace(WITHOUT_DATA, member=2, pod=UIDS[2]))
    controller.reconcile_once()
    assert (cluster.calls[2:], waiting_members.orders) == ([Add(2)], {})
    cluster.changes_to_refuse = 1
    controller.reconcile_once()
    assert waiting_members.orders == {1: Join(QUORUM.epoch, (0, 1))}


def test_only_first_change_that_etcd_accepts_is_made(cluster):
    cluster.kubernetes, cluster.changes_to_refuse = replace(KUBERNETES, members_wanted=1), 1
    controller, _ = make_controller(cluster)
    controller.reconcile_once()
    assert [change.member_id for change in cluster.calls[2:]] == [101, 102]


@pytest.mark.parametrize("later_reports", [{}, {member: Report(member, "another") for member in UIDS}])
def test_epoch_begins_only_if_seed_still_asks(cluster, later_reports):
    cluster.cluster_ids, cluster.quorum = {}, None
    reports = [Report(member, pod) for member, pod in UIDS.items()]
    controller, waiting_members = make_controller(cluster, *reports)
    successive_reports = [waiting_members.reports(), later_reports]
    waiting_members.reports = lambda: successive_reports.pop(0)
    controller.reconcile_once()
    assert (cluster.record, waiting_members.orders) == (Record(), {})


def test_next_epoch_waits_for_recently_answering_member(cluster, monkeypatch):
    cluster.record = Record(1, 7, frozenset(UIDS), size=3)
    cluster.cluster_ids, cluster.quorum = {2: 7}, None
    backup = BackupFacts({"old": DataVersion(1, 5)}, "old", DataVersion(1, 5), is_empty=False)
    controller, waiting_members = make_controller(cluster, Report(0, "a"), WITHOUT_DATA, backup=backup)
    controller.reconcile_once()
    assert cluster.calls[-1] == DeletePod(2, "c"), "etcd-2 must restart to look up the revision of its data"
    cluster.cluster_ids = {}
    controller.reconcile_once()
    assert waiting_members.orders == {}, "the data of etcd-2 may be newer than the snapshot"
    monkeypatch.setattr("controller.observation.MEMBER_TIMEOUT", 0)
    controller.reconcile_once()
    assert waiting_members.orders[0].source == "old", "etcd-2 has not answered for too long"


def test_next_epoch_does_not_wait_for_voter_without_pod_and_volume(cluster):
    """The StatefulSet may be scaled down just after a member with a higher number was chosen to begin an epoch."""
    cluster.record = Record(2, 8, frozenset({4}), seed_pod_uid="gone", size=5)
    cluster.kubernetes = KubernetesFacts(1, 1, "v", {0: "a"}, {0: Claim("claim")})
    cluster.cluster_ids, cluster.quorum = {}, None
    backup = BackupFacts({"old": DataVersion(1, 5)}, "old", DataVersion(1, 5), is_empty=False)
    controller, waiting_members = make_controller(cluster, Report(0, "a"), backup=backup)
    controller.reconcile_once()
    assert waiting_members.orders[0].source == "old"
    assert cluster.record.voters == {0}


def test_only_the_current_pod_is_allowed_to_stop(cluster):
    controller, waiting_members = make_controller(cluster)
    waiting_members.asking_to_stop, waiting_members.allow_to_stop = lambda: {1: UIDS[1], 2: "previous pod"}, Mock()
    controller.reconcile_once()
    waiting_members.allow_to_stop.assert_called_once_with({1: UIDS[1]})


def test_report_of_previous_pod_is_ignored(cluster):
    cluster.cluster_ids = {0: 7, 2: 7}
    controller, _ = make_controller(cluster, Report(1, "another", DataVersion(0)))
    controller.reconcile_once()
    assert cluster.calls == ["read", "write"], "etcd-1 counts as not answering"


def test_decision_is_reported_although_kubernetes_fails(cluster):
    cluster.cluster_ids = dict.fromkeys(UIDS, 8)
    cluster.quorum = replace(QUORUM, listed_members=QUORUM.listed_members[:2])
    controller, _ = make_controller(cluster)
    cluster.act = Mock(side_effect=UnavailableError("no answer"))
    controller.reconcile_once()
    assert "missing or unhealthy members: etcd-2" in controller.status["says"]


def test_controller_idles_only_while_all_is_well(cluster):
    controller, waiting_members = make_controller(cluster)
    idle_waits = []
    waiting_members.wait_for_report = idle_waits.append

    def count_idle_waits(passes):
        idle_waits.clear()
        controller.run(Mock(wait=Mock(side_effect=[False] * passes + [True])))
        return len(idle_waits)

    assert count_idle_waits(3) == 2, "there is no wait before the first pass"
    unhealthy = replace(QUORUM.listed_members[2], is_healthy=False)
    cluster.quorum = replace(QUORUM, listed_members=(*QUORUM.listed_members[:2], unhealthy))
    assert count_idle_waits(3) == 1


def test_status_names_members_only_while_controller_decides(cluster):
    cluster.record, cluster.cluster_ids, cluster.quorum = Record(1, 7, frozenset(UIDS)), {0: 7}, None
    clock = Mock(return_value=0)
    controller = Controller("me", cluster, cluster, lambda _: None, WaitingMembers(), Metrics(), clock)
    clock.return_value = 61
    controller.reconcile_once()
    assert (controller.status["survivors"], controller.status["unreachable"]) == ([0], [1, 2])

    cluster.read_record = Mock(side_effect=UnavailableError("no answer"))
    controller.run(Mock(wait=Mock(side_effect=[False, True])))
    assert controller.status.keys().isdisjoint({"survivors", "unreachable"})


@pytest.mark.parametrize(
    ("pod_state", "seconds", "is_advised"),
    [("unready", 400, False), ("unready", 700, True), ("on_lost_nodes", 61, True)],
)
def test_starting_member_gets_time_before_replacement_advice(cluster, pod_state, seconds, is_advised):
    cluster.kubernetes = replace(KUBERNETES, start_seconds=269, rollout=Rollout(**{pod_state: frozenset({2})}))
    cluster.cluster_ids, clock = {0: 7, 1: 7}, Mock(return_value=0)
    cluster.quorum = replace(
        QUORUM, listed_members=(*QUORUM.listed_members[:2], ListedMember(102, 2, is_healthy=False))
    )
    controller = Controller("me", cluster, cluster, lambda _: None, WaitingMembers(), Metrics(), clock)
    clock.return_value = seconds
    controller.reconcile_once()
    assert ("replace-member 2" in controller.status["says"]) == is_advised


@pytest.mark.parametrize(
    ("changes", "expected"),
    [({}, True), ({"corrupt": frozenset({0})}, False), ({"listed_members": QUORUM.listed_members[:2]}, False)],
)
def test_nospace_alarm_hides_no_other_problem(cluster, changes, expected):
    cluster.quorum = replace(QUORUM, no_space=frozenset({100}), **changes)
    controller, _ = make_controller(cluster)
    controller.reconcile_once()
    assert controller.status["lacks_only_space"] is expected


HEALTH_GAUGES = {"members_wanted", "members_voting", "has_quorum", "all_well"}
DATABASE_GAUGES = {"etcd_alarms", *(f"etcd_database_{name}_bytes" for name in ("file", "in_use", "quota"))}


@pytest.fixture
def gauges_after_pass(cluster, clock):
    """Return a function that lets some seconds go by, runs one pass, and returns the values of the gauges by name."""
    sizes = SimpleNamespace(file=2, in_use=1, quota=100)
    cluster.quorum = replace(QUORUM, listed_members=tuple(replace(each, sizes=sizes) for each in QUORUM.listed_members))
    metrics, waiting_members = Metrics(clock), AskingMembers({})
    waiting_members.wait_for_report = Mock()
    controller = Controller("me", cluster, cluster, lambda _: None, waiting_members, metrics)

    def run(seconds):
        clock.advance(seconds)
        controller.run(Mock(wait=Mock(side_effect=[False, True])))
        samples = [each for metric in metrics.registry.collect() if metric.type == "gauge" for each in metric.samples]
        return {sample.name.removeprefix("controller_"): sample.value for sample in samples}

    return run


@pytest.mark.parametrize("error", [UnavailableError("403 Forbidden"), RecordError("not JSON")])
def test_gauges_expire_only_if_passes_keep_failing(cluster, gauges_after_pass, error):
    healthy = gauges_after_pass(0)
    assert healthy.keys() == {"epoch", *HEALTH_GAUGES, *DATABASE_GAUGES}
    with patch.object(cluster, "read_record", side_effect=error):
        assert gauges_after_pass(30) == healthy
        assert gauges_after_pass(15) == {"epoch": QUORUM.epoch}
    assert gauges_after_pass(1) == healthy


def test_new_controller_claims_nothing_before_deciding(cluster, gauges_after_pass):
    cluster.read_record = Mock(side_effect=UnavailableError("no answer"))
    assert gauges_after_pass(0) == {"epoch": 0}


def test_database_gauges_expire_without_a_quorum(cluster, gauges_after_pass):
    gauges_after_pass(0)
    cluster.cluster_ids, cluster.quorum = {}, None
    assert gauges_after_pass(30).keys() >= DATABASE_GAUGES
    assert gauges_after_pass(15).keys() == {"epoch", *HEALTH_GAUGES}
