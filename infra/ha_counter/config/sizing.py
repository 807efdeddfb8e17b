"""Limits and timeouts that follow from the configured sizes, so that a full deployment can restart and be restored.

docs/performance.md and dev/chaos/README.md have the measurements behind the factors. All sizes are in bytes.

The factors assume full pages, as a fast client writes them, because those take the most memory and time per byte.
Ordinary traffic fits far fewer keys into the same capacity, so users plan with the rule in docs/performance.md.
"""

import math
from collections.abc import Iterator, Mapping
from typing import Any

from ha_counter.config.quantities import in_bytes, parse_quantity
from ha_counter.config.settings import Settings

# The annotation in which the members' StatefulSet tells commands how long to wait (see `member_start_seconds`).
START_SECONDS_ANNOTATION = "ha-counter/start-seconds"

# A voting member that has fallen too far behind receives the leader's data. Under load, that may take as long as this
# many starts, because of a busy loop in etcd. Only a joining member avoids that loop (see app/member/joining.py).
STARTS_PER_COPY = 5

# A restore indexes the data in the backup service for a file or a bucket, and twice in the epoch's first member. Then
# the other members join, which takes up to two starts.
STARTS_PER_RESTORE = 5

# etcd recommends at most 8 GiB: https://etcd.io/docs/v3.6/dev-guide/limit/
_MAX_QUOTA = 8 * 1024**3

# With one CPU, a compaction of this capacity and its reserve takes half of the five minutes between compactions.
_MAX_CAPACITY = 1024**3

# The memory that a replica has for each counter. It needs a third of that, or half with the longest names.
_BYTES_PER_COUNTER = 1024

# Speeds on a busy CPU: the capacity that a starting member indexes, and the counters that a starting replica reads.
_INDEXED_BYTES_PER_SECOND = 3_000_000
_READ_COUNTERS_PER_SECOND = 40_000

# etcd's default for the entries that the leader keeps, and the most transactions per second of `make bench`.
_DEFAULT_CATCH_UP_ENTRIES = 5000
_ENTRIES_PER_SECOND = 400

# etcd's default for the seconds between two corruption checks.
_DEFAULT_HASH_CHECK_INTERVAL = 60

# The backup service's memory, as a multiple of the capacity. It opens a snapshot in an etcd for an export or upload.
_BACKUP_MEMORY_FACTOR = 6

# The snapshot volume, as a multiple of the capacity. The newest twelve snapshots and the next one, each with the
# reserve, must fit into three quarters of it.
_SNAPSHOT_VOLUME_FACTOR = 22

# Ephemeral storage for logs, which are all that containers write outside their volumes. The kubelet keeps 50 MiB of
# logs, but rotates them only every 10 s. In that time, a replica that logs each request writes 20 MiB.
_LOGS_REQUEST = 64 * 1024**2
_LOGS_LIMIT = 256 * 1024**2

# GKE Autopilot denies pods that request more than 10 GiB of ephemeral storage.
_MAX_SCRATCH_REQUEST = 9 * 1024**3


def quota(volume: int) -> int:
    """Return etcd's quota for a member's volume of this size. With a larger database, etcd accepts no writes.

    The quota is a quarter of the volume, because the Raft log, the data from before a restore and, during
    defragmentation, a second copy of the database must fit, too.
    """
    return min(volume // 4, _MAX_QUOTA)


def volume_for(etcd_quota: int) -> int:
    """Return the size of the smallest volume that has this quota."""
    return 4 * etcd_quota


def database_capacity(volume: int, memory_limit: str) -> int:
    """Return the capacity. Above it, increments with a new idempotency key or for a new counter are rejected.

    The capacity is 60% of the quota, because the reserve for slow clients (app/counter/room.py) and tombstones need the
    rest. It is also at most 20% of a member's memory limit. In full pages, a result takes 83 bytes in the database, but
    205 bytes of a member's heap (measured), and if more than half of the memory is live, the garbage collector uses all
    CPUs.
    """
    return min(quota(volume) * 6 // 10, in_bytes(memory_limit) // 5)


def max_upload(volume: int) -> int:
    """Return the size of the largest file that a member can restore. It needs the file twice, and a Raft log."""
    return volume // 3


def backup_scratch(volume: int) -> tuple[int, int]:
    """Return the request and the limit for the backup service's scratch space, with member volumes of this size.

    The space is for four copies of the data: two for an upload, one for the etcd process that opens the upload, and one
    for the last export, which is kept. GKE Autopilot lowers the limit to the request, so the request must cover all
    four. Each copy is at most a quarter of a member's volume, and that etcd process needs 128 MiB for its Raft log.
    """
    return min(volume + 128 * 1024**2, _MAX_SCRATCH_REQUEST), 4 * volume


def ephemeral_storage(scratch_request: int = 0, scratch_limit: int = 0) -> dict[str, int]:
    """Return a container's `requests` and `limits` for ephemeral storage, which is its logs and its scratch space."""
    return {"requests": _LOGS_REQUEST + scratch_request, "limits": _LOGS_LIMIT + scratch_limit}


def max_counters(settings: Settings) -> int:
    return in_bytes(settings["counter_memory_limit"]) // _BYTES_PER_COUNTER


def member_start_seconds(settings: Settings) -> int:
    """Return how long etcd may need to index a full database, which it does at each start, and when it joins."""
    return math.ceil(_capacity(settings) / _INDEXED_BYTES_PER_SECOND / _usable_cpu(settings["etcd_cpu_limit"]))


def member_copy_seconds(settings: Settings) -> int:
    """Return how long a voting member may need to receive the leader's full database, and to catch up under load."""
    return STARTS_PER_COPY * member_start_seconds(settings)


def catch_up_entries(settings: Settings) -> int:
    """Return how many Raft log entries the leader keeps, so that a member needs no copy of the data after a restart."""
    seconds = _capacity(settings) // _INDEXED_BYTES_PER_SECOND  # the entries take memory, so don't add any for less CPU
    return max(_DEFAULT_CATCH_UP_ENTRIES, seconds * _ENTRIES_PER_SECOND)


def hash_check_interval(settings: Settings) -> int:
    """Return the seconds between two corruption checks, so that a restarted member can catch up between them.

    A restarted member has not stored the hash that the leader asks for, so it reads all keys, and applies no Raft log
    entries meanwhile. It keeps reading after the leader has given up (`hashByRev` in etcd's storage/mvcc/kvstore.go).
    With much data, frequent checks would therefore overlap, and exhaust the member's memory.
    """
    starts_quickly = member_start_seconds(settings) <= _DEFAULT_HASH_CHECK_INTERVAL
    return _DEFAULT_HASH_CHECK_INTERVAL if starts_quickly else member_copy_seconds(settings)


def start_seconds_of(workload: Mapping[str, Any] | None) -> int:
    """Return `member_start_seconds` from the live StatefulSet, or 0 for another workload or an earlier release."""
    return int((workload or {}).get("metadata", {}).get("annotations", {}).get(START_SECONDS_ANNOTATION, 0))


def restore_seconds(workload: Mapping[str, Any] | None) -> int:
    """Return how much longer a restore of the live StatefulSet's members may take once they are full."""
    return STARTS_PER_RESTORE * start_seconds_of(workload)


def replica_start_seconds(settings: Settings) -> int:
    """Return how long a starting replica may need to read all counters."""
    return math.ceil(max_counters(settings) / _READ_COUNTERS_PER_SECOND / _usable_cpu(settings["counter_cpu_limit"]))


def sizing_warnings(settings: Settings) -> Iterator[str]:
    """Yield a warning for each setting that suffices while the deployment is empty, but not once it is full."""
    capacity = _capacity(settings)
    because = f"etcdStorage and etcdMemoryLimit give a capacity of {_in_mebibytes(capacity)}"
    ceiling = int(_MAX_CAPACITY * _usable_cpu(settings["etcd_cpu_limit"]))
    if capacity > ceiling:
        more_cpu = ", or raise etcdCpuLimit to 1" if ceiling < _MAX_CAPACITY else ""
        yield (
            f"{because}. Above {_in_mebibytes(ceiling)}, etcd's compactions may overlap, which stops its corruption "
            f"check. Set etcdMemoryLimit to {_in_mebibytes(5 * ceiling)} or less{more_cpu}"
        )
    memory, needed = settings["backup_memory_limit"], _BACKUP_MEMORY_FACTOR * capacity
    if settings["snapshot_volume"] != "none" and in_bytes(memory) < needed:
        yield (
            f"backupMemoryLimit is {memory!r}, but {because}. To export or upload that much, the backup service needs "
            f"{_in_mebibytes(needed)} or more"
        )
    storage, needed = settings["snapshot_storage"], _SNAPSHOT_VOLUME_FACTOR * capacity
    if snapshot_workload(settings) and in_bytes(storage) < needed:
        yield (
            f"snapshotStorage is {storage!r}, but {because}. To keep the newest twelve snapshots, the volume needs "
            f"{_in_mebibytes(needed)} or more"
        )


def snapshot_workload(settings: Settings) -> str:
    """Return the workload whose volume has the size `snapshotStorage`, or "" if the setting has no effect."""
    if settings["snapshot_volume"] == "claim" and not settings["snapshot_claim"]:
        return "etcd-backup"
    return "nfs" if settings["snapshot_volume"] == "server" else ""


def _capacity(settings: Settings) -> int:
    return database_capacity(in_bytes(settings["etcd_storage"]), settings["etcd_memory_limit"])


def _usable_cpu(limit: str) -> float:
    """Return the CPUs that a pod has for work in a single thread."""
    return min(float(parse_quantity(limit)), 1)


def _in_mebibytes(size: int) -> str:
    return f"{math.ceil(size / 1024**2)}Mi"
