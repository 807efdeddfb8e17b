"""`hold` and `resume` with a real replica, but without real members. tests/members runs them with those."""

from unittest.mock import Mock

import pytest

from cli.deployed import replicas
from cli.takeover import _PROBLEM_TIMEOUT, _TIMEOUT
from ha_counter.config.sizing import START_SECONDS_ANNOTATION, STARTS_PER_RESTORE
from ha_counter.errors import CommandError
from ha_counter.kube.objects import named, stateful_set
from service.holds import HoldReason
from tests.app.fake_http_server import FakeHttpServer, json_answer
from tests.cli.deployed.fake_deployment import NAMESPACE
from tests.cli.deployed.in_memory_replica import COUNT_EPOCH
from tests.terminal import answer_questions

LOSS, MANUAL = "increments may have been lost", "an operator has stopped it"


def at_prompt(monkeypatch, action):
    """Call `action` while the next prompt waits, and then confirm."""
    answer_questions(monkeypatch, "y")
    monkeypatch.setattr("builtins.input", lambda _: (action(), "y")[1])


def resume_for(*reasons):
    return "resume", "--yes", *(f"--reason={reason}" for reason in reasons)


def test_hold_says_how_to_resume(run, replica, capsys):
    assert (run("hold"), replica.reasons) == (0, ["manual"])
    assert capsys.readouterr().out.startswith("counting is on hold; to continue, run `ha-counter resume --context")


def test_hold_names_an_earlier_hold(run, replica, capsys):
    replica.put_on_hold("loss")

    assert run("hold") == 0
    assert f"because {LOSS}. Raise the counters" in capsys.readouterr().out


@pytest.mark.parametrize("is_stopping", [False, True])
def test_hold_fails_if_any_replica_ignores_it(run, kube, replica, capsys, is_stopping):
    with FakeHttpServer({"GET /status": json_answer({"release": "2.0.0"})}) as old:
        kube.add_pod("counter", old.port, number=2, env={"HOLD_AFTER_LOSS": "true"})
        if is_stopping:
            pod = kube.get(named("Pod", NAMESPACE, "counter-2"))
            kube.put({**pod, "metadata": {**pod["metadata"], "deletionTimestamp": "2027-01-15T08:00:00Z"}})
        assert run("hold") == 1

    assert "would ignore the hold: counter-2." in capsys.readouterr().err
    assert replica.reasons == []


@pytest.mark.parametrize(("env", "code"), [({"HOLD_AFTER_LOSS": "false"}, 0), ({}, 1)])
@pytest.mark.usefixtures("replica")
def test_unreachable_replica_is_judged_by_its_pod(run, kube, env, code):
    with FakeHttpServer() as broken:
        kube.add_pod("counter", broken.port, number=2, env=env)
        assert run("hold") == code


def test_unconfirmed_hold_fails(run, replica, monkeypatch, capsys):
    transact = replica.store.transact

    def lose_reply_to_decision(request):
        replica.store.loses_replies = any(each.request_put.key == b"resumed" for each in request.success)
        return transact(request)

    monkeypatch.setattr(replica.store, "transact", lose_reply_to_decision)

    assert run("hold") == 1
    output = capsys.readouterr()
    assert (output.out, "the reply was lost. See `ha-counter status" in output.err) == ("", True)


@pytest.mark.parametrize(("answer", "code", "reasons"), [("y", 0, []), ("", 1, ["loss"])])
def test_resume_shows_totals_and_asks(run, replica, monkeypatch, answer, code, reasons):
    replica.put_on_hold("loss")
    questions = answer_questions(monkeypatch, answer)

    assert (run("resume"), replica.reasons) == (code, reasons)
    assert questions[0].startswith(f"Counting is on hold since 2027-01-15 08:00:00 UTC, because {LOSS}")
    assert "credit-notes  351" in questions[0]
    assert "Have you raised" in questions[0]


def test_operators_hold_needs_no_raise(run, replica, monkeypatch):
    run("hold")
    questions = answer_questions(monkeypatch, "y")

    assert (run("resume"), replica.reasons) == (0, [])
    assert ("raised" in questions[0], questions[0].endswith("Resume counting? [y/N] ")) == (False, True)


@pytest.mark.parametrize("reason", ["loss", "empty", "bucket", "overlap", "restore", "manual"])
def test_script_ends_only_the_named_reason(run, replica, capsys, reason):
    replica.put_on_hold(reason)
    others = [other for other in ("bucket", "overlap", "restore", "manual") if other != reason]

    assert (run("resume"), replica.reasons) == (1, [reason])
    assert capsys.readouterr().err.endswith(f" --yes --reason {reason}\n")
    assert (run(*resume_for(*others)), replica.reasons) == (1, [reason])
    assert (run(*resume_for(reason)), replica.reasons) == (0, [])


@pytest.mark.parametrize("reason", HoldReason)
def test_yes_alone_ends_only_an_operators_hold(run, replica, reason):
    replica.put_on_hold(reason)

    assert (run("resume", "--yes"), replica.reasons) == ((0, []) if reason == "manual" else (1, [reason]))


@pytest.mark.parametrize("reason", ["loss", "empty"])
def test_maintenance_script_accepts_no_loss(run, replica, capsys, reason):
    run("hold")
    replica.put_on_hold(reason)  # the loss has taken the operator's mark, too
    decision = replica.send("GET", "/hold").json()

    assert (run("resume", "--yes"), replica.send("GET", "/hold").json()) == (1, decision)
    *_, advice, flag = capsys.readouterr().err.splitlines()
    assert (advice.startswith("error: Counting is on hold"), "#raise-the-counters" in advice) == (True, True)
    assert flag.endswith(f"pass --reason {reason}")


@pytest.mark.parametrize("values", [["loss", "manual"], ["Loss,MANUAL"], [" manual, loss "], ["loss manual", "empty"]])
def test_script_may_hold_before_a_restore(run, replica, values):
    run("hold")
    replica.lose_increments()

    assert (run(*resume_for(*values)), replica.reasons) == (0, [])


@pytest.mark.parametrize("value", ["lost", ""])
def test_unknown_reason_is_refused(run, replica, capsys, value):
    run("hold")

    assert (run(*resume_for(value)), replica.reasons) == (2, ["manual"])
    assert f"{value!r} is not one of 'loss', 'empty'" in capsys.readouterr().err


def test_named_reason_also_limits_the_prompt(run, replica, monkeypatch):
    replica.put_on_hold("loss")
    questions = answer_questions(monkeypatch, "y")

    assert (run("resume", "--reason=manual"), replica.reasons, questions) == (1, ["loss"], [])


@pytest.mark.usefixtures("replica")
def test_resume_without_hold_says_so(run, capsys):
    assert (run("resume"), capsys.readouterr().out) == (0, "counting is not on hold\n")


@pytest.mark.parametrize("is_loss_first", [True, False])
def test_prompt_ends_two_holds_and_says_so(run, replica, monkeypatch, capsys, is_loss_first):
    steps = [lambda: run("hold"), replica.lose_increments]
    for step in reversed(steps) if is_loss_first else steps:
        step()

    assert (run(*resume_for("loss")), replica.reasons) == (1, ["loss", "manual"])
    error = capsys.readouterr().err
    assert f"because {LOSS}, and because {MANUAL}. First make sure" in error
    assert error.endswith("does not name `manual`. If counting may resume, pass --reason loss --reason manual\n")

    questions = answer_questions(monkeypatch, "y")
    assert (run("resume"), replica.reasons) == (0, [])
    assert "This also ends the operator's hold.\nHave you raised" in questions[0]


@pytest.mark.parametrize("commands", [[["resume", "--yes"], ["hold"]], [["hold"]]], ids=["new hold", "second hold"])
def test_waiting_prompt_ends_no_later_hold(run, replica, monkeypatch, capsys, commands):
    run("hold")
    at_prompt(monkeypatch, lambda: [run(*words) for words in commands])

    assert (run("resume"), replica.reasons) == (1, ["manual"])
    assert "the hold has changed" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("earlier", "late", "later", "reasons"),
    [
        (["hold"], "resume", ["resume", "hold"], ["manual"]),
        (["hold"], "resume", ["hold"], ["manual"]),
        ([], "hold", ["hold", "resume"], []),
        ([], "hold", ["resume"], []),
    ],
)
def test_late_request_is_refused(run, replica, monkeypatch, earlier, late, later, reasons):
    call, stuck = replicas.call, []

    def run_all(*commands):
        return [run(command, *["--yes"] * (command == "resume")) for command in commands]

    def hang_on_changes(kube, namespace, method, path):
        if method == "GET":
            return call(kube, namespace, method, path)
        stuck.append((method, path))
        raise CommandError("timed out")

    run_all(*earlier)
    with monkeypatch.context() as patch:
        patch.setattr(replicas, "call", hang_on_changes)
        assert run_all(late) == [1]
    run_all(*later)

    assert (replica.send(*stuck[0]).status_code, replica.reasons) == (409, reasons)


@pytest.mark.parametrize("command", ["hold", "resume"])
def test_replica_of_3_0_0_needs_an_upgrade(run, kube, capsys, command):
    on_hold = json_answer({"hold": {"since": 5, "reason": "loss"}, "count_epoch": 5})
    with FakeHttpServer({"GET /status": on_hold, "GET /hold": on_hold}) as old:
        kube.add_pod("counter", old.port)

        assert run(command) == 1

    assert "Upgrade the deployment" in capsys.readouterr().err
    assert all(request.startswith("GET") for request in old.requests)


@pytest.mark.usefixtures("backup")
def test_restore_ends_with_advice_only_on_hold(run, replica, capsys):
    assert run("restore", "latest", "--yes") == 0
    assert "on hold" not in capsys.readouterr().err

    replica.put_on_hold("loss")
    assert run("restore", "latest", "--yes") == 0
    assert capsys.readouterr().err.endswith(f"Then run `ha-counter resume --context prod --namespace {NAMESPACE}`.\n")


@pytest.mark.usefixtures("backup")
def test_rehearsal_is_not_advised_to_resume(run, kube, replica, capsys):
    kube.add_workload("counter-deployment", OFFSITE_READ_ONLY="true")
    replica.put_on_hold("loss")

    assert run("restore", "latest", "--yes") == 0
    assert f"{LOSS}. Leave a rehearsal on hold" in capsys.readouterr().err


# With a bucket

COUNTED_UNTIL = COUNT_EPOCH + 60
WRITER = {"is_writer": True}
OTHER_HISTORY = {"has_other_history": True}
UNREADABLE = {"is_readable": False, "problem": "the keys are refused"}


def takeover(**changes):
    progress = {"count_epoch": COUNT_EPOCH, "is_complete": True, "counted_until": None, "behind": {}, "behind_count": 0}
    return {"takeover": progress | changes}


def while_waiting(monkeypatch, action):
    """Give the takeover its real timeouts on a fake clock, and call `action` with the seconds after each poll."""
    clock = Mock()
    clock.monotonic.return_value = 0

    def sleep(_):
        clock.monotonic.return_value += 5
        action(clock.monotonic())

    clock.sleep = sleep
    monkeypatch.setattr("cli.takeover.time", clock)
    monkeypatch.setattr("cli.takeover._TIMEOUT", _TIMEOUT)
    monkeypatch.setattr("cli.takeover._PROBLEM_TIMEOUT", _PROBLEM_TIMEOUT)
    return clock


@pytest.fixture
def bucket(kube, backup, monkeypatch):
    """Return the status of a bucket that this deployment has continued from. Tests may change it."""
    for name in ("_TIMEOUT", "_PROBLEM_TIMEOUT", "_FIRST_CHECK_TIMEOUT", "_POLL_INTERVAL"):
        monkeypatch.setattr(f"cli.takeover.{name}", 0)
    kube.add_workload("etcd-backup", OFFSITE_URL="s3://numbers")
    status = {"url": "s3://numbers", "age": None, "problem": None, "read_only": False, "is_readable": True}
    status |= {"has_other_history": False, "is_writer": False, "takeover": None}
    backup.overview = Mock(return_value=backup.overview("") | {"offsite": status})
    return status


@pytest.mark.parametrize(
    ("reason", "status", "text"),
    [
        ("loss", OTHER_HISTORY, "To drop the other history"),
        ("loss", OTHER_HISTORY | UNREADABLE, "now: the keys are refused"),
        ("bucket", OTHER_HISTORY, "`ha-counter restore latest --context prod"),
        ("bucket", UNREADABLE, "now: the keys are refused"),
        ("bucket", None, "the backup service must answer"),
    ],
)
@pytest.mark.parametrize("commands", [[], ["hold"]])
def test_other_history_refuses_resume(
    run, replica, backup, bucket, monkeypatch, capsys, commands, reason, status, text
):
    replica.put_on_hold(reason)
    for command in commands:
        run(command)
    bucket |= status or {}
    backup.overview.side_effect = None if status else OSError
    answer_questions(monkeypatch, "y")

    for words in (["resume"], resume_for(*HoldReason)):
        assert (run(*words), replica.reasons[:1]) == (1, [reason])
        assert text in capsys.readouterr().err


def test_bucket_is_checked_again_after_prompt(run, replica, bucket, monkeypatch):
    replica.put_on_hold("loss")
    bucket |= WRITER
    at_prompt(monkeypatch, lambda: bucket.update(OTHER_HISTORY))

    assert (run("resume"), replica.reasons) == (1, ["loss"])


@pytest.mark.parametrize(
    ("reason", "status"),
    [("loss", WRITER), ("loss", WRITER | UNREADABLE), ("loss", {"read_only": True}), ("manual", {}), ("bucket", {})],
)
def test_resume_without_takeover_does_not_wait(run, replica, bucket, capsys, reason, status):
    replica.put_on_hold(reason)
    bucket |= status

    assert (run(*resume_for(reason)), replica.reasons) == (0, [])
    assert "over" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("workload", "variables"),
    [
        ("counter-deployment", {"HOLD_AFTER_LOSS": "false"}),
        ("etcd-backup", {"OFFSITE_URL": "s3://numbers", "OFFSITE_READ_ONLY": "true"}),
    ],
)
@pytest.mark.usefixtures("bucket")
def test_never_and_rehearsal_need_no_backup_service(run, kube, replica, backup, workload, variables):
    kube.add_workload(workload, **variables)
    backup.overview.side_effect = OSError
    replica.put_on_hold("loss")

    assert (run(*resume_for("loss")), replica.reasons) == (0, [])


@pytest.mark.parametrize("reason", ["loss", "empty"])
def test_takeover_waits_on_hold(run, replica, bucket, monkeypatch, capsys, reason):
    replica.put_on_hold(reason)
    seen, statuses = [], [takeover(count_epoch=1), takeover(is_complete=False), takeover()]

    def next_status(_):
        seen.append(replica.reasons)
        bucket.update(statuses.pop(0))

    while_waiting(monkeypatch, next_status)

    assert (run(*resume_for(reason)), seen, replica.reasons) == (0, [["takeover"]] * 3, [])
    assert "take the bucket over: done" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("status", "text"),
    [
        (takeover(counted_until=COUNTED_UNTIL), "newest totals are of 2027-01-15 08:01:00 UTC"),
        (takeover(is_complete=False), "can't show whether another deployment has counted: timed out"),
        (UNREADABLE, "can't show whether another deployment has counted: the keys are refused"),
        (None, "can't show whether another deployment has counted: etcd-backup"),
    ],
)
def test_doubt_refuses_only_the_first_resume(run, replica, backup, bucket, capsys, status, text):
    replica.put_on_hold("loss")
    bucket |= status or {}
    backup.overview.side_effect = None if status else OSError

    assert (run(*resume_for("loss", "overlap")), replica.reasons) == (1, ["overlap"])
    error = capsys.readouterr().err
    assert (text in error, "collect the highest numbers and raise the counters again" in error) == (True, True)
    assert (run(*resume_for("loss")), replica.reasons) == (1, ["overlap"])
    assert (run(*resume_for("overlap")), replica.reasons) == (0, [])


@pytest.mark.parametrize("is_complete", [True, False])
def test_refusal_names_counters_that_are_behind(run, replica, bucket, capsys, is_complete):
    replica.put_on_hold("loss")
    behind = {"": 13, "orders": 42_000}
    bucket |= takeover(is_complete=is_complete, counted_until=COUNTED_UNTIL, behind=behind, behind_count=5)

    assert run(*resume_for("loss")) == 1
    assert "number yet:\n  (no name)      13\n  orders     42,000\n  and 3 more\nKeep all" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("status", "start_seconds", "seconds"),
    [({}, 0, 185), ({}, 10, 185 + 10 * STARTS_PER_RESTORE), (UNREADABLE, 10, 35)],
    ids=["slow", "slow and large", "problem"],
)
def test_takeover_gives_up_in_time(run, kube, replica, bucket, monkeypatch, status, start_seconds, seconds):
    members = kube.get(stateful_set(NAMESPACE))
    annotations = {START_SECONDS_ANNOTATION: str(start_seconds)}
    kube.put({**members, "metadata": {**members["metadata"], "annotations": annotations}})
    replica.put_on_hold("loss")
    bucket |= status
    clock = while_waiting(monkeypatch, lambda _: None)

    assert (run(*resume_for("loss")), replica.reasons) == (1, ["overlap"])
    assert clock.monotonic() == pytest.approx(seconds, abs=5)


def test_late_restart_of_backup_is_waited_for(run, replica, backup, bucket, monkeypatch):
    def restart_late(seconds):
        backup.overview.side_effect = OSError if 20 <= seconds < 45 else None
        bucket.update(takeover(is_complete=seconds > 65))

    replica.put_on_hold("loss")
    while_waiting(monkeypatch, restart_late)

    assert (run(*resume_for("loss")), replica.reasons) == (0, [])


def test_loss_during_takeover_needs_another_one(run, replica, bucket, monkeypatch, capsys):
    replica.put_on_hold("loss")
    clock = while_waiting(monkeypatch, lambda _: replica.lose_increments())

    assert (run(*resume_for("loss")), clock.monotonic()) == (1, 5)
    assert "because there was another loss. Counting is on hold" in capsys.readouterr().err
    assert (run(*resume_for("loss")), replica.reasons) == (1, ["loss", "overlap"])

    bucket |= WRITER | takeover(count_epoch=COUNT_EPOCH + 1, counted_until=COUNTED_UNTIL)
    assert (run(*resume_for("loss", "overlap")), replica.reasons) == (1, ["overlap"])


def test_hold_during_takeover_ends_the_wait(run, replica, bucket, monkeypatch, capsys):
    replica.put_on_hold("loss")
    while_waiting(monkeypatch, lambda _: run("hold"))

    assert (run(*resume_for("loss")), replica.reasons) == (1, ["takeover", "manual"])
    assert "because the hold has changed" in capsys.readouterr().err


def test_interrupted_takeover_is_checked_again(run, replica, bucket, monkeypatch, capsys):
    replica.put_on_hold("loss")
    with monkeypatch.context() as patch:
        patch.setattr("cli.takeover.bucket_status", Mock(side_effect=[bucket, KeyboardInterrupt]))
        with pytest.raises(KeyboardInterrupt, match="counting stays on hold"):
            run(*resume_for("loss"))
    assert replica.reasons == ["takeover"]
    bucket |= WRITER | takeover(counted_until=COUNTED_UNTIL)

    assert (run(*resume_for("loss")), replica.reasons) == (1, ["overlap"])


def test_refused_takeover_keeps_operators_hold(run, replica, bucket, monkeypatch):
    replica.put_on_hold("loss")
    run("hold")
    bucket |= takeover(counted_until=COUNTED_UNTIL)
    answer_questions(monkeypatch, "y")

    assert (run("resume"), run(*resume_for("overlap")), replica.reasons) == (1, 1, ["overlap", "manual"])


def test_prompt_begins_with_other_deployment(run, replica, bucket, monkeypatch):
    replica.put_on_hold("loss")
    checked = bucket | takeover(is_complete=False, counted_until=COUNTED_UNTIL)
    monkeypatch.setattr("cli.takeover._FIRST_CHECK_TIMEOUT", 600)
    monkeypatch.setattr("cli.takeover.bucket_status", Mock(side_effect=[bucket, checked]))
    questions = answer_questions(monkeypatch, "n")

    assert (run("resume"), replica.reasons) == (1, ["loss"])
    assert questions[0].startswith("Another deployment is counting")
