"""Calls to the etcd that `make run` has started."""

import sys
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

import grpc
from aetcd import rpc

from etcd.operations import get, put
from tools.ports import LOCALHOST

# `make run` writes the first of its ports here. Each of the three members has three, and serves clients at the first.
PORT_FILE = Path(".run/first-port")


def _connect() -> grpc.Channel:
    """Return a channel to any member that answers."""
    if not PORT_FILE.exists():
        sys.exit("the lessons need etcd: type `make run` in another terminal first")
    first = int(PORT_FILE.read_text(encoding="utf-8"))
    members = ",".join(f"{LOCALHOST}:{first + 3 * number}" for number in range(3))
    return grpc.insecure_channel(f"ipv4:{members}", [("grpc.enable_http_proxy", 0)])


_channel = _connect()
_keys = rpc.KVStub(_channel)
_leases = rpc.LeaseStub(_channel)

# Whether each transaction of this process was applied.
transactions: list[bool] = []


def read(key: bytes) -> rpc.KeyValue:
    """Return a key with its value and revision. If there is no such key, these are empty and 0."""
    pairs = _keys.Range(rpc.RangeRequest(key=key)).kvs
    return pairs[0] if pairs else rpc.KeyValue()


def read_numbers(keys: Iterable[bytes]) -> dict[bytes, int]:
    """Return the numbers in those of these keys that exist, with one request."""
    answer = _keys.Txn(rpc.TxnRequest(success=[get(key) for key in keys]))
    return {pair.key: int(pair.value) for part in answer.responses for pair in part.response_range.kvs}


def write(key: bytes, value: int) -> None:
    commit([], [put(key, b"%d" % value)])


def commit(conditions: Sequence[rpc.Compare], operations: Sequence[rpc.RequestOp]) -> bool:
    """Apply all operations at once if all conditions hold. Return whether they do."""
    is_applied = bool(_keys.Txn(rpc.TxnRequest(compare=conditions, success=operations)).succeeded)
    transactions.append(is_applied)
    return is_applied


def grant_lease(seconds: int) -> int:
    """Return the ID of a new lease. When it ends, etcd deletes its keys."""
    return int(_leases.LeaseGrant(rpc.LeaseGrantRequest(TTL=seconds)).ID)


def revoke_lease(lease: int) -> None:
    """End a lease now, unless it has ended already."""
    with suppress(grpc.RpcError):
        _leases.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease))
