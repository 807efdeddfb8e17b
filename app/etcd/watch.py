"""A watch on one member, which yields all changes starting at a given revision."""

import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import groupby
from operator import attrgetter
from typing import Any

import grpc
from aetcd import rpc
from aetcd.rpc import Event

from etcd.channel import translate_errors
from etcd.errors import CompactedError, EtcdUnavailableError

# Seconds to wait before opening each watch, so that one response contains several revisions.
WATCH_INTERVAL = 0.1

# A key range as (start, end), where the end is exclusive.
KeyRange = tuple[bytes, bytes]

ALL_KEYS: KeyRange = (b"\0", b"\0")


@dataclass(frozen=True)
class Revision:
    """The changes of one revision, in the order of its operations."""

    number: int
    events: list[Event]


class Watch:
    """A watch on a key range. One thread iterates over it, and another thread may call `close`.

    Every revision of etcd changes some key, so with ALL_KEYS there is no gap between the revisions.

    A long-lived gRPC watch receives each revision in a separate message, which costs the member and this process far
    more than one message with many revisions. So this class cancels the gRPC watch after one message, and opens a new
    one a moment later. The member then sends all revisions since the last message in a single message.
    """

    def __init__(self, watch: Callable[..., Any], start: int, cluster: int, keys: KeyRange = ALL_KEYS) -> None:
        """`watch` is the gRPC stub's Watch method. For the other parameters, see `MemberClient.watch`."""
        self._watch = watch
        self._keys = keys
        self._cluster = cluster
        self._next_revision = start
        self._closing = threading.Event()
        self._responses: grpc.Call | None = None

    def __iter__(self) -> Iterator[Revision]:
        """Yield revisions.

        Raises CompactedError if the member has compacted the next revision, and EtcdUnavailableError if the watch ends
        for another reason.
        """
        while not self._closing.wait(WATCH_INTERVAL):
            with translate_errors():
                yield from self._watch_once()
        raise EtcdUnavailableError("the watch was closed")

    def close(self) -> None:
        """End the watch. The thread that iterates over it gets EtcdUnavailableError."""
        self._closing.set()
        if self._responses is not None:
            self._responses.cancel()

    def _watch_once(self) -> Iterator[Revision]:
        """Open a gRPC watch, and yield the revisions in its first message that contains events."""
        create = rpc.WatchCreateRequest(key=self._keys[0], range_end=self._keys[1], start_revision=self._next_revision)
        # With `hasleader`, the member ends the watch when it has no leader.
        request = rpc.WatchRequest(create_request=create)
        watch = self._watch(iter([request]), metadata=(("hasleader", "true"),))
        self._responses = watch
        if self._closing.is_set():
            return
        for response in watch:
            if response.header.cluster_id != self._cluster:
                raise EtcdUnavailableError("the member belongs to another cluster")
            if response.canceled and response.compact_revision:
                raise CompactedError(f"the oldest revision is {response.compact_revision}")
            if response.canceled:
                raise EtcdUnavailableError(response.cancel_reason or "the member canceled the watch")
            for revision, events in groupby(response.events, key=attrgetter("kv.mod_revision")):
                yield Revision(int(revision), list(events))
                self._next_revision = int(revision) + 1
            if response.events:
                watch.cancel()
                return
        raise EtcdUnavailableError("the member ended the watch")
