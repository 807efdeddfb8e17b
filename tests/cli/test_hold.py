"""`hold` and `resume` with fake replicas. tests/members runs them with real ones."""

from unittest.mock import Mock

import pytest

from ha_counter.kube.objects import named
from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer
from tests.cli.deployed.fake_deployment import NAMESPACE
from tests.terminal import answer_questions

ON_HOLD = json_answer({"hold": {"since": 1_800_000_000, "reason": "loss"}, "count_epoch": 1_800_000_000})
RESUME = "DELETE /hold?count_epoch=1800000000"


@pytest.fixture
def replica(kube):
    """The only replica, which is on hold."""
    answers = {"GET /status": json_answer({"hold": None}), "GET /fetch": json_answer({"value": 12})}
    answers |= {"GET /hold": ON_HOLD, "PUT /hold": Answer(), RESUME: Answer()}
    with FakeHttpServer(answers) as server:
        kube.add_pod("counter", server.port)
        yield server


def changes(replica):
    return [request for request in replica.requests if not request.startswith("GET")]


def test_hold_says_how_to_resume(run, replica, capsys):
    assert run("hold") == 0
    assert changes(replica) == ["PUT /hold"]
    assert "run `ha-counter resume --context" in capsys.readouterr().out


@pytest.mark.parametrize("is_stopping", [False, True])
def test_hold_fails_if_any_replica_ignores_it(run, kube, replica, capsys, is_stopping):
    with FakeHttpServer({"GET /status": json_answer({"release": "2.0.0"})}) as old:
        kube.add_pod("counter", old.port, number=2, env={"HOLD_AFTER_LOSS": "true"})
        if is_stopping:
            pod = kube.get(named("Pod", NAMESPACE, "counter-2"))
            kube.put({**pod, "metadata": {**pod["metadata"], "deletionTimestamp": "2027-01-15T08:00:00Z"}})
        assert run("hold") == 1

    assert "would ignore the hold: counter-2." in capsys.readouterr().err
    assert changes(replica) == []


@pytest.mark.parametrize(("env", "code"), [({"HOLD_AFTER_LOSS": "false"}, 0), ({}, 1)])
@pytest.mark.usefixtures("replica")
def test_unreachable_replica_is_judged_by_its_pod(run, kube, env, code):
    with FakeHttpServer() as broken:
        kube.add_pod("counter", broken.port, number=2, env=env)
        assert run("hold") == code


def test_unconfirmed_hold_fails(run, replica, capsys):
    replica.answers["PUT /hold"] = Answer(b'{"description": "etcd did not confirm the change"}', 503)

    assert run("hold") == 1
    output = capsys.readouterr()
    assert (output.out, "etcd did not confirm the change. See `ha-counter status" in output.err) == ("", True)


@pytest.mark.parametrize(("answer", "code", "expected"), [("y", 0, [RESUME]), ("", 1, [])])
def test_resume_shows_totals_and_asks(run, replica, monkeypatch, answer, code, expected):
    questions = answer_questions(monkeypatch, answer)

    assert (run("resume"), changes(replica)) == (code, expected)
    assert questions[0].startswith("Counting is on hold since 2027-01-15 08:00:00 UTC, because increments may have")
    assert "credit-notes  351" in questions[0]
    assert "Have you raised" in questions[0]


def test_resume_needs_terminal_or_yes(run, replica):
    assert (run("resume"), changes(replica)) == (1, [])
    assert (run("resume", "--yes"), changes(replica)) == (0, [RESUME])


def test_resume_without_hold_changes_nothing(run, replica, capsys):
    replica.answers["GET /hold"] = json_answer({"hold": None, "count_epoch": 1})

    assert (run("resume"), changes(replica)) == (0, [])
    assert capsys.readouterr().out == "counting is not on hold\n"


BUCKET = {"url": "s3://numbers", "age": None, "problem": None, "read_only": False}
BUCKET |= {"is_readable": True, "has_other_history": False}


@pytest.mark.parametrize(
    ("reason", "bucket", "code", "text"),
    [
        ("loss", {}, 0, "takes the bucket s3://numbers over. Any other deployment of this count will then stop"),
        ("loss", {"age": 1.5}, 0, ""),
        ("loss", {"read_only": True}, 0, ""),
        ("loss", {"has_other_history": True}, 1, "To drop the other history"),
        ("loss", {"has_other_history": True, "is_readable": False}, 0, "takes the bucket"),
        ("loss", None, 0, "If it has a bucket, this deployment takes that over"),
        ("bucket", {"has_other_history": True}, 1, "`ha-counter restore latest --context prod"),
        ("bucket", {"is_readable": False, "problem": "the keys are refused"}, 1, "now: the keys are refused"),
        ("bucket", None, 1, "the backup service must answer"),
        ("bucket", {}, 0, "takes the bucket"),
    ],
)
def test_resume_depends_on_the_bucket(run, kube, replica, backup, capsys, reason, bucket, code, text):
    hold = {"since": 1_800_000_000, "reason": reason}
    replica.answers["GET /hold"] = json_answer({"hold": hold, "count_epoch": 1_800_000_000})
    kube.put(named("Deployment", NAMESPACE, "etcd-backup"))
    overview = backup.overview("") | {"offsite": BUCKET | (bucket or {})}
    backup.overview = Mock(return_value=overview, side_effect=OSError if bucket is None else None)

    assert (run("resume", "--yes"), changes(replica)) == (code, [] if code else [RESUME])
    error = capsys.readouterr().err
    assert text in error if text else "bucket" not in error


@pytest.mark.usefixtures("backup")
def test_restore_ends_with_advice_only_on_hold(run, replica, capsys):
    assert run("restore", "latest", "--yes") == 0
    assert capsys.readouterr().err.endswith(f"Then run `ha-counter resume --context prod --namespace {NAMESPACE}`.\n")

    del replica.answers["GET /hold"]  # as in 2.0.0
    assert run("restore", "latest", "--yes") == 0
    assert "on hold" not in capsys.readouterr().err
