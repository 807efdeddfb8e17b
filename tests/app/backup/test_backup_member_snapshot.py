"""Snapshots that the backup service rejects. The tests in `tests/members` take real snapshots."""

import bz2
import gzip
import hashlib
import lzma
from compression import zstd
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from backup import member_snapshot
from backup.problems import SnapshotError
from member.standalone_etcd import BadDataError

VALID = bytes(512) + hashlib.sha256(bytes(512)).digest()


@pytest.mark.parametrize(
    ("leader", "corrupt", "content", "reason"),
    [
        (0, (), VALID, "has no leader"),
        (1, (2,), VALID, "alarm CORRUPT"),
        (1, (), VALID[:-1] + b"x", "is damaged"),
        (1, (), VALID, "stale: revision 8, but etcd is at 9"),
    ],
)
def test_corrupt_or_stale_snapshot_is_rejected(tmp_path, monkeypatch, leader, corrupt, content, reason):
    member = MagicMock()
    member.__enter__.return_value = member
    member.status.return_value = SimpleNamespace(leader=leader, corrupt=corrupt)
    member.snapshot.return_value = [content]
    monkeypatch.setattr(member_snapshot, "MemberClient", lambda *_, **__: member)
    monkeypatch.setattr(member_snapshot, "read_count", lambda *_: SimpleNamespace(revision=9))
    monkeypatch.setattr(member_snapshot, "revision_of", lambda _: 8)
    with pytest.raises(SnapshotError, match=reason):
        member_snapshot.download([MagicMock()], tmp_path / "taken")


@pytest.mark.parametrize(("module", "program"), [(gzip, "gunzip"), (bz2, "bunzip2"), (lzma, "unxz"), (zstd, "unzstd")])
def test_compressed_export_is_called_compressed(tmp_path, module, program):
    with pytest.raises(BadDataError, match=f"it is compressed: unpack it with {program} first"):
        member_snapshot.write_verified([module.compress(VALID)], tmp_path / "uploaded")
