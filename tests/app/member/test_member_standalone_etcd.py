"""Requests to a standalone etcd, and error messages of etcd's programs. `tests/members` runs a real etcd."""

import json

import pytest

from member import journal, standalone_etcd
from member.command import FirstMember
from member.standalone_etcd import BadDataError, DataOperationError, StandaloneEtcd, revision_of
from tests.app.fake_http_server import Answer
from tests.app.member import etcd_calls


@pytest.mark.parametrize("value", [None, "x" * 40], ids=["many", "large"])
def test_large_revision_is_split_into_several_transactions(server, monkeypatch, value):
    monkeypatch.setattr(standalone_etcd, "_MAX_OPERATIONS", 10)
    monkeypatch.setattr(standalone_etcd, "_MAX_BYTES", 200)
    server.answers["POST /v3/kv/txn"] = Answer(b"{}")
    assert (
        StandaloneEtcd(server.port, None).replay_journal([journal.encode(7, {str(key): value for key in range(25)})])
        == 7
    )
    transactions = [json.loads(body)["success"] for body in server.bodies]
    assert sum(map(len, transactions)) == 25
    assert max(map(len, transactions)) <= (5 if value else 10)


@pytest.mark.parametrize(
    ("script", "error", "reason"),
    [
        (
            "echo 'panic: page 3 is wrong\n\nmain.go:7' >&2; exit 2",
            BadDataError,
            "exited with 2: panic: page 3 is wrong",
        ),
        ("kill -9 $$", DataOperationError, "killed by signal 9"),
    ],
)
def test_data_are_damaged_only_if_etcdutl_says_so(install, tmp_path, script, error, reason):
    install("etcdutl", script, accepts=[etcd_calls.ETCDUTL_STATUS])
    (tmp_path / "db").touch()
    with pytest.raises(DataOperationError, match=reason) as caught:
        revision_of(tmp_path / "db")
    assert caught.type is error
    with pytest.raises(IsADirectoryError):
        revision_of(tmp_path)


@pytest.mark.parametrize(
    ("output", "reason"),
    [
        (
            r'{"level":"fatal","ts":"7","error":"version \"3.7.0\" is not supported","at":"x"}',
            "3.7.0.* is not supported$",
        ),
        ("panic: page 3 is wrong", "exited with 1: panic: page 3 is wrong$"),
    ],
)
def test_error_says_why_etcd_does_not_start(install, tmp_path, output, reason):
    (tmp_path / "said").write_text(f"{output}\n")
    install("etcd", f"cat {tmp_path}/said >&2; exit 1", accepts=etcd_calls.ETCD)
    install("etcdctl", "sleep 0.1; exit 1", accepts=etcd_calls.ETCDCTL)
    with (
        pytest.raises(DataOperationError, match=reason),
        standalone_etcd.run_standalone(tmp_path, FirstMember("a", "http://a", "t"), None),
    ):
        pass
