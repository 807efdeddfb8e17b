"""`make snapshot`, `snapshots`, `export`, `restore` and `replace-member`, with backup's own HTTP interface."""

import hashlib
import io
import json
import os
import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from backup import commands
from backup.problems import SnapshotError
from cli.deployed import backup as local_backup
from controller.record import ManualRequest, Record, Wish
from ha_counter.objects import selector_of
from local.cluster import cluster
from local.layout import find_or_create
from ops import commands as make_commands
from tests.app.fake_http_server import Answer, FakeHttpServer
from tests.cli.deployed.fake_deployment import NAMESPACE, RECORD, FakeDeployment, serve_backup
from tests.local.conftest import is_reserved
from tests.ops.terminal import answer_questions

CONTENT = bytes(range(100))
NAMED = {"named_counters": 2, "named_sum": 318}


def snapshot(name, count):
    fixed_fields = {"time": "2030-01-01T00:00:00.000Z", "reason": "schedule", "revision": 100, "size": 3 << 20}
    return {"name": name, "count": count, "proven": "yes", "log": "", "sha256": "0", **fixed_fields, **NAMED}


class Backup:
    """Stands in for `backup.service.Backup`."""

    def __init__(self, folder):
        self.exported = {"export-1": folder / "exported"}
        self.exported["export-1"].write_bytes(CONTENT)
        self.sha256 = hashlib.sha256(CONTENT).hexdigest()
        self.summary = SimpleNamespace(describe=lambda taken: taken)

    def overview(self, needed):
        log = {"complete_to": 120, "complete_at": "2030-01-01T00:00:01Z", "lag_seconds": 0.4, "problem": None}
        listed = [snapshot("snapshot-1", 10), snapshot("snapshot-2", 12)]
        return {"snapshots": listed, "log": log, "passed_over": ["snapshot-9: its file is gone"]}

    def take_snapshot(self, reason):
        return snapshot(f"snapshot-of-{reason}", 12)

    def totals_in(self, name):
        return {"": 10, "credit-notes": 311, "invoices": 7}

    def totals_in_bucket(self):
        return {"": 12, "credit-notes": 300, "invoices": 1000, "refunds": 2}

    def upload(self, parts):
        return snapshot("snapshot-of-upload", len(b"".join(parts)))

    def export(self, name):
        return {"name": "export-1", "sha256": self.sha256, "size": len(CONTENT), "count": 12, "source": name, **NAMED}


@pytest.fixture
def kube(monkeypatch):
    """Return a deployment whose count is 12."""
    kube = FakeDeployment()
    kube.totals = {"": 12, "credit-notes": 351, "invoices": 7}
    kube.add_pod("etcd", local_port=0)
    monkeypatch.setattr("ops.target.Kube", lambda *_: kube)
    monkeypatch.setattr(cluster, "require_linux_root", lambda: None)
    with FakeHttpServer({"GET /fetch": Answer(b'{"value": 12}')}) as counter:
        kube.add_pod("counter", counter.port)
        yield kube


@pytest.fixture
def backup(kube, tmp_path):
    backup = Backup(tmp_path)
    kube.add_pod("etcd-backup", serve_backup(backup))
    return backup


@pytest.fixture
def run(kube, monkeypatch):
    """Return a function that runs a command, and returns its exit code."""

    def run(*words, where="--context=kind"):
        monkeypatch.setattr(sys, "argv", ["program", *words[:1], where, *words[1:]])
        return make_commands.main()

    return run


@pytest.mark.usefixtures("backup")
def test_snapshot_is_taken_and_listed(run, capsys):
    assert run("take") == 0
    heading, taken = capsys.readouterr().out.splitlines()
    assert heading.endswith("  reason    revision  count  named counters  their sum     size  proven  log after it")
    assert taken.endswith("Z  schedule       100     12               2        318  3.0 MiB  yes")
    assert run("list") == 0
    assert capsys.readouterr().out.splitlines()[3:] == [
        "journal: complete to 120 at 2030-01-01T00:00:01Z, 0.4 s ago",
        "can't use snapshot-9: its file is gone",
    ]
    assert run("list", "--format=json") == 0
    [first, _] = json.loads(capsys.readouterr().out)["snapshots"]
    assert [*first] == ["name", "time", "reason", "revision", "count", *NAMED, "size", "proven", "log"]


@pytest.mark.usefixtures("backup")
def test_earlier_releases_named_counters_are_unknown(run, capsys, monkeypatch, tmp_path):
    monkeypatch.setitem(globals(), "NAMED", {})
    assert run("list") == 0
    assert capsys.readouterr().out.splitlines()[1].split()[4:7] == ["10", "unknown", "unknown"]
    assert run("list", "--format=json") == 0
    listed = json.loads(capsys.readouterr().out)
    assert (listed["snapshots"][0]["named_counters"], listed["offsite"]) == (None, None)
    assert run("export", f"--file={tmp_path / 'count.db'}") == 0
    assert "count 12, named counters unknown, made from" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("age", "problem", "line"),
    [
        (2.4, None, "bucket: s3://numbers/prod; newest copy 2 s old"),
        (None, "no answer", "bucket: s3://numbers/prod; no complete copy since backup started; no answer"),
    ],
)
def test_list_describes_the_bucket(run, backup, capsys, age, problem, line):
    offsite = {"url": "s3://numbers/prod", "age": age, "problem": problem}
    backup.overview = Mock(return_value=backup.overview("") | {"offsite": offsite})
    assert run("list") == 0
    assert line in capsys.readouterr().out.splitlines()
    assert run("list", "--format=json") == 0
    assert json.loads(capsys.readouterr().out)["offsite"] == offsite


def test_export_writes_complete_file_or_nothing(run, backup, capsys, tmp_path, monkeypatch):
    monkeypatch.setattr(commands, "_PIECE", 30)
    file, synced = tmp_path / "the count.db", []
    monkeypatch.setattr(os, "fsync", lambda number: synced.append(os.fstat(number).st_size))
    assert run("export", f"--file={file}") == 0
    assert synced[0] == len(CONTENT)
    assert file.read_bytes() == CONTENT
    output = capsys.readouterr().out
    assert "100 bytes, count 12, 2 named counters with a sum of 318, made from latest" in output
    assert f"make restore FILE='{file}'" in output
    assert run("export", f"--file={file}") == 1
    assert "the file exists. To overwrite it, add YES=1" in capsys.readouterr().err
    backup.sha256 = "another"
    assert run("export", f"--file={file}", "--yes") == 1
    assert "the copy is damaged" in capsys.readouterr().err
    assert file.read_bytes() == CONTENT
    assert not list(tmp_path.glob("*.part"))


@pytest.mark.parametrize(
    ("words", "request_"),
    [
        (["--snapshot=latest"], ManualRequest("", Wish.CONTINUE)),
        (["--snapshot=snapshot-1"], ManualRequest("", Wish.SNAPSHOT, "snapshot-1", back=True)),
        (["--snapshot=snapshot-1", "--count=continue"], ManualRequest("", Wish.SNAPSHOT, "snapshot-1")),
        (["--empty"], ManualRequest("", Wish.EMPTY, back=True)),
    ],
)
@pytest.mark.usefixtures("backup")
def test_restore_is_requested_and_awaited(run, kube, capsys, words, request_):
    assert run("restore", *words, "--yes") == 0
    assert kube.manual_requests == [request_]
    assert capsys.readouterr().out == "restored: epoch 2, count 12, named counters 2\n"


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["--snapshot=latest"], "the count continues.\nThese counters are there now:\n  (no name)      12\n  credit"),
        (["--snapshot=snapshot-1"], "  credit-notes  351 now, 311 there\nback: The counters go back, and what was"),
        ([f"--file={__file__}", "--count=back"], "ahead of the file:\n  (no name)      12 now,  10 there\n  credit"),
        (["--empty", "--count=back"], "  invoices        7 now, 0 there\nThe counters go back, and what was counted"),
        (["--snapshot=snapshot-3"], "no such snapshot; there are latest, snapshot-1, snapshot-2"),
        (["--snapshot=latest", "--count=back"], "with SNAPSHOT=latest the count always continues"),
        ([], "say what to restore: SNAPSHOT=latest, SNAPSHOT=NAME, FILE=... or EMPTY=yes"),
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
    backup.overview = Mock(return_value=backup.overview("") | {"offsite": {"has_other_history": True}})


@pytest.mark.parametrize(("members_answer", "own_total"), [(True, 351), (False, 311)])
@pytest.mark.usefixtures("other_history")
def test_merge_names_totals_that_differ(run, kube, capsys, monkeypatch, members_answer, own_total):
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    kube.totals = kube.totals if members_answer else "no member answers"
    assert run("restore", "--snapshot=latest") == 1
    error = capsys.readouterr().err
    assert f"  credit-notes  {own_total} here,   300 in the bucket\n  invoices        7 here, 1,000 in" in error
    assert ("(no name)" in error) != members_answer
    assert "If the other deployment has stopped" in error
    assert kube.manual_requests == []


@pytest.mark.parametrize(
    ("words", "is_refused"),
    [(["--snapshot=latest"], True), (["--empty", "--count=continue"], True), (["--empty", "--count=back"], False)],
)
@pytest.mark.usefixtures("other_history")
def test_only_a_merge_needs_the_bucket(run, kube, backup, capsys, words, is_refused):
    backup.totals_in_bucket = Mock(side_effect=SnapshotError("another stack owns the bucket"))
    assert run("restore", *words, "--yes") == int(is_refused)
    assert ("another stack owns" in capsys.readouterr().err) == (kube.manual_requests == []) == is_refused


@pytest.mark.usefixtures("backup")
def test_restore_without_replicas_does_not_await_them(run, kube, capsys):
    kube.delete(*kube.list("v1", "Pod", NAMESPACE, selector_of("counter")))
    assert run("restore", "--snapshot=latest", "--yes") == 0
    assert "there were no replicas: run `make up" in capsys.readouterr().err


@pytest.mark.usefixtures("backup")
def test_restore_with_yes_prints_what_is_lost(run, capsys):
    assert run("restore", "--snapshot=snapshot-1", "--yes") == 0
    assert "  credit-notes  351 now, 311 there\n" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("named", "reason"), [(NAMED, "etcd-backup: out of memory"), ({}, "it is of an earlier release")]
)
def test_totals_that_backup_withholds_are_unknown(run, backup, monkeypatch, named, reason):
    monkeypatch.setitem(globals(), "NAMED", named)
    backup.totals_in = Mock(side_effect=SnapshotError("out of memory"))
    questions = answer_questions(monkeypatch, "n")
    assert run("restore", "--snapshot=snapshot-1", "--count=back") == 1
    assert questions[0].splitlines() == [
        "These counters in context kind may be ahead of the snapshot:",
        "  (no name)      12 now,      10 there",
        "  credit-notes  351 now, unknown there",
        "  invoices        7 now, unknown there",
        f"Backup does not tell the totals of the named counters to restore: {reason}.",
        "The counters go back, and what was counted since then is lost.",
        "Go on? [y/N] ",
    ]


def test_restore_asks_whether_the_count_goes_back(run, kube, monkeypatch):
    answer_questions(monkeypatch, "continue")
    assert run("restore", "--empty") == 0
    assert kube.manual_requests == [ManualRequest("", Wish.EMPTY)], "this works without backup"


def test_interrupted_restore_can_be_awaited_again(run, kube, capsys, monkeypatch):
    kube.record = Record(1, voters=frozenset(range(3)), request=ManualRequest("a", Wish.EMPTY))
    sleep = Mock(side_effect=KeyboardInterrupt)
    monkeypatch.setattr("cli.deployed.cluster_record.time", SimpleNamespace(monotonic=lambda: 0.0, sleep=sleep))
    assert run("restore") == 1
    output = capsys.readouterr().err
    assert output.startswith("waiting for `make restore EMPTY=yes`\n")
    assert "the restore goes on; `make restore` alone waits for it" in output

    sleep.side_effect = lambda _: kube.patch(RECORD, {}, "")
    assert run("restore") == 0

    assert run("restore") == 0, "the restore may have ended before this command"
    output = capsys.readouterr()
    assert "`make restore EMPTY=yes` has ended; for another one, say" in output.err
    assert "restored: epoch 2, count 12" in output.out


@pytest.mark.usefixtures("is_up")
def test_restore_locks_its_local_cluster(run, monkeypatch):
    find_or_create("e2e")
    reserved = []
    monkeypatch.setattr(make_commands, "restore", lambda *_: reserved.append(is_reserved("e2e")))
    assert run("restore", "--empty", where="--cluster=e2e") == 0
    assert reserved == [True]


def test_member_is_replaced(run, capsys, monkeypatch):
    kube = FakeDeployment(size=5)  # the stack says 3
    monkeypatch.setattr("ops.target.Kube", lambda *_: kube)
    assert run("replace-member", "--member=4", "--yes") == 0
    assert kube.manual_requests == [ManualRequest("", Wish.REPLACE, member=4)]
    assert run("replace-member", "--member=5", "--yes") == 1
    assert "N=5: there is no such member; there are 0 to 4" in capsys.readouterr().err
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    assert run("replace-member", "--member=1") == 1
    assert "This replaces etcd-1 in context kind" in capsys.readouterr().err
    kube.record = Record(1, request=ManualRequest("a", Wish.EMPTY))
    assert run("replace-member", "--member=1", "--yes") == 1
    assert "`make restore EMPTY=yes` is still under way" in capsys.readouterr().err
    assert len(kube.manual_requests) == 1


def test_failed_last_snapshot_causes_a_warning(kube, backup, capsys):
    assert local_backup.take_last_snapshot(kube, NAMESPACE)
    backup.take_snapshot = Mock(side_effect=SnapshotError("no member can give a snapshot"))
    assert not local_backup.take_last_snapshot(kube, NAMESPACE)
    assert capsys.readouterr().out.splitlines() == [
        "snapshot snapshot-of-down is saved: count 12, 2 named counters with a sum of 318",
        "warning: no snapshot of the current data was taken: etcd-backup: no member can give a snapshot",
    ]
