"""Calls to the etcd that `make run` has started."""

import sys
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

import grpc
from aetcd import rpc

from etcd.operations import get, put
from tools.ports import LOCALHOST

# `make run` writes its first port number to this file. Each of the three members uses three consecutive ports, and the
# first of these is its client port.
PORT_FILE = Path(".run/first-port")


def _connect() -> grpc.Channel:
    """Return a channel to any member that answers."""
    if not PORT_FILE.exists():
        sys.exit("the lessons need etcd: run `make run` in another terminal first")
    first = int(PORT_FILE.read_text(encoding="utf-8"))
    members = ",".join(f"{LOCALHOST}:{first + 3 * number}" for number in range(3))
    return grpc.insecure_channel(f"ipv4:{members}", [("grpc.enable_http_proxy", 0)])


_channel = _connect()
_keys = rpc.KVStub(_channel)
_leases = rpc.LeaseStub(_channel)

# Whether each transaction of this process was applied.
transactions: list[bool] = []


def read(key: bytes) -> rpc.KeyValue:
    """Return a key with its value and revision. If the key does not exist, the value is empty and the revision is 0."""
    pairs = _keys.Range(rpc.RangeRequest(key=key)).kvs
    return pairs[0] if pairs else rpc.KeyValue()


def read_numbers(keys: Iterable[bytes]) -> dict[bytes, int]:
    """Read these keys in one request, and return the integer value of each key that exists."""
    answer = _keys.Txn(rpc.TxnRequest(success=[get(key) for key in keys]))
    return {pair.key: int(pair.value) for part in answer.responses for pair in part.response_range.kvs}


def write(key: bytes, value: int) -> None:
    commit([], [put(key, b"%d" % value)])


def commit(conditions: Sequence[rpc.Compare], operations: Sequence[rpc.RequestOp]) -> bool:
    """Apply all operations atomically if all conditions hold. Return whether the operations were applied."""
    is_applied = bool(_keys.Txn(rpc.TxnRequest(compare=conditions, success=operations)).succeeded)
    transactions.append(is_applied)
    return is_applied


def grant_lease(seconds: int) -> int:
    """Return the ID of a new lease. When the lease expires, etcd deletes the keys that are attached to it."""
    return int(_leases.LeaseGrant(rpc.LeaseGrantRequest(TTL=seconds)).ID)


def revoke_lease(lease: int) -> None:
    """Revoke a lease, unless it has already expired."""
    with suppress(grpc.RpcError):
        _leases.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease))
