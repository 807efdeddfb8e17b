"""An in-memory etcd with the features that the counter uses: transactions, revisions, leases, compaction, restore."""

import threading
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from aetcd.rpc import (
    Compare,
    Event,
    KeyValue,
    MemberListResponse,
    RangeRequest,
    RangeResponse,
    RequestOp,
    ResponseHeader,
    ResponseOp,
    TxnRequest,
    TxnResponse,
)

from etcd.errors import CompactedError, EtcdRefusedError, EtcdUnavailableError
from etcd.status import Sizes, Status
from etcd.watch import ALL_KEYS, KeyRange, Revision
from member.command import MAX_TRANSACTION_OPERATIONS

# A restore raises the revision by this number, so that the new history has no revision in common with the old one.
RESTORE_BUMP = 1_000_000


@dataclass(frozen=True)
class Snapshot:
    revision: int
    pairs: dict[bytes, KeyValue]
    leases: frozenset[int]


class InMemoryEtcd:
    """A single-member cluster that raises the same exceptions as the real etcd client."""

    def __init__(self) -> None:
        self.member_count = 3  # the number that `members` reports
        self.database_size = 0  # in bytes
        self.is_down = False
        self.is_full = False
        self.loses_replies = False
        self.max_operations = MAX_TRANSACTION_OPERATIONS  # in one transaction
        self.cluster = 1
        self.revision = 1
        self.transactions = 0
        self.leases: set[int] = set()
        self._compacted = 0
        self._lease_ids = 0
        self.lock = threading.Lock()  # hold this lock to make etcd hang
        self.pairs: dict[bytes, KeyValue] = {}
        self._history: dict[int, dict[bytes, KeyValue]] = {1: {}}

    @property
    def values(self) -> dict[bytes, bytes]:
        return {key: pair.value for key, pair in self.pairs.items()}

    # Called by clients

    def transact(self, request: TxnRequest) -> TxnResponse:
        assert request.success or request.failure, "etcd may answer a transaction without operations from old data"
        self._require_connection()
        if self.is_full:
            raise EtcdUnavailableError("RESOURCE_EXHAUSTED: etcdserver: mvcc: database space exceeded")
        with self.lock:
            response = self.apply(request)
        if self.loses_replies:
            raise EtcdUnavailableError("the reply was lost")
        return response

    def read(self, request: RangeRequest) -> RangeResponse:
        self._require_connection()
        with self.lock:
            return self.range(request)

    def scan(self, request: RangeRequest) -> Iterator[RangeResponse]:
        yield self.read(request)

    def watch(self, start: int, cluster: int, _keys: KeyRange = ALL_KEYS) -> Iterator[Revision]:
        """Yield the existing revisions, and then raise EtcdUnavailableError like an interrupted watch."""
        self._require_connection()
        if cluster != self.cluster:
            raise EtcdUnavailableError("the member belongs to another cluster")
        if start <= self._compacted:
            raise CompactedError(f"revision {start} is not there")
        with self.lock:
            changes = [Revision(revision, list(self._events(revision))) for revision in range(start, self.revision + 1)]
        yield from changes
        raise EtcdUnavailableError("the watch ended")

    def grant_lease(self, seconds: int) -> int:
        assert seconds > 0
        self._require_connection()
        with self.lock:
            self._lease_ids += 1
            self.leases.add(self._lease_ids)
            return self._lease_ids

    def keep_alive(self, _: int) -> None:
        self._require_connection()

    def revoke_lease(self, lease: int) -> None:
        self._require_connection()
        with self.lock:
            self.expire(lease)

    def status(self) -> Status:
        self._require_connection()
        return Status(1, self.cluster, 1, self.revision, sizes=Sizes(self.database_size, self.database_size))

    def members(self) -> MemberListResponse:
        self._require_connection()
        return MemberListResponse(members=[{}] * self.member_count)

    # Effects on the data

    def apply(self, request: TxnRequest) -> TxnResponse:
        self._validate(request)
        succeeded = self._are_conditions_met(request)
        operations = request.success if succeeded else request.failure
        if any(not operation.HasField("request_range") for operation in operations):
            self._begin_revision()
        self.transactions += 1
        responses = [self._apply_operation(operation) for operation in operations]
        return TxnResponse(header=self._header(), succeeded=succeeded, responses=responses)

    def range(self, request: RangeRequest) -> RangeResponse:
        assert not request.serializable, "etcd may answer a serializable read from old data"
        revision = request.revision or self.revision
        if not self._compacted <= revision <= self.revision:
            raise CompactedError(f"revision {revision} is not there")
        pairs = self._history[revision]
        if request.range_end:
            keys = sorted(key for key in pairs if request.key <= key < request.range_end)
        else:
            keys = [request.key] if request.key in pairs else []
        selected = [pairs[key] for key in keys[: request.limit or None]]
        if request.max_mod_revision:
            selected = [pair for pair in selected if pair.mod_revision <= request.max_mod_revision]
        return RangeResponse(header=self._header(), kvs=selected, count=len(keys), more=len(selected) < len(keys))

    def put(self, key: bytes, value: bytes) -> None:
        """Write a key, as another client of etcd would."""
        self.apply(TxnRequest(success=[RequestOp(request_put={"key": key, "value": value})]))

    def delete(self, key: bytes) -> None:
        """Delete a key, as another client of etcd would."""
        self.apply(TxnRequest(success=[RequestOp(request_delete_range={"key": key})]))

    def expire(self, lease: int) -> None:
        """Expire a lease, and delete its keys."""
        self.leases.discard(lease)
        expired = [key for key, pair in self.pairs.items() if pair.lease == lease]
        if expired:
            self._begin_revision()
            for key in expired:
                del self.pairs[key]

    def compact(self) -> None:
        """Forget all revisions but the newest."""
        self._compacted = self.revision
        self._history = {self.revision: self.pairs}

    def snapshot(self) -> Snapshot:
        return Snapshot(self.revision, dict(self.pairs), frozenset(self.leases))

    def restore(self, snapshot: Snapshot, bump: int = RESTORE_BUMP) -> None:
        """Restore a snapshot as a new cluster.

        If the snapshot has data, the revision is raised, and older revisions are compacted.
        """
        self.cluster += 1
        self.pairs = dict(snapshot.pairs)
        self.leases = set(snapshot.leases)
        self.revision = snapshot.revision + (bump if snapshot.pairs else 0)
        self._compacted = self.revision
        self._history = {self.revision: self.pairs}

    def _events(self, revision: int) -> Iterator[Event]:
        """Yield the changes of a revision."""
        previous, current = self._history[revision - 1], self._history[revision]
        yield from (Event(type=Event.DELETE, kv=KeyValue(key=key)) for key in previous if key not in current)
        yield from (Event(kv=pair) for pair in current.values() if pair.mod_revision == revision)

    def _require_connection(self) -> None:
        if self.is_down:
            raise EtcdUnavailableError("connection refused by 192.0.2.1")

    def _validate(self, request: TxnRequest) -> None:
        """Raise EtcdRefusedError if etcd would refuse the request as a whole."""
        if max(len(request.compare), len(request.success), len(request.failure)) > self.max_operations:
            raise EtcdRefusedError("too many operations in txn request")
        puts = [operation.request_put for operation in request.success if operation.HasField("request_put")]
        if len({put.key for put in puts}) < len(puts):
            raise EtcdRefusedError("duplicate key given in txn request")
        if any(put.lease and put.lease not in self.leases for put in puts) and self._are_conditions_met(request):
            raise EtcdRefusedError("requested lease not found")

    def _are_conditions_met(self, request: TxnRequest) -> bool:
        return all(_is_condition_met(compare, self.pairs) for compare in request.compare)

    def _begin_revision(self) -> None:
        """Begin the next revision. Its pairs can be changed until another one begins."""
        self.revision += 1
        self.pairs = dict(self.pairs)
        self._history[self.revision] = self.pairs

    def _apply_operation(self, operation: RequestOp) -> ResponseOp:
        if operation.HasField("request_range"):
            return ResponseOp(response_range=self.range(operation.request_range))
        if operation.HasField("request_put"):
            put = operation.request_put
            previous = self.pairs.get(put.key)
            self.pairs[put.key] = KeyValue(
                key=put.key,
                value=put.value,
                lease=previous.lease if put.ignore_lease and previous else put.lease,
                mod_revision=self.revision,
                create_revision=previous.create_revision if previous else self.revision,
            )
            return ResponseOp(response_put={})
        deletion = operation.request_delete_range
        for key in [key for key in self.pairs if _is_in_range(deletion, key)]:
            del self.pairs[key]
        return ResponseOp(response_delete_range={})

    def _header(self) -> ResponseHeader:
        return ResponseHeader(cluster_id=self.cluster, revision=self.revision)


def _is_in_range(key_range: Any, key: bytes) -> bool:
    return bool(key_range.key <= key < key_range.range_end) if key_range.range_end else bool(key == key_range.key)


def _is_condition_met(compare: Compare, pairs: dict[bytes, KeyValue]) -> bool:
    if compare.range_end:
        assert (compare.target, compare.result) == (Compare.MOD, Compare.LESS)
        matching = [pair for key, pair in pairs.items() if _is_in_range(compare, key)]
        return all(pair.mod_revision < compare.mod_revision for pair in matching)
    pair = pairs.get(compare.key)
    if compare.target == Compare.VALUE:
        assert compare.result == Compare.EQUAL
        return pair is not None and bool(pair.value == compare.value)
    if (compare.target, compare.result, compare.mod_revision) == (Compare.MOD, Compare.GREATER, 0):
        return compare.key in pairs
    assert (compare.target, compare.result) == (Compare.MOD, Compare.EQUAL)
    return (pair.mod_revision if pair else 0) == int(compare.mod_revision)
