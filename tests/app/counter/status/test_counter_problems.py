import pytest

from counter.status.members import MemberStatus
from counter.status.problems import of_backup, of_bucket, of_certificates, of_controller, of_counters, of_members
from service.certificate_expiry import Deadlines

VOTER = MemberStatus("etcd-0", ready=True, votes=True, leads=True, revision=7, bytes=9)
LEARNER = MemberStatus("etcd-1", ready=True, votes=False, leads=False, revision=7, bytes=9)
UNREACHABLE = MemberStatus("etcd-2")


@pytest.mark.parametrize(
    ("members", "sentences"),
    [
        ([VOTER, VOTER, VOTER], []),
        ([VOTER, LEARNER, VOTER], ["etcd-1 is catching up: 2 of 3 members vote."]),
        (
            [VOTER, LEARNER, UNREACHABLE],
            ["etcd-2 did not answer in time. If this persists, see `kubectl describe pod etcd-2`."],
        ),
        (
            [VOTER, MemberStatus("etcd-1"), UNREACHABLE],
            ["etcd-1, etcd-2 did not answer in time. If this persists, see `kubectl describe pod etcd-1 etcd-2`."],
        ),
    ],
)
def test_members_without_vote_are_named(members, sentences):
    assert list(of_members(members)) == sentences


def test_only_three_invalid_totals_are_named():
    assert [*of_counters("dcba", str.upper)] == ["A", "B", "C"]


def test_advice_without_kubernetes_needs_no_pods():
    [member] = of_members([VOTER, MemberStatus("etcd-1"), UNREACHABLE], "/my run")
    assert member.endswith("see `tail '/my run/etcd1.log' '/my run/etcd2.log'`.")


def test_controller_is_quoted_only_if_urgent():
    assert list(of_controller({"says": "etcd-1 is defragmented", "urgent": False})) == []
    assert list(of_controller({"says": "it is full", "urgent": True})) == ["The controller says: it is full."]


@pytest.mark.parametrize(
    ("status", "sentences"),
    [
        (
            {},
            [
                (
                    "The backup service did not answer in time. If this persists, see "
                    "`kubectl describe pod --selector=app.kubernetes.io/name=etcd-backup`."
                )
            ],
        ),
        ({"log_lag": None, "problem": None}, []),
        (
            {"log_lag": 11.0, "problem": None},
            [
                (
                    "The backup journal is more than 10 seconds behind. "
                    "If this persists, see `kubectl logs deployment/etcd-backup`."
                )
            ],
        ),
        ({"log_lag": 11.0, "problem": "no space"}, ["The backup journal is interrupted: no space."]),
    ],
)
def test_backup_problems_are_explained(status, sentences):
    assert list(of_backup(status)) == sentences


@pytest.mark.parametrize(
    ("age", "problem", "endings"),
    [
        (60.0, None, []),
        (None, None, []),
        (61.0, None, ["is 61 s old: uploads are slow. See `kubectl logs deployment/etcd-backup`."]),
        (300.0, "the keys are refused.", ["is 5 minutes old: the keys are refused."]),
        (86400.0, "it is full", ["is 24 hours old: it is full."]),
        (None, "it does not exist", ["has not been updated since the backup service started: it does not exist."]),
    ],
)
def test_bucket_problem_has_age_and_reason(age, problem, endings):
    assert list(of_bucket({"age": age, "problem": problem})) == [f"The copy in the bucket {each}" for each in endings]


DAY = 24 * 60 * 60


@pytest.mark.parametrize(
    ("ca_days", "backup_days", "words"),
    [
        (3000, 21, []),
        (3000, 19, ["expire soon for backup. The first expires on 1970-01-20.", "`pulumi up`"]),
        (89, 89, ["CA certificate expires on 1970-03-31. Replace the CA", "Run `pulumi up` three times"]),
        (3000, -1, ["have expired for backup.", "your own issuer", "Don't restart any pod"]),
    ],
)
def test_certificate_is_reported_once_it_is_due(ca_days, backup_days, words):
    ca = Deadlines(ca_days * DAY, due_at=(ca_days - 90) * DAY)
    backup = Deadlines(backup_days * DAY, due_at=(backup_days - 20) * DAY)
    messages = [*of_certificates(ca, {"etcd-0": ca, "backup": backup}, now=0)]
    assert len(messages) == (1 if words else 0)
    assert [each for each in words if each not in messages[0]] == []
