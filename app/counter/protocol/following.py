"""Keeps a replica's in-memory copy of etcd's data up to date, by reading the data once and then watching them."""

import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain

from aetcd.rpc import KeyValue, RangeResponse

from counter.protocol.cluster import Cluster, ReceiptLostError
from counter.protocol.epoch_state import EpochState
from etcd import keys
from etcd.errors import CompactedError, EtcdError
from etcd.operations import prefix_request

# Seconds to wait before restarting the watch.
_BACKOFF = 0.2


def read_all(cluster: Cluster) -> tuple[int, Iterator[KeyValue]]:
    """Return a revision, and all totals and receipts at that revision. Raises ReceiptLostError and EtcdError.

    The iterator raises no error, because everything has been read by then.
    """
    receipts = cluster.read(prefix_request(keys.RECEIPT_PREFIX))
    revision = int(receipts.header.revision)
    # Keep the parts serialized until they are needed. Parsed, they would take as much memory as the whole state.
    parts = [part.SerializeToString() for part in cluster.scan(prefix_request(keys.TOTAL_PREFIX, revision))]
    return revision, chain(receipts.kvs, chain.from_iterable(RangeResponse.FromString(part).kvs for part in parts))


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
                state.reset(*read_all(state.cluster))
        time.sleep(_BACKOFF)
