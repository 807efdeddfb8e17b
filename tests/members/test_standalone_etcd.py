"""The standalone etcd that prepares data for a restore, with data that need special care."""

import socket

import pytest
from aetcd.rpc import TxnRequest

from etcd.endpoints import Endpoint
from etcd.member import MemberClient
from etcd.operations import put
from member import command, journal
from member.command import FirstMember, restore, standalone
from member.data_dir import database_in
from member.seeding import keep_receipts, merge_totals, migrate_format_1
from member.standalone_etcd import run, run_standalone
from tests.members.cluster import TIMEOUT

FIRST_MEMBER = FirstMember("backup", "http://localhost:2380", "backup")


def test_port_is_reserved_until_etcd_listens(programs_on_path, tmp_path, monkeypatch):
    def standalone_after_rival(data_dir, first_member, port, identity):
        with socket.socket() as rival, pytest.raises(OSError, match="Address already in use"):
            rival.bind(("127.0.0.1", port))
        return standalone(data_dir, first_member, port, identity)

    monkeypatch.setattr(command, "standalone", standalone_after_rival)
    with run_standalone(tmp_path / "data", FIRST_MEMBER, None) as etcd:
        assert etcd.read("n/") == b""


def test_etcd_starts_despite_injected_log_level(programs_on_path, tmp_path, monkeypatch):
    """etcd refuses to start if it gets both a flag and its environment variable."""
    monkeypatch.setenv("ETCD_LOG_LEVEL", "warn")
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


def test_receipts_outlast_their_leases(programs_on_path, tmp_path):
    with (
        run_standalone(tmp_path / "data", FIRST_MEMBER, None) as etcd,
        MemberClient(Endpoint("127.0.0.1", etcd.port), timeout=TIMEOUT) as client,
    ):
        lease = client.grant_lease(600)
        client.transact(TxnRequest(success=[put(b"w/idle", b"", lease)]))
        keep_receipts(etcd)
        client.revoke_lease(lease)
        assert [pair.key for pair in etcd.read_prefix("w/")] == [b"w/idle"]


def test_merge_raises_only_smaller_totals(programs_on_path, tmp_path, monkeypatch):
    monkeypatch.setattr("member.standalone_etcd._MIN_PAGE_SIZE", 2)
    with run_standalone(tmp_path / "data", FIRST_MEMBER, None) as etcd:
        etcd.write({"n/ahead": "9", "n/behind": "1", "n/invalid": "x", "n/own": "2"})
        merge_totals(etcd, {"ahead": 5, "behind": 5, "invalid": 5, "new": 5, "own": None})
        assert [pair.value for pair in etcd.scan_prefix("n/")] == [b"9", b"5", b"x", b"5", b"2"]
