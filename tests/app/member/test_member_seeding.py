"""Preparation of a new epoch's data. `tests/members` tests it with a real etcd."""

import os
from contextlib import contextmanager, nullcontext
from unittest.mock import MagicMock, Mock

import pytest

from member import journal, seeding
from member.data_dir import DataDir, database_in, epoch_of, revision_in
from member.messages import ASIDE_DATA, OWN_DATA, Begin
from member.settings import MemberSettings
from member.standalone_etcd import DataOperationError
from service.environment import parse_environment
from service.web import WebError
from tests.app.environments import MEMBER
from tests.app.fake_http_server import Answer, json_answer
from tests.app.member import etcd_calls
from tests.app.member.data_dirs import fill_data_dir


@pytest.fixture(autouse=True)
def quick_retries(monkeypatch):
    monkeypatch.setattr(seeding, "_RETRY_TIME", 0)
    monkeypatch.setattr(seeding, "_RETRY_INTERVAL", 0)


@pytest.mark.parametrize("back", [False, True])
def test_journal_is_replayed_unless_count_goes_back(server, tmp_path, monkeypatch, back):
    etcd = Mock(**{"read_prefix.return_value": [], "read.return_value": b"", "replay_journal.return_value": 9})
    etcd.revision.return_value = 5
    monkeypatch.setattr(seeding, "run", lambda _: None)
    monkeypatch.setattr(seeding, "run_standalone", contextmanager(lambda *_: iter([etcd])))
    server.answers |= {"GET /files/a": Answer(b"database"), "GET /journals/a": Answer(journal.encode(9, {}))}
    member = parse_environment(MemberSettings, MEMBER | {"BACKUP_URL": server.url, "DATA_DIR": str(tmp_path / "data")})
    seeding.begin_epoch(member, DataDir(member.data_dir), Begin(2, "token", "a", 1, 0, back))
    assert etcd.replay_journal.called != back
    assert etcd.write.call_args.kwargs["deleted_prefixes"] == ["w/", "v/"], "earlier batches could still be counted"


@pytest.mark.parametrize(
    ("backup_answer", "written"), [(json_answer({"totals": {"a": 7}}), [("n/a", "7")]), (Answer(status=503), [])]
)
def test_unreadable_newest_data_do_not_block_restore(server, tmp_path, monkeypatch, capsys, backup_answer, written):
    puts = []
    etcd = Mock(**{"read_prefix.return_value": [], "scan_prefix.return_value": [], "read.return_value": b""})
    etcd.revision.return_value, etcd.put_all = 1, puts.extend
    monkeypatch.setattr(seeding, "run_standalone", lambda *_: nullcontext(etcd))
    server.answers["GET /totals/latest"] = backup_answer
    member = parse_environment(MemberSettings, MEMBER | {"BACKUP_URL": server.url, "DATA_DIR": str(tmp_path / "data")})

    seeding.begin_epoch(member, DataDir(member.data_dir), Begin(2, "token", "", 0, 0, newest=(OWN_DATA, "a")))

    assert (puts, member.data_dir.exists()) == (written, True)
    assert "can't read the newest totals from 'here', so they may be lost" in capsys.readouterr().out


def test_newest_totals_are_read_from_data_set_aside(tmp_path, monkeypatch):
    """The member's active data are older, so they must not replace those that it has set aside."""
    member = parse_environment(MemberSettings, MEMBER | {"DATA_DIR": str(tmp_path / "data")})
    data_dir, restored = DataDir(member.data_dir), []
    for folder, epoch in ((data_dir.path, 1), (data_dir.aside, 2)):
        fill_data_dir(folder, epoch)
        (database := database_in(folder)).parent.mkdir()
        database.write_text(f"epoch {epoch}")
    etcd = Mock(**{"read_prefix.return_value": [], "scan_prefix.return_value": [], "read.return_value": b""})
    etcd.revision.return_value = 1
    monkeypatch.setattr(seeding, "run", lambda _: restored.append(database_in(data_dir.aside).read_text()))
    monkeypatch.setattr(seeding, "run_standalone", lambda *_: nullcontext(etcd))

    seeding.begin_epoch(member, data_dir, Begin(3, "token", "", 0, 0, newest=(ASIDE_DATA,)))

    assert restored == ["epoch 2"]


def test_intact_newest_data_wait_for_space(tmp_path, monkeypatch):
    member = parse_environment(MemberSettings, MEMBER | {"DATA_DIR": str(tmp_path / "data")})
    data_dir = DataDir(member.data_dir)
    fill_data_dir(data_dir.path, 1)
    (database := database_in(data_dir.path)).parent.mkdir()
    database.touch()
    monkeypatch.setattr(data_dir, "free_bytes", lambda: 100 << 20)

    with pytest.raises(OSError, match="the restore needs"):
        seeding.begin_epoch(member, data_dir, Begin(2, "token", "", 0, 0, newest=(OWN_DATA,)))
    assert epoch_of(data_dir.aside) == 1


@pytest.mark.parametrize(("free_mebibytes", "is_kept"), [(700, True), (300, False)])
def test_damaged_download_leaves_old_data_if_it_fits(server, tmp_path, monkeypatch, free_mebibytes, is_kept):
    """The download and its restored copy would not both fit beside the old data."""
    server.answers["GET /files/a"] = Answer(b"cut short", content_length=330 << 20, sha256="0" * 64)
    member = parse_environment(MemberSettings, MEMBER | {"BACKUP_URL": server.url, "DATA_DIR": str(tmp_path / "data")})
    data_dir = DataDir(member.data_dir)
    fill_data_dir(data_dir.path, 1)
    (database := database_in(data_dir.path)).parent.mkdir()
    database.touch()
    os.truncate(database, 600 << 20)
    monkeypatch.setattr(data_dir, "free_bytes", lambda: free_mebibytes << 20)
    with pytest.raises(WebError, match="damaged download"):
        seeding.begin_epoch(member, data_dir, Begin(2, "token", "a", 1, 0))
    assert database_in(data_dir.aside).exists() == is_kept


def test_download_timeout_allows_for_largest_snapshot():
    """At 30 MB/s, the backup service needs minutes to read the largest snapshot, so a short timeout would expire."""
    assert seeding._DOWNLOAD_TIMEOUT * 30e6 > 8 << 30


def test_unfinished_recovery_continues_in_next_epoch():
    """The new epoch keeps the first restore's view, because the replicas have not merged their newer values yet."""
    etcd = Mock(**{"read_prefix.return_value": [], "read.return_value": b"4 2 3 50 a b"})
    seeding.write_epoch(etcd, Begin(5, "token", OWN_DATA, 4, 0), 60)
    etcd.write.assert_called_once_with({"epoch": "5 2 3 50 a b"}, deleted_prefixes=["w/", "v/"])


@pytest.mark.parametrize(
    ("stored", "back", "expected"),
    [
        (b"4 2 00", False, "5 2 4 60"),
        (b"4 2 00", True, "5 1800000000 00"),
        (b"4 1900000000 00", True, "5 1900000001 00"),
        (b"invalid", False, "5 1800000000 4 60"),
    ],
)
def test_count_epoch_changes_if_unknown_or_going_back(monkeypatch, stored, back, expected):
    monkeypatch.setattr("time.time", lambda: 1_800_000_000.5)
    etcd = Mock(**{"read_prefix.return_value": [], "read.return_value": stored})
    seeding.write_epoch(etcd, Begin(5, "token", OWN_DATA, 4, 0, back), 60)
    assert etcd.write.call_args.args == ({"epoch": expected},)


@pytest.mark.parametrize(
    ("order", "stored", "expected"),
    [
        (Begin(1, "token", "", 0, 0, is_first=True), {}, None),
        (Begin(1, "token", "", 0, 0), {}, "0 0 empty"),
        (Begin(5, "token", OWN_DATA, 4, 0), {"epoch": b"4 2 00"}, "0 2"),
        (Begin(5, "token", OWN_DATA, 4, 0, back=True), {"epoch": b"4 2 00"}, "0 2"),
        (Begin(5, "token", OWN_DATA, 4, 0), {"epoch": b"4 2 00", "resumed": b"0 1"}, None),
    ],
    ids=["first deployment", "empty", "restore", "rollback", "on hold already"],
)
def test_restore_accepts_only_the_old_count_epoch(order, stored, expected):
    etcd = Mock(**{"read_prefix.return_value": []}, read=lambda key: stored.get(key, b""))
    seeding.write_epoch(etcd, order, 60)
    assert etcd.write.call_args.args[0].get("resumed") == expected


def test_unreadable_journal_prevents_new_epoch(server, tmp_path, monkeypatch):
    """Otherwise the increments since the snapshot would be lost."""
    server.answers |= {"GET /files/a": Answer(b"database"), "GET /journals/a": Answer(status=503)}
    member = parse_environment(MemberSettings, MEMBER | {"BACKUP_URL": server.url, "DATA_DIR": str(tmp_path / "data")})
    monkeypatch.setattr(seeding, "run", lambda _: None)
    monkeypatch.setattr(seeding, "run_standalone", lambda *_: nullcontext(MagicMock(replay_journal=list)))
    with pytest.raises(WebError, match="journals/a answers 503"):
        seeding.begin_epoch(member, DataDir(member.data_dir), Begin(2, "token", "a", 1, 0))
    assert not member.data_dir.exists()


@pytest.mark.parametrize("path", ["GET /files/a", "GET /journals/a"])
@pytest.mark.parametrize(("status", "is_begun"), [(503, True), (404, False)])
def test_download_is_retried_unless_file_is_gone(server, tmp_path, monkeypatch, path, status, is_begun):
    server.answers |= {"GET /files/a": Answer(b"database"), "GET /journals/a": Answer(journal.encode(9, {}))}
    server.answers[path] = [Answer(status=status), Answer(status=status), server.answers[path]]
    member = parse_environment(MemberSettings, MEMBER | {"BACKUP_URL": server.url, "DATA_DIR": str(tmp_path / "data")})
    etcd = Mock(**{"read_prefix.return_value": [], "read.return_value": b"", "revision.return_value": 5})
    etcd.replay_journal = lambda lines: max(revision for revision, _ in journal.decode(lines))
    monkeypatch.setattr(seeding, "_RETRY_TIME", 600)
    monkeypatch.setattr(seeding, "run", lambda _: None)
    monkeypatch.setattr(seeding, "run_standalone", lambda *_: nullcontext(etcd))

    with nullcontext() if is_begun else pytest.raises(WebError, match="404"):
        seeding.begin_epoch(member, DataDir(member.data_dir), Begin(2, "token", "a", 1, 0))

    assert (member.data_dir.exists(), server.requests.count(path)) == (is_begun, 3 if is_begun else 1)


@pytest.mark.parametrize("script", ["kill -9 $$", "exit 1"], ids=["out of memory", "port is taken"])
def test_failed_start_of_etcd_leaves_data_usable(install, tmp_path, script):
    """Otherwise the next epoch would begin with older data, or with nothing."""
    install("etcdutl", """echo '{"revision": 7}'""", accepts=[etcd_calls.ETCDUTL_STATUS, etcd_calls.ETCDUTL_RESTORE])
    install("etcdctl", "exit 1", accepts=etcd_calls.ETCDCTL)
    install("etcd", script, accepts=etcd_calls.ETCD)
    member = parse_environment(MemberSettings, MEMBER | {"DATA_DIR": str(tmp_path / "data")})
    fill_data_dir(member.data_dir, 1)
    (database := database_in(member.data_dir)).parent.mkdir()
    database.touch()
    with pytest.raises(DataOperationError):
        seeding.begin_epoch(member, DataDir(member.data_dir), Begin(2, "token", OWN_DATA, 1, 0))
    aside = DataDir(member.data_dir).aside
    assert (epoch_of(aside), revision_in(aside)) == (1, 7)
