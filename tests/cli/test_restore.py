"""`restore` and `replace-member`."""

import io
import re
import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from backup.problems import SnapshotError
from controller.record import ManualRequest, Record, RequestKind
from ha_counter.kube.objects import named, selector_of
from tests.cli.deployed import fake_backup
from tests.cli.deployed.fake_backup import CONTENT
from tests.cli.deployed.fake_deployment import NAMESPACE, RECORD, FakeDeployment
from tests.terminal import answer_questions

FLAGS = "--context prod --namespace ha-counter"


@pytest.mark.parametrize(
    ("words", "request_"),
    [
        (["latest"], ManualRequest("", RequestKind.CONTINUE)),
        (["snapshot-1", "--count=back"], ManualRequest("", RequestKind.SNAPSHOT, "snapshot-1", back=True)),
        (["snapshot-1", "--count=continue"], ManualRequest("", RequestKind.SNAPSHOT, "snapshot-1")),
        (["--empty", "--count=back"], ManualRequest("", RequestKind.EMPTY, back=True)),
    ],
)
@pytest.mark.usefixtures("backup")
def test_restore_is_requested_and_awaited(run, kube, capsys, words, request_):
    assert run("restore", *words, "--yes") == 0
    assert kube.manual_requests == [request_]
    assert capsys.readouterr().out.splitlines() == [
        "restored: epoch 2",
        "Current counters:",
        "  (no name)      12",
        "  credit-notes  351",
        "  invoices        7",
    ]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["latest"], "replicas have them.\nCurrent counters:\n  (no name)      12\n  credit"),
        (["snapshot-1"], "  credit-notes  351 now, 311 in the snapshot\nback: The counters are rolled back"),
        ([f"--file={__file__}", "--count=back"], "ahead of the file:\n  (no name)      12 now,  10 in the file\n"),
        (["--empty", "--count=back"], "  invoices        7 now, 0 in empty data\nThe counters are rolled back"),
        (["snapshot-3"], "no snapshot 'snapshot-3'; choose one of latest, snapshot-1, snapshot-2"),
        (["latest", "--count=back"], "with latest, the count always continues"),
        ([], "specify what to restore: latest, a snapshot's name, --file FILE or --empty"),
        (
            ["my count.db"],
            f"To restore a file, run `ha-counter restore --file 'my count.db' {FLAGS}`",
        ),
        (["latest", "--empty", "--yes"], "only one source can be restored"),
        (["--empty"], "--count back or --count continue, and --yes"),
    ],
)
@pytest.mark.usefixtures("backup")
def test_unconfirmed_restore_changes_nothing(run, kube, capsys, monkeypatch, words, message):
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    assert run("restore", *words) == 1
    assert message in capsys.readouterr().err
    assert kube.manual_requests == []


@pytest.fixture
def other_history(backup):
    bucket = {"is_readable": True, "has_other_history": True}
    backup.overview = Mock(return_value=backup.overview("") | {"offsite": bucket})


@pytest.mark.parametrize(("members_answer", "own_total"), [(True, 351), (False, 311)])
@pytest.mark.usefixtures("other_history")
def test_merge_names_totals_that_differ(run, kube, capsys, monkeypatch, members_answer, own_total):
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    kube.totals = kube.totals if members_answer else "no member answers"
    assert run("restore", "latest") == 1
    error = capsys.readouterr().err
    assert f"  credit-notes  {own_total} here,   300 in the bucket\n  invoices        7 here, 1,000 in" in error
    assert ("(no name)" in error) != members_answer
    assert "If the other deployment has stopped" in error
    assert kube.manual_requests == []


@pytest.mark.parametrize(("words", "keeps_own"), [(["latest"], True), (["--file=-", "--count=continue"], False)])
@pytest.mark.usefixtures("other_history")
def test_merge_says_which_keys_it_loses(run, capsys, monkeypatch, words, keeps_own):
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"export")))

    assert run("restore", *words, "--yes") == 0
    error = capsys.readouterr().err
    assert ("key that only the other history knows is counted again" in error) == keeps_own
    assert ("restored data are kept, but only the newest of this deployment's own" in error) != keeps_own


@pytest.mark.parametrize(
    ("words", "is_refused"),
    [(["latest"], True), (["--empty", "--count=continue"], True), (["--empty", "--count=back"], False)],
)
@pytest.mark.usefixtures("other_history")
def test_only_a_merge_needs_the_bucket(run, kube, backup, capsys, words, is_refused):
    backup.totals_in_bucket = Mock(side_effect=SnapshotError("another stack owns the bucket"))
    assert run("restore", *words, "--yes") == int(is_refused)
    assert (kube.manual_requests == []) == is_refused
    assert "another stack owns" in capsys.readouterr().err


@pytest.mark.parametrize(
    "words", [["--count=back"], ["--count=back", "--yes"], []], ids=["asked", "not asked", "asked which"]
)
@pytest.mark.usefixtures("other_history")
def test_rollback_lists_discarded_bucket_totals(run, kube, capsys, monkeypatch, words):
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    kube.totals = {"": 10, "invoices": 7}
    run("restore", f"--file={__file__}", *words)
    assert (
        "The bucket has another history. Rolling back discards these totals:\n"
        "  (no name)     12 in the bucket, 10 in the file\n"
        "  invoices   1,000 in the bucket,  7 in the file\n"
        "  refunds        2 in the bucket,  0 in the file\n"
    ) in capsys.readouterr().err


@pytest.mark.parametrize(
    ("bucket", "warns"),
    [({}, True), ({"is_readable": True}, False), ({"read_only": True}, False)],
    ids=["unreachable", "readable", "rehearsal"],
)
@pytest.mark.parametrize("source", ["--empty", "latest"])
def test_restore_warns_about_unreachable_bucket(run, backup, capsys, source, bucket, warns):
    status = {"is_readable": False, "read_only": False, "has_other_history": False, "problem": "it is away", **bucket}
    backup.overview = Mock(return_value=backup.overview("") | {"offsite": status})
    assert run("restore", source, "--count=continue", "--yes") == 0
    assert ("this restore may discard them permanently (it is away)" in capsys.readouterr().err) == warns


def test_restore_warns_while_backup_loads_data(run, kube, backup, capsys):
    kube.put(named("Deployment", NAMESPACE, "etcd-backup"))
    backup.overview = Mock(side_effect=SnapshotError("the backup service is checking its bucket for newer data"))
    assert run("restore", "--empty", "--count=continue", "--yes") == 0
    assert (
        "may discard them permanently (etcd-backup: the backup service is checking its bucket for newer data)"
        in capsys.readouterr().err
    )


SOURCES = pytest.mark.parametrize("source", ["snapshot-1", f"--file={__file__}", "--empty"])


@SOURCES
def test_yes_needs_count_even_if_nothing_is_ahead(run, kube, backup, capsys, source):
    backup.totals_in, backup.upload = Mock(return_value=kube.totals), Mock()
    assert run("restore", source, "--yes") == 1
    assert "pass --count back or --count continue" in capsys.readouterr().err
    assert (kube.manual_requests, backup.upload.called) == ([], False)


def delete_replicas(kube):
    kube.delete(*kube.list("v1", "Pod", NAMESPACE, selector_of("counter")))


def silence_replicas(kube):
    kube.add_pod("counter", kube.ports[NAMESPACE, "etcd-backup-1", 8080])  # this server has no /fetch


@SOURCES
@pytest.mark.usefixtures("backup")
def test_continuing_needs_no_replica(run, kube, source):
    delete_replicas(kube)
    assert run("restore", source, "--count=continue", "--yes") == 0
    assert [request.back for request in kube.manual_requests] == [False]


@pytest.mark.parametrize(("ready", "warning"), [([1], "the data of etcd-0, etcd-2 can't be read"), ([1, 2], None)])
@pytest.mark.usefixtures("backup")
def test_restore_without_quorum_names_missing_members(run, kube, capsys, ready, warning):
    for number in ready:
        kube.add_pod("etcd", local_port=0, number=number)
    assert run("restore", "--empty", "--count=continue", "--yes") == 0
    error = capsys.readouterr().err
    assert warning in error if warning else "Warning" not in error


@SOURCES
@pytest.mark.parametrize("stored", [{}, "no leader"], ids=["empty", "unreachable"])
@pytest.mark.usefixtures("backup")
def test_lost_etcd_is_restored_without_replicas(run, kube, source, stored):
    delete_replicas(kube)
    kube.totals = stored
    assert run("restore", source, "--count=continue", "--yes") == 0


@pytest.mark.usefixtures("backup")
def test_restore_without_replicas_does_not_await_them(run, kube, capsys):
    delete_replicas(kube)
    assert run("restore", "latest", "--yes") == 0
    assert "there were no replicas: run `pulumi up" in capsys.readouterr().err


@pytest.mark.usefixtures("backup")
def test_restore_does_not_await_terminated_replicas(run, kube, capsys, monkeypatch):
    monkeypatch.setattr("cli.deployed.cluster_record.TIMEOUT", 0)
    silence_replicas(kube)
    kube.put({**kube.find("Pod", "counter-1"), "status": {"phase": "Failed"}})
    assert run("restore", "latest", "--yes") == 0
    assert "there were no replicas" in capsys.readouterr().err


@pytest.mark.usefixtures("backup")
def test_restore_with_yes_prints_what_is_lost(run, capsys):
    assert run("restore", "snapshot-1", "--count=back", "--yes") == 0
    assert "  credit-notes  351 now, 311 in the snapshot\n" in capsys.readouterr().err


def test_unreadable_snapshot_totals_are_shown_as_unknown(run, backup, monkeypatch):
    backup.totals_in = Mock(side_effect=SnapshotError("out of memory"))
    prompts = answer_questions(monkeypatch, "n")
    assert run("restore", "snapshot-1", "--count=back") == 1
    assert prompts[0].splitlines() == [
        "These counters in namespace ha-counter of context prod may be ahead of the snapshot:",
        "  (no name)      12 now,      10 in the snapshot",
        "  credit-notes  351 now, unknown in the snapshot",
        "  invoices        7 now, unknown in the snapshot",
        "Could not read the snapshot's totals from the backup service: etcd-backup: out of memory.",
        "The counters are rolled back to the restored totals, and all later increments are lost.",
        "Proceed? [y/N] ",
    ]


def test_restore_asks_whether_to_roll_back(run, kube, monkeypatch):
    answer_questions(monkeypatch, "continue")
    assert run("restore", "--empty") == 0
    assert kube.manual_requests == [ManualRequest("", RequestKind.EMPTY)], "this works without backup"


def test_interrupted_restore_can_be_awaited_again(run, kube, capsys, monkeypatch):
    kube.record = Record(1, voters=frozenset(range(3)), request=ManualRequest("a", RequestKind.EMPTY))
    sleep = Mock(side_effect=KeyboardInterrupt)
    monkeypatch.setattr("cli.deployed.cluster_record.time", SimpleNamespace(monotonic=lambda: 0.0, sleep=sleep))
    with pytest.raises(
        KeyboardInterrupt, match="the restore continues; to wait for it, run `ha-counter restore --context"
    ):
        run("restore")
    assert f"waiting for `ha-counter restore --empty {FLAGS}`\n" in capsys.readouterr().err

    sleep.side_effect = lambda _: kube.patch(RECORD, {}, "")
    assert run("restore") == 0

    assert run("restore") == 0, "the restore may have ended before this command"
    output = capsys.readouterr()
    assert f"`ha-counter restore --empty {FLAGS}` has finished; to restore again, specify" in output.err
    assert "restored: epoch 2" in output.out


def test_member_is_replaced(run, capsys, monkeypatch):
    kube = FakeDeployment(size=5)  # the deployed size applies, not the 3 members in the stack config
    monkeypatch.setattr("cli.deployment.Kube", lambda *_: kube)
    assert run("replace-member", "4", "--yes") == 0
    assert kube.manual_requests == [ManualRequest("", RequestKind.REPLACE, member=4)]
    assert run("replace-member", "5", "--yes") == 1
    assert "there is no member 5; there are 0 to 4" in capsys.readouterr().err
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    assert run("replace-member", "1") == 1
    assert "This replaces etcd-1 in namespace ha-counter of context prod" in capsys.readouterr().err
    kube.record = Record(1, request=ManualRequest("a", RequestKind.EMPTY))
    assert run("replace-member", "1", "--yes") == 1
    assert re.search(f"`ha-counter restore --empty {FLAGS}` is still .* `kubectl .* {FLAGS}`", capsys.readouterr().err)
    assert len(kube.manual_requests) == 1


def test_restore_reads_standard_input(run, kube, backup, monkeypatch):
    uploads = []
    backup.upload = lambda parts: uploads.append(b"".join(parts)) or fake_backup.snapshot("uploaded", 1)
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(CONTENT)))
    assert run("restore", "--file", "-", "--count=back", "--yes") == 0
    assert (uploads, kube.manual_requests) == (
        [CONTENT],
        [ManualRequest("", RequestKind.SNAPSHOT, "uploaded", back=True)],
    )
