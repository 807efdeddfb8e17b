"""Download of an etcd snapshot from a member that is verified to be up to date."""

import hashlib
import random
from collections.abc import Iterable, Sequence
from pathlib import Path

from backup.count_at_revision import CountAtRevision, read_count, read_totals
from backup.problems import SnapshotError
from etcd.endpoints import Endpoint
from etcd.errors import EtcdError, EtcdUnavailableError
from etcd.member import MemberClient
from member.standalone_etcd import BadDataError, DataOperationError, revision_of

# A member sends its database followed by the database's SHA-256 (api/v3rpc/maintenance.go in etcd's source). The
# database consists of whole pages, so the file size reveals a missing hash or a truncated file.
HASH_BYTES = 32
PAGE_BYTES = 512

# The first bytes of compressed files, by the program that unpacks them.
_COMPRESSED = {
    "gunzip": b"\x1f\x8b",
    "bunzip2": b"BZh",
    "unxz": b"\xfd7zXZ",
    "unzstd": b"\x28\xb5\x2f\xfd",
    "unzip": b"PK",
}

# Call timeout, in seconds. It is short because a terminating leader may be waiting for the snapshot
# (`member/pre_stop.py`).
_TIMEOUT = 1.0


def is_leader(endpoint: Endpoint) -> bool:
    """Return whether this member is the leader. Raises EtcdError."""
    with MemberClient(endpoint, timeout=_TIMEOUT) as member:
        return member.status().is_leader


def download(endpoints: Sequence[Endpoint], target: Path) -> CountAtRevision:
    """Write a snapshot to a file, from the first member that can send a valid one. Raises SnapshotError and OSError."""
    reasons = []
    for endpoint in random.sample(endpoints, k=len(endpoints)):
        try:
            return _download_from(endpoint, target)
        except (EtcdError, DataOperationError) as error:
            reasons.append(f"{endpoint.host}: {error}")
    raise SnapshotError("no member could provide a snapshot: " + "; ".join(reasons))


def _download_from(endpoint: Endpoint, target: Path) -> CountAtRevision:
    with MemberClient(endpoint, timeout=_TIMEOUT) as member:
        status = member.status()
        if not status.leader:
            raise EtcdUnavailableError("it has no leader")
        if status.corrupt:
            raise SnapshotError("members' data differ (alarm CORRUPT), so a snapshot may be wrong")
        # A partitioned member may have stale data, so compare its snapshot's revision with a quorum read.
        newest_revision = read_count(member).revision
        write_verified(member.snapshot(), target)
        revision = revision_of(target)
        if revision < newest_revision:
            raise EtcdUnavailableError(f"its snapshot is stale: revision {revision}, but etcd is at {newest_revision}")
        return read_count(member, revision).with_totals(read_totals(member, revision))


def write_verified(parts: Iterable[bytes], target: Path) -> None:
    """Write a snapshot to a file and verify its trailing hash. Raises BadDataError on a mismatch, and OSError."""
    digest, last_bytes = hashlib.sha256(), b""
    with target.open("wb") as file:
        for part in parts:
            file.write(part)
            unhashed = last_bytes + part
            digest.update(unhashed[:-HASH_BYTES])
            last_bytes = unhashed[-HASH_BYTES:]
        size = file.tell()
    if size % PAGE_BYTES != HASH_BYTES or last_bytes != digest.digest():
        with target.open("rb") as file:
            first_bytes = file.read(PAGE_BYTES)
        for program, signature in _COMPRESSED.items():
            if first_bytes.startswith(signature):
                raise BadDataError(f"it is compressed: unpack it with {program} first")
        raise BadDataError(f"it is not a snapshot of etcd, or is damaged: its {size} bytes don't end with their hash")
