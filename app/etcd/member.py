"""A client for individual etcd members."""

import threading
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, NamedTuple, Self
from weakref import WeakSet

from aetcd import rpc

from etcd import keys
from etcd.channel import CALL_TIMEOUT, call, open_channel, translate_errors
from etcd.endpoints import Endpoint
from etcd.errors import EtcdRefusedError, EtcdUnavailableError
from etcd.operations import put, unchanged
from etcd.status import Status, parse_status
from etcd.watch import ALL_KEYS, KeyRange, Watch
from service.epochs import FIRST_EPOCH, Epoch, new_count_epoch

# Timeout, in seconds, for slow calls: snapshots, scans, hashes, defragmentation and compaction.
_LONG_TIMEOUT = 600.0


class DataHash(NamedTuple):
    """The hash of a member's keys, and the range of revisions that it covers."""

    value: int
    compacted_revision: int
    revision: int


class MemberClient:
    """A client for one member at a time. It fails over to the next endpoint, if any, when a call fails. Thread-safe.

    Every method raises EtcdUnavailableError if the member does not respond, and EtcdRefusedError if the member rejects
    the request.

    Attributes:
        auth: The stub for etcd's Auth API, which manages users and roles.
        maintenance: The stub for maintenance calls that have no method here.
    """

    auth: rpc.AuthStub
    maintenance: rpc.MaintenanceStub

    def __init__(self, *endpoints: Endpoint, timeout: float = CALL_TIMEOUT) -> None:
        """`timeout` is the maximum duration of a call in seconds. Slow calls use `_LONG_TIMEOUT` instead."""
        self._endpoints = endpoints
        self._timeout = timeout
        self._channel_lock = threading.Lock()
        self._is_closed = False
        self._watches = WeakSet[Watch]()
        self._connect(0)

    def _connect(self, index: int) -> None:
        # gRPC crashes if a stub is created on a closed channel, so create all stubs under the lock that `close` takes.
        with self._channel_lock:
            if self._is_closed:
                return
            self._endpoint_index = index % len(self._endpoints)
            self._channel = channel = open_channel(self._endpoints[self._endpoint_index])
            self._kv = rpc.KVStub(channel)
            # aetcd's stubs lack this call. Its response has the same encoding as a ResponseOp with a range.
            self._range_stream = channel.unary_stream(
                "/etcdserverpb.KV/RangeStream", rpc.RangeRequest.SerializeToString, rpc.ResponseOp.FromString
            )
            self._lease = rpc.LeaseStub(channel)
            self._cluster = rpc.ClusterStub(channel)
            self._watch = rpc.WatchStub(channel)
            self.auth = rpc.AuthStub(channel)
            self.maintenance = rpc.MaintenanceStub(channel)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the channel, and end the watches, which may use earlier channels. All later calls fail."""
        with self._channel_lock:
            self._is_closed = True
            for watch in self._watches:
                watch.close()
            self._channel.close()

    def status(self) -> Status:
        return parse_status(self._call(self.maintenance.Status, rpc.StatusRequest()))

    def members(self) -> rpc.MemberListResponse:
        """Return the cluster's members, including learners, from a linearizable read."""
        return self._call(self._cluster.MemberList, rpc.MemberListRequest(linearizable=True))

    def add_learner(self, peer_url: str) -> None:
        self._call(self._cluster.MemberAdd, rpc.MemberAddRequest(peerURLs=[peer_url], isLearner=True))

    def promote(self, member: int) -> None:
        """Promote the learner with this ID to a voting member."""
        self._call(self._cluster.MemberPromote, rpc.MemberPromoteRequest(ID=member))

    def remove(self, member: int) -> None:
        """Remove the member with this ID from the cluster."""
        self._call(self._cluster.MemberRemove, rpc.MemberRemoveRequest(ID=member))

    def move_leader(self, member: int) -> None:
        """Make the member with this ID the leader. Only the current leader accepts this call."""
        self._call(self.maintenance.MoveLeader, rpc.MoveLeaderRequest(targetID=member))

    def begin_downgrade(self, version: str) -> None:
        """Enable downgrade mode, in which etcd converts its data for an older `version` and keeps it compatible.

        The conversion takes seconds.
        """
        self._call(
            self.maintenance.Downgrade, rpc.DowngradeRequest(action=rpc.DowngradeRequest.ENABLE, version=version)
        )

    def end_downgrade(self) -> None:
        """End the downgrade, so that members can join again."""
        with suppress(EtcdRefusedError):  # no downgrade was in progress
            self._call(self.maintenance.Downgrade, rpc.DowngradeRequest(action=rpc.DowngradeRequest.CANCEL))

    def transact(self, request: rpc.TxnRequest) -> rpc.TxnResponse:
        """Apply a transaction. After EtcdUnavailableError, it may have been applied, or may still be applied later."""
        return self._call(self._kv.Txn, request)

    def read(self, request: rpc.RangeRequest) -> rpc.RangeResponse:
        """Read keys. The read is linearizable unless the request says otherwise."""
        return self._call(self._kv.Range, request)

    def scan(self, request: rpc.RangeRequest) -> Iterator[rpc.RangeResponse]:
        """Yield a range of any size in parts, of which only the last has a header. The caller may stop early.

        Don't page through a large range with `read`. For each page, etcd counts all keys up to the range's end, and
        applies no write meanwhile. That takes a second with two million keys.
        """
        try:
            with translate_errors():
                # gRPC cancels the call when the iterator is dropped.
                yield from (part.response_range for part in self._range_stream(request, timeout=_LONG_TIMEOUT))
        except EtcdUnavailableError as error:
            if not str(error).startswith("UNIMPLEMENTED"):
                raise
            yield self._call(self._kv.Range, request, _LONG_TIMEOUT)  # etcd 3.6 can't stream a range

    def epoch(self) -> int:
        """Return the number in the key `epoch`. Also raises UnreadableKeyError."""
        pairs = self.read(rpc.RangeRequest(key=keys.EPOCH)).kvs
        return keys.epoch_in(pairs[0].value).number if pairs else FIRST_EPOCH

    def revision(self) -> int:
        """Return the member's revision from a linearizable read, for which it first applies all committed writes."""
        return int(self.read(rpc.RangeRequest(key=keys.EPOCH, count_only=True)).header.revision)

    def begin_first_epoch(self) -> None:
        """Write the key `epoch` of a new cluster, unless the cluster has one already."""
        write = put(keys.EPOCH, Epoch(FIRST_EPOCH, new_count_epoch()).encode())
        self.transact(rpc.TxnRequest(compare=[unchanged(keys.EPOCH, 0)], success=[write]))

    def grant_lease(self, seconds: int) -> int:
        """Return the ID of a new lease, which expires unless it is kept alive."""
        return int(self._call(self._lease.LeaseGrant, rpc.LeaseGrantRequest(TTL=seconds)).ID)

    def keep_alive(self, lease: int) -> None:
        """Renew a lease, if it still exists."""

        def send(request: rpc.LeaseKeepAliveRequest, timeout: float) -> list[rpc.LeaseKeepAliveResponse]:
            return list(self._lease.LeaseKeepAlive(iter([request]), timeout=timeout))  # etcd only offers a stream

        if not self._call(send, rpc.LeaseKeepAliveRequest(ID=lease)):
            raise EtcdUnavailableError("the stream ended without a response")

    def revoke_lease(self, lease: int) -> None:
        """Revoke a lease and delete its keys."""
        self._call(self._lease.LeaseRevoke, rpc.LeaseRevokeRequest(ID=lease))

    def watch(self, start: int, cluster: int, keys: KeyRange = ALL_KEYS) -> Watch:
        """Return a watch on a key range, starting at revision `start`. `cluster` is the expected etcd cluster ID."""
        with self._channel_lock:
            watch = Watch(self._watch.Watch, start, cluster, keys)
            self._watches.add(watch)
        return watch

    def snapshot(self) -> Iterator[bytes]:
        """Yield the member's database in chunks, followed by its SHA-256."""
        with translate_errors():
            for part in self.maintenance.Snapshot(rpc.SnapshotRequest(), timeout=_LONG_TIMEOUT):
                yield part.blob

    def hash(self, revision: int = 0) -> DataHash:
        """Return the hash of the member's keys up to a revision, or of all of them. The member reads all keys for that.

        For the revision of a compaction, the member returns the hash that it computed before it deleted the old
        revisions, unless it has restarted since.
        """
        response = self._call(self.maintenance.HashKV, rpc.HashKVRequest(revision=revision), _LONG_TIMEOUT)
        return DataHash(response.hash, response.compact_revision, revision or response.header.revision)

    def raise_alarm(self, alarm: str, member: int) -> None:
        """Raise the alarm "NOSPACE" or "CORRUPT" for the member with this ID."""
        request = rpc.AlarmRequest(action=rpc.AlarmRequest.ACTIVATE, memberID=member, alarm=alarm)
        self._call(self.maintenance.Alarm, request)

    def disarm(self, alarm: str, member: int) -> None:
        """Clear the alarm "NOSPACE" or "CORRUPT" of the member with this ID."""
        request = rpc.AlarmRequest(action=rpc.AlarmRequest.DEACTIVATE, memberID=member, alarm=alarm)
        self._call(self.maintenance.Alarm, request)

    def defragment(self) -> None:
        """Shrink the database file to the size that is in use.

        The member serves almost no requests while it defragments. That took 4.4 s with 400 MB in use.
        """
        self._call(self.maintenance.Defragment, rpc.DefragmentRequest(), _LONG_TIMEOUT)

    def compact(self, revision: int) -> None:
        """Delete the history before this revision."""
        self._call(self._kv.Compact, rpc.CompactionRequest(revision=revision, physical=True), _LONG_TIMEOUT)

    def _call(self, method: Any, request: Any, timeout: float | None = None) -> Any:  # noqa: ANN401  # untyped stubs
        """Call a gRPC stub method, and switch to a new channel if the member is unavailable.

        gRPC connects only while a call is waiting, but calls fail immediately on a channel that could not connect. So
        after a failure, the next call gets a new channel. The old channel stays open while other threads use it.
        """
        channel = self._channel
        try:
            return call(method, request, timeout or self._timeout)
        except EtcdUnavailableError:
            if channel is self._channel:  # else another thread has replaced it
                self._connect(self._endpoint_index + 1)
            raise
