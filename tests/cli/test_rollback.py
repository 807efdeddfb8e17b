"""`restore --count back`, while clients count during its prompt."""

import pytest

from ha_counter.errors import CommandError
from ha_counter.kube.objects import named
from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer
from tests.cli.deployed.fake_deployment import NAMESPACE
from tests.terminal import answer_questions

pytestmark = pytest.mark.usefixtures("backup")

IN_SNAPSHOT = {"": 10, "credit-notes": 311, "invoices": 7}


class Replica(FakeHttpServer):
    """A replica at which clients count until the moment of a hold, and reach the totals `last_totals`."""

    def __init__(self, kube):
        answers = {"GET /status": json_answer({"hold": None}), "GET /fetch": json_answer({"value": 10})}
        answers |= {"GET /hold": self._read, "PUT /hold": self._hold, "DELETE /hold?count_epoch=5": self._resume}
        super().__init__(answers)
        self.reason, self.last_totals, self._kube = None, {}, kube

    def _read(self, _):
        return json_answer({"hold": self.reason and {"since": 5, "reason": self.reason}, "count_epoch": 5})

    def _hold(self, _):
        self.reason, self._kube.totals = "manual", self._kube.totals | self.last_totals
        return Answer()

    def _resume(self, _):
        self.reason = None
        return Answer()


@pytest.fixture
def replica(kube):
    kube.totals = dict(IN_SNAPSHOT)
    with Replica(kube) as replica:
        kube.add_pod("counter", replica.port)
        yield replica


@pytest.mark.parametrize(("answer", "is_restored"), [("y", True), ("n", False)])
def test_counter_that_got_ahead_is_confirmed_again(run, kube, replica, monkeypatch, answer, is_restored):
    replica.last_totals = {"invoices": 139}
    prompts = answer_questions(monkeypatch, "back", answer)

    assert run("restore", "snapshot-1") == (not is_restored)

    assert ("No counter" in prompts[0], "invoices  139 now, 7 in the snapshot" in prompts[1]) == (True, True)
    assert (len(kube.manual_requests), replica.reason) == ((1, "manual") if is_restored else (0, None))


@pytest.mark.parametrize("words", [[], ["--count=back", "--yes"]])
def test_rollback_prints_the_totals_at_its_hold(run, kube, replica, monkeypatch, capsys, words):
    kube.totals["invoices"], replica.last_totals = 8, {"invoices": 139}
    prompts = answer_questions(monkeypatch, "back")

    assert run("restore", "snapshot-1", *words) == 0

    assert "invoices  139 now, 7 in the snapshot" in capsys.readouterr().err
    assert len(prompts) == (not words)


def test_declined_rollback_keeps_an_earlier_hold(run, kube, replica, monkeypatch):
    replica.reason = "manual"
    answer_questions(monkeypatch, "back", "n")
    execute = kube.execute

    def raise_after_first_read(*arguments):
        answer, kube.totals["invoices"] = execute(*arguments), 139
        return answer

    kube.execute = raise_after_first_read

    assert (run("restore", "snapshot-1"), kube.manual_requests, replica.reason) == (1, [], "manual")


def test_refused_request_ends_the_hold(run, kube, replica):
    def refuse(*_):
        raise CommandError("403 Forbidden")

    kube.patch = refuse

    assert (run("restore", "snapshot-1", "--count=back", "--yes"), replica.reason) == (1, None)
    assert "PUT /hold" in replica.requests


def test_failed_resume_says_how_to_resume(run, replica, monkeypatch, capsys):
    replica.last_totals = {"invoices": 139}
    replica.answers["DELETE /hold?count_epoch=5"] = Answer(status=503)
    answer_questions(monkeypatch, "back", "n")

    assert run("restore", "snapshot-1") == 1
    assert "counting may still be on hold, so run `ha-counter resume" in capsys.readouterr().err


def test_rollback_with_hold_never_counts_afterwards(run, kube, replica):
    template = {"spec": {"containers": [{"env": [{"name": "HOLD_AFTER_LOSS", "value": "false"}]}]}}
    kube.put({**named("Deployment", NAMESPACE, "counter-deployment"), "spec": {"template": template}})

    assert (run("restore", "snapshot-1", "--count=back", "--yes"), replica.reason) == (0, None)
    assert "PUT /hold" in replica.requests


@pytest.mark.parametrize(
    ("request_", "answer"),
    [("GET /hold", Answer(status=503)), ("GET /status", json_answer({"release": "2.0.0"}))],
    ids=["no quorum", "2.0.0"],
)
def test_rollback_works_without_a_hold(run, kube, replica, capsys, request_, answer):
    replica.answers[request_] = answer

    assert (run("restore", "snapshot-1", "--count=back", "--yes"), len(kube.manual_requests)) == (0, 1)
    assert "Counting can't be put on hold" in capsys.readouterr().err
    assert "PUT /hold" not in replica.requests
