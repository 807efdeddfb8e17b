"""`restore --count back`, while clients count during its prompt."""

from unittest.mock import Mock

import pytest

from cli.deployed import replicas
from cli.deployed.cluster_record import CanceledError
from ha_counter.errors import CommandError
from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer
from tests.cli.deployed.in_memory_replica import in_memory_replica
from tests.terminal import answer_questions

pytestmark = pytest.mark.usefixtures("backup")

ROLLBACK = ("restore", "snapshot-1", "--count=back", "--yes")


@pytest.fixture
def kube(kube):
    kube.totals = {"": 10, "credit-notes": 311, "invoices": 7}  # as in the snapshot
    return kube


@pytest.fixture
def counts_until_hold(kube, monkeypatch):
    """Let clients count invoices until the moment of a hold."""
    call = replicas.call

    def count_and_call(*arguments):
        if "PUT" in arguments:
            kube.totals["invoices"] = 139
        return call(*arguments)

    monkeypatch.setattr(replicas, "call", count_and_call)


def at_second_prompt(monkeypatch, action):
    """Choose the rollback. Call `action` while the second prompt waits, and then decline."""
    answer_questions(monkeypatch)
    answers = iter([lambda: "back", lambda: (action(), "n")[1]])
    monkeypatch.setattr("builtins.input", lambda _: next(answers)())


@pytest.mark.parametrize(("answer", "is_restored"), [("y", True), ("n", False)])
@pytest.mark.usefixtures("counts_until_hold")
def test_counter_that_got_ahead_is_confirmed_again(run, kube, replica, monkeypatch, answer, is_restored):
    prompts = answer_questions(monkeypatch, "back", answer)

    assert run("restore", "snapshot-1") == (not is_restored)

    assert ("No counter" in prompts[0], "invoices  139 now, 7 in the snapshot" in prompts[1]) == (True, True)
    assert (len(kube.manual_requests), replica.reasons) == ((1, ["restore"]) if is_restored else (0, []))


@pytest.mark.parametrize("words", [[], ["--count=back", "--yes"]])
@pytest.mark.usefixtures("replica", "counts_until_hold")
def test_rollback_prints_the_totals_at_its_hold(run, kube, monkeypatch, capsys, words):
    kube.totals["invoices"] = 8
    prompts = answer_questions(monkeypatch, "back")

    assert run("restore", "snapshot-1", *words) == 0

    assert "invoices  139 now, 7 in the snapshot" in capsys.readouterr().err
    assert len(prompts) == (not words)


def test_script_resumes_after_its_rollback(run, replica):
    assert run(*ROLLBACK) == 0
    replica.lose_increments()

    assert (replica.reasons, run("resume", "--yes", "--reason=loss"), replica.reasons) == (["loss"], 0, [])


@pytest.mark.parametrize("reason", ["manual", "loss"])
def test_failed_rollback_keeps_an_earlier_hold(run, kube, replica, reason):
    replica.put_on_hold(reason)
    kube.patch = Mock(side_effect=CommandError("403 Forbidden"))

    assert (run(*ROLLBACK), replica.reasons) == (1, [reason])


@pytest.mark.parametrize("reason", ["manual", "loss"])
@pytest.mark.usefixtures("counts_until_hold")
def test_declined_rollback_keeps_a_later_hold(run, kube, replica, monkeypatch, reason):
    at_second_prompt(monkeypatch, replica.lose_increments if reason == "loss" else lambda: run("hold"))

    assert (run("restore", "snapshot-1"), kube.manual_requests, replica.reasons) == (1, [], [reason])


def test_refused_request_ends_the_hold(run, kube, replica):
    seen = []

    def refuse(*_):
        seen.extend(replica.reasons)
        raise CommandError("403 Forbidden")

    kube.patch = refuse

    assert (run(*ROLLBACK), seen, replica.reasons) == (1, ["restore"], [])


@pytest.mark.usefixtures("counts_until_hold")
def test_interrupted_prompt_ends_the_hold(run, kube, replica, monkeypatch):
    at_second_prompt(monkeypatch, Mock(side_effect=KeyboardInterrupt))

    with pytest.raises(KeyboardInterrupt):
        run("restore", "snapshot-1")

    assert (kube.manual_requests, replica.reasons) == ([], [])


def test_withdrawn_rollback_says_that_hold_stays(run, replica, monkeypatch, capsys):
    monkeypatch.setattr("cli.deployed.cluster_record.is_done", Mock(side_effect=CanceledError("it was withdrawn")))

    assert (run(*ROLLBACK), replica.reasons) == (1, ["restore"])
    assert "it was withdrawn\nCounting is still on hold. Once no restore" in capsys.readouterr().err


@pytest.mark.usefixtures("replica", "counts_until_hold")
def test_failed_resume_says_how_to_resume(run, monkeypatch, capsys):
    at_second_prompt(monkeypatch, lambda: monkeypatch.setattr(replicas, "call", Mock(side_effect=CommandError)))

    assert run("restore", "snapshot-1") == 1
    assert "counting may still be on hold, so run `ha-counter resume" in capsys.readouterr().err


@pytest.mark.usefixtures("counts_until_hold")
def test_rollback_with_hold_never_counts_afterwards(run, kube, monkeypatch):
    kube.add_workload("counter-deployment", HOLD_AFTER_LOSS="false")

    with in_memory_replica(kube, monkeypatch, holds_after_loss=False) as replica:
        assert (run(*ROLLBACK), kube.totals["invoices"], replica.reasons) == (0, 139, [])


@pytest.mark.parametrize(
    ("status", "hold", "text"),
    [
        ({"hold": None}, Answer(b"no quorum", 503), "no quorum"),
        ({"release": "2.0.0"}, Answer(status=404), "counter-1 would ignore it"),
        ({"hold": None}, json_answer({"hold": None, "count_epoch": 5}), "Upgrade the deployment"),
    ],
    ids=["no quorum", "2.0.0", "3.0.0"],
)
def test_rollback_works_without_a_hold(run, kube, capsys, status, hold, text):
    answers = {"GET /status": json_answer(status), "GET /hold": hold, "GET /fetch": json_answer({"value": 10})}
    with FakeHttpServer(answers) as replica:
        kube.add_pod("counter", replica.port)

        assert (run(*ROLLBACK), len(kube.manual_requests)) == (0, 1)

    error = capsys.readouterr().err
    assert ("Counting can't be put on hold" in error, text in error) == (True, True)
    assert all(request.startswith("GET") for request in replica.requests)
