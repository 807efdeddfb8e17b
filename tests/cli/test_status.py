import pytest

from cli.deployed import replicas
from cli.deployed.totals import Totals
from cli.status import status_lines
from ha_counter.errors import CommandError
from tests.cli.deployed.fake_deployment import HEALTHY, FakeDeployment


@pytest.mark.parametrize(("troubles", "code"), [([], 0), (["etcd-1 is down: 1 of 2 members vote."], 1)])
def test_status_is_printed_with_matching_exit_code(run, troubles, code, monkeypatch, capsys):
    monkeypatch.setattr(replicas, "status", lambda *_: {**HEALTHY, "troubles": [*troubles]})
    monkeypatch.setattr("cli.deployment.Kube", lambda *_: FakeDeployment())
    assert run("status", "-n", "ha-counter") == code
    assert capsys.readouterr().out.splitlines() == [
        *(troubles or ["All is well"]),
        "Count     13,164, 26 per second across all counters, count epoch 1",
        "Replicas  855ccd599-7tjv2 60%, 855ccd599-gpsxz 40%",
        "Members   etcd-0 leads, etcd-1 ready",
        "Backup    verified snapshot 4 s old, journal 0.9 s behind",
        "Release   1.0.0",
    ]


@pytest.mark.parametrize(
    ("totals", "leads", "line"),
    [
        ({"credit-notes": 351, "invoices": 1200}, True, "credit-notes 351; invoices 1,200"),
        (dict.fromkeys(["", *"abcde"], 1), True, "a 1; b 1; c 1; and 2 more"),
        (dict.fromkeys("abcd", 1), True, "a 1; b 1; c 1; and 1 more"),
        ("pods/exec is forbidden", True, "not known: pods/exec is forbidden"),
        ({}, False, "not known"),
    ],
)
def test_status_shows_named_counters(run, monkeypatch, capsys, totals, leads, line):
    kube = FakeDeployment()
    kube.totals = totals
    members = [{**HEALTHY["members"][0], "leads": leads}]
    monkeypatch.setattr(replicas, "status", lambda *_: {**HEALTHY, "members": members})
    monkeypatch.setattr("cli.deployment.Kube", lambda *_: kube)
    assert run("status", "-n", "ha-counter") == 0
    assert capsys.readouterr().out.splitlines()[2] == f"Counters  {line}"


def test_status_shows_the_bucket():
    backup = {**HEALTHY["backup"], "offsite": {"age": 75.2, "problem": "the keys are refused", "read_only": False}}

    lines = status_lines({**HEALTHY, "backup": backup}, Totals({}))

    assert "Bucket    newest copy 75 s old; the keys are refused" in lines


def test_suggested_commands_get_deployment_flags(run, monkeypatch, capsys):
    advice = "run `ha-counter restore latest`"  # as release 1.2.0 gives it
    backup = {**HEALTHY["backup"], "offsite": {"age": None, "problem": advice, "read_only": False}}
    monkeypatch.setattr(replicas, "status", lambda *_: {**HEALTHY, "troubles": [advice], "backup": backup})
    assert run("status") == 1
    assert capsys.readouterr().out.count("`ha-counter restore latest --context prod --namespace ha-counter`") == 2


def test_status_begins_with_notice_of_rehearsal():
    backup = {**HEALTHY["backup"], "offsite": {"age": None, "problem": None, "read_only": True}}

    lines = [*status_lines({**HEALTHY, "backup": backup}, Totals({}))]

    assert lines[0].startswith("This is a rehearsal")
    assert "Bucket    read-only" in lines


@pytest.mark.parametrize("answers", [True, False])
def test_reason_for_unready_pods_is_printed(run, answers, monkeypatch, capsys):
    def call(*_):
        if not answers:
            raise CommandError("counter has no pod")
        return {**HEALTHY, "troubles": []}

    kube = FakeDeployment()
    metadata = {"namespace": "ha-counter-nfs", "name": "nfs", "uid": "1", "generation": 1}
    spec = {"replicas": 1, "selector": {"matchLabels": {"app.kubernetes.io/name": "nfs"}}}
    labels = {"app.kubernetes.io/part-of": "ha-counter"}
    kube.put({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {**metadata, "labels": labels}, "spec": spec})
    event = {"type": "Warning", "reason": "FailedCreate", "message": "exceeded quota", "involvedObject": {"uid": "1"}}
    kube.put(
        {"apiVersion": "v1", "kind": "Event", "metadata": {"namespace": "ha-counter-nfs", "name": "nfs.1"}, **event}
    )
    monkeypatch.setattr(replicas, "status", call)
    monkeypatch.setattr("cli.deployed.cluster_record.controller_status", lambda *_: {"says": "the next epoch waits"})
    monkeypatch.setattr("cli.deployment.Kube", lambda *_: kube)
    assert run("status", "-n", "ha-counter") == 1
    output = capsys.readouterr()
    assert "StatefulSet ha-counter-nfs/nfs: 0 of 1 pods ready: nfs: exceeded quota\n" in output.out + output.err
    assert "All is well" not in output.out
    assert answers or "The controller says: the next epoch waits" in output.err


def test_unknown_values_are_printed_as_unknown():
    unknown = {
        **HEALTHY,
        **dict.fromkeys(("count", "epoch")),
        "rates": [],
        "replicas": [{"pod": None, "share": None}],
        "members": [{"name": "etcd-0", "revision": None}, {"name": "etcd-1", "votes": 0, "leads": 0, "revision": 3}],
        "backup": {"snapshot_age": None, "log_lag": None},
    }
    assert list(status_lines(unknown, Totals({})))[1:] == [
        "Count     not known, count epoch not known",
        "Replicas  name not known yet",
        "Members   etcd-0 does not answer, etcd-1 catches up",
        "Backup    no verified snapshot is known",
        "Release   1.0.0",
    ]
    assert "Backup    none" in status_lines({**HEALTHY, "backup": None}, Totals({}))
