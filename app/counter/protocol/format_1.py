"""Migrates the count of format 1, in which each replica counted in a shard of its own.

| key           | value                                                                     |
| ------------- | ------------------------------------------------------------------------- |
| `c/base`      | the total of deleted shards; since the migration, always `taken over`     |
| `c/s/ID`      | a shard's total and its last batch                                        |
| `o/ID`        | the shard's owner                                                         |
| `epoch`       | see `service/epochs.py`                                                   |
| `count-epoch` | the count epoch, and up to where the last restore had recovered the count |

Replicas of the old release may still be counting. To stop them, the migration first sets `epoch` to the state STOPPING,
and they stop within a second. The shards must not be deleted before then. Otherwise, an old replica that got no
response for a batch would find its shard gone, and wrongly report the batch as not counted.

`c/base` must stay permanently. Without it, an old replica that hung during the migration would count from 1 afterwards.
The results of idempotency keys need no migration, because their format is unchanged.
"""

import time

from aetcd.rpc import TxnRequest

from counter.protocol.cluster import Cluster
from etcd import keys
from etcd.operations import delete, delete_prefix, get, get_prefix, has_value, put, unchanged_since
from service.epochs import Epoch, Format1, count_epoch_of_format_1, new_count_epoch

_COUNT_PREFIX = b"c/"
_BASE = b"c/base"
_COUNT_EPOCH = b"count-epoch"
_MIGRATED = b"taken over"

# Seconds to wait for replicas of the old release. They need half as long to stop.
_STOP_SECONDS = 2.0


def migrate_format_1(cluster: Cluster, stored_epoch: bytes) -> None:
    """Take the next step of the migration, which stores the sum of all shards as the unnamed counter's total.

    Does nothing if the key `epoch` no longer has the value `stored_epoch`, or if a replica still counts.

    Raises ReceiptLostError and EtcdError.
    """
    epoch = keys.epoch_in(stored_epoch)
    if epoch.format_1 is Format1.STOPPING:
        time.sleep(_STOP_SECONDS)
    epoch_unchanged = has_value(keys.EPOCH, stored_epoch)
    response = cluster.transact(
        TxnRequest(compare=[epoch_unchanged], success=[get_prefix(_COUNT_PREFIX), get(_COUNT_EPOCH)])
    )
    if not response.succeeded:
        return  # another replica has taken this step
    shards, count_epochs = (part.response_range.kvs for part in response.responses)
    if any(pair.value == _MIGRATED for pair in shards):
        return  # another replica was quicker
    if epoch.format_1 is Format1.COMPLETE:
        count_epoch = count_epoch_of_format_1(epoch.number, count_epochs[0].value if count_epochs else b"")
        stop = put(keys.EPOCH, Epoch(epoch.number, count_epoch, format_1=Format1.STOPPING).encode())
        cluster.transact(TxnRequest(compare=[epoch_unchanged], success=[stop]))
        return
    # If the count was being recovered, values that only the old replicas knew may be missing.
    count_epoch = new_count_epoch(epoch.number) if epoch.format_1 is Format1.RECOVERING else epoch.count_epoch
    newest_revision = max((int(pair.mod_revision) for pair in shards), default=0)
    total = sum(int(pair.value.split()[0]) for pair in shards)
    cluster.transact(
        TxnRequest(
            compare=[epoch_unchanged, unchanged_since(newest_revision, _COUNT_PREFIX)],
            success=[
                *([put(keys.total_key(""), str(total).encode())] if total else []),
                put(keys.EPOCH, Epoch(epoch.number, count_epoch).encode()),
                put(_BASE, _MIGRATED),
                *map(delete_prefix, (b"c/s/", b"o/")),
                delete(_COUNT_EPOCH),
            ],
        )
    )
