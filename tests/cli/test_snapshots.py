"""`snapshot`, `snapshots` and `export`."""

import json
import os
import stat
import sys
from unittest.mock import Mock

import pytest

from backup import commands
from backup.problems import SnapshotError
from cli.deployed import backup as local_backup
from tests.cli.deployed import fake_backup
from tests.cli.deployed.fake_backup import CONTENT, NAMED
from tests.cli.deployed.fake_deployment import NAMESPACE


@pytest.mark.usefixtures("backup")
def test_snapshot_is_taken_and_listed(run, capsys):
    assert run("snapshot") == 0
    heading, taken = capsys.readouterr().out.splitlines()
    assert heading.endswith("  reason    revision  count  named counters  their sum     size  proven  log after it")
    assert taken.endswith("Z  schedule       100     12               2        318  3.0 MiB  yes")
    assert run("snapshots") == 0
    assert capsys.readouterr().out.splitlines()[3:] == [
        "journal: complete to 120 at 2030-01-01T00:00:01Z, 0.4 s ago",
        "can't use snapshot-9: its file is gone",
    ]
    assert run("snapshots", "--output=json") == 0
    [first, _] = json.loads(capsys.readouterr().out)["snapshots"]
    assert [*first] == ["name", "time", "reason", "revision", "count", *NAMED, "size", "proven", "log"]


@pytest.mark.usefixtures("backup")
def test_old_snapshots_named_counters_are_unknown(run, capsys, monkeypatch, tmp_path):
    monkeypatch.setattr(fake_backup, "NAMED", dict.fromkeys(NAMED))
    assert run("snapshots") == 0
    assert capsys.readouterr().out.splitlines()[1].split()[4:7] == ["10", "unknown", "unknown"]
    assert run("snapshots", "--output=json") == 0
    listed = json.loads(capsys.readouterr().out)
    assert (listed["snapshots"][0]["named_counters"], listed["offsite"]) == (None, None)
    assert run("export", str(tmp_path / "count.db")) == 0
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
    assert run("snapshots") == 0
    assert line in capsys.readouterr().out.splitlines()
    assert run("snapshots", "--output=json") == 0
    assert json.loads(capsys.readouterr().out)["offsite"] == offsite


def test_export_writes_complete_file_or_nothing(run, backup, capsys, tmp_path, monkeypatch):
    monkeypatch.setattr(commands, "_PIECE", 30)
    file, synced = tmp_path / "the count.db", []
    monkeypatch.setattr(os, "fsync", lambda number: synced.append(os.fstat(number).st_size))
    assert run("export", str(file)) == 0
    assert synced[0] == len(CONTENT)
    assert file.read_bytes() == CONTENT
    output = capsys.readouterr().out
    assert "100 bytes, count 12, 2 named counters with a sum of 318, made from latest" in output
    assert f"ha-counter restore --file '{file}' --context prod" in output
    assert run("export", str(file)) == 1
    assert "exists. To overwrite it, add --yes" in capsys.readouterr().err
    backup.sha256 = "another"
    assert run("export", str(file), "--yes") == 1
    assert "the copy is damaged" in capsys.readouterr().err
    assert file.read_bytes() == CONTENT
    assert not list(tmp_path.glob("*.part"))


@pytest.mark.usefixtures("backup")
def test_export_to_standard_output_has_only_data(run, capsysbinary, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    assert run("export", "-") == 0
    output = capsysbinary.readouterr()
    assert output.out == CONTENT
    assert b"100 bytes, count 12" in output.err
    assert b"restore" not in output.err
    assert not (tmp_path / "-").exists()


@pytest.mark.usefixtures("backup")
def test_export_to_a_terminal_is_refused(run, capsys, monkeypatch):
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    assert run("export", "-") == 1
    assert "standard output is a terminal" in capsys.readouterr().err


@pytest.mark.parametrize("mode", [0o600, 0o664])
@pytest.mark.usefixtures("backup")
def test_overwritten_file_keeps_its_mode(run, tmp_path, mode):
    file = tmp_path / "count.db"
    file.touch()
    file.chmod(mode)
    assert run("export", str(file), "--yes") == 0
    assert (stat.S_IMODE(file.stat().st_mode), file.read_bytes()) == (mode, CONTENT)


def test_failed_last_snapshot_causes_a_warning(kube, backup, capsys):
    assert local_backup.take_last_snapshot(kube, NAMESPACE)
    backup.take_snapshot = Mock(side_effect=SnapshotError("no member could provide a snapshot"))
    assert not local_backup.take_last_snapshot(kube, NAMESPACE)
    assert capsys.readouterr().out.splitlines() == [
        "snapshot snapshot-of-down is saved: count 12, 2 named counters with a sum of 318",
        "warning: no snapshot of the current data was taken: etcd-backup: no member could provide a snapshot",
    ]
