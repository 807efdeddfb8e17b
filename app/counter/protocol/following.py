"""Keeps a replica's in-memory copy of etcd's data up to date, by reading the data once and then watching them."""

import threading
import time
from collections.abc import Iterator
from contextlib import suppress

from aetcd.rpc import KeyValue, RangeRequest

from counter.protocol.cluster import Cluster, ReceiptLostError
from counter.protocol.epoch_state import EpochState
from etcd import keys
from etcd.errors import CompactedError, EtcdError
from etcd.operations import prefix_request

# Keys per read. With 1,000 per read, reading 300,000 keys takes six times as long.
_PAGE_SIZE = 10_000

# Seconds to wait before restarting the watch.
_BACKOFF = 0.2


def read_all(state: EpochState) -> None:
    """Reset a state to all totals and receipts, as they are at one revision.

    Raises ReceiptLostError and EtcdError.
    """
    receipts = state.cluster.read(prefix_request(keys.RECEIPT_PREFIX))
    revision = int(receipts.header.revision)
    state.reset(revision, [*receipts.kvs, *_read_in_pages(state.cluster, prefix_request(keys.TOTAL_PREFIX, revision))])


def follow_in_background(state: EpochState) -> None:
    """Call `follow` in a thread of its own."""
    threading.Thread(target=follow, args=(state,), name="follow", daemon=True).start()


def follow(state: EpochState) -> None:
    """Apply all changes to a state until it is closed. If etcd has compacted some changes, read everything again."""
    while not state.is_closed:
        with suppress(EtcdError, ReceiptLostError):
            try:
                for revision in state.cluster.watch(state.watched_revision + 1):
                    state.apply_revision(revision)
                    if state.is_closed:
                        return
            except CompactedError:
                read_all(state)
        time.sleep(_BACKOFF)


def _read_in_pages(cluster: Cluster, request: RangeRequest) -> Iterator[KeyValue]:
    request.limit = _PAGE_SIZE
    while True:
        page = cluster.read(request)
        yield from page.kvs
        if not page.more:
            return
        request.key = page.kvs[-1].key + b"\0"
