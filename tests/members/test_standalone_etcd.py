"""The standalone etcd that prepares data for a restore, with data that need special care."""

import socket

import pytest

from member import command, journal
from member.command import FirstMember, restore, standalone
from member.data_dir import database_in
from member.seeding import last_counted_revision, migrate_format_1
from member.standalone_etcd import run, run_standalone

FIRST_MEMBER = FirstMember("backup", "http://localhost:2380", "backup")


def test_port_is_reserved_until_etcd_listens(programs_on_path, tmp_path, monkeypatch):
    def standalone_after_rival(data_dir, first_member, port, identity):
        with socket.socket() as rival, pytest.raises(OSError, match="Address already in use"):
            rival.bind(("127.0.0.1", port))
        return standalone(data_dir, first_member, port, identity)

    monkeypatch.setattr(command, "standalone", standalone_after_rival)
    with run_standalone(tmp_path / "data", FIRST_MEMBER, None) as etcd:
        assert etcd.read("n/") == b""


@pytest.mark.parametrize("alarm", ["NOSPACE", "CORRUPT"])
def test_journal_is_replayed_despite_alarm(programs_on_path, tmp_path, alarm):
    with run_standalone(tmp_path / "before", FIRST_MEMBER, None) as etcd:
        etcd._call("maintenance/alarm", {"action": "ACTIVATE", "alarm": alarm})
    run(restore(database_in(tmp_path / "before"), tmp_path / "after", FIRST_MEMBER, 0))
    with run_standalone(tmp_path / "after", FIRST_MEMBER, None) as etcd:
        assert etcd.replay_journal([journal.encode(7, {"bi8=": "NQ=="})]) == 7
        assert etcd.read("n/") == b"5"


@pytest.mark.parametrize(("shard", "total"), [("2 9", b"2"), ("0 0", b"")])
def test_unused_format_1_counter_gets_no_total(programs_on_path, tmp_path, shard, total):
    with run_standalone(tmp_path / "data", FIRST_MEMBER, None) as etcd:
        etcd.write({"epoch": "1", "c/s/0a1b": shard})
        migrate_format_1(etcd)
        assert (etcd.read("n/"), etcd.read("epoch")) == (total, b"1 1 00")


def test_idle_data_are_complete_up_to_their_ages(programs_on_path, tmp_path):
    with run_standalone(tmp_path / "data", FIRST_MEMBER, None) as etcd:
        etcd.write({"n/": "5"})
        last_increment = last_counted_revision(etcd)
        etcd.write({"ages": "0"})
        assert last_counted_revision(etcd) == last_increment + 1
