"""Scenarios in which a member joins a cluster that has many keys, and whose Raft index is above 5,000."""

import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from aetcd.rpc import TxnRequest

from etcd import keys
from etcd.errors import EtcdUnavailableError
from etcd.member import MemberClient
from etcd.operations import put
from ha_counter.config import sizing
from tests.members.cluster import TIMEOUT
from tests.members.healing.steps import ENDPOINTS, assert_equal_data, count, is_leader, lose_volumes, wait_until_healthy

# The log messages of a join, in order.
_STEPS = (
    "joining the members",
    "receiving database snapshot",
    "saved database snapshot to disk",
    "restoring mvcc store",
    "recovered v3 backend",
)

# etcd logs this message if it has indexed the leader's data while it was running, and so beside its busy loop.
_INDEXED_BESIDE_LOOP = "restored mvcc store"

# The highest rate of a single client in docs/performance.md. Each of its increments is a Raft log entry.
_ENTRIES_PER_SECOND = 383

# Seconds for which a leader keeps its whole log after it has sent a copy (`releaseDelayAfterSnapshot` in etcd).
_LOG_RETENTION_SECONDS = 30


def joins(deployment, _rng):
    """A member joins without etcd's busy loop, and with one copy of the data. Further joins are killed at each step."""
    kubernetes, total = deployment.kubernetes, count(5).value
    _fill()
    member = next(number for number in range(3) if not is_leader(number))
    with (deployment.folder / f"etcd-{member}.log").open() as log:
        log.read()
        lose_volumes(deployment, member)
        print(f"the member votes after {wait_until_healthy(deployment):.1f} s")
        text = log.read()
        assert _INDEXED_BESIDE_LOOP not in text
        assert "failed to publish" not in text.partition("restoring mvcc store")[2].partition("kvstore restored")[0]
        assert text.count("receiving database snapshot") == 1
        assert kubernetes.pods[member].crashes == 0

        for step in _STEPS:
            lose_volumes(deployment, member)
            _read_until(log, step)
            kubernetes.kill(member)
            print(f"killed at {step!r}: the member votes after {wait_until_healthy(deployment):.1f} s")
            assert _INDEXED_BESIDE_LOOP not in log.read()
            assert_equal_data()

        kubernetes.extra_environment["ETCD_LOG_LEVEL"] = "warn"
        lose_volumes(deployment, member)
        _read_until(log, "restarting etcd to index them")
        wait_until_healthy(deployment)
    assert count(1).value == total + 1


def join_under_load(deployment, _rng):
    """A joining member misses as many entries as it would while it indexes a full database. It needs no second copy."""
    kubernetes, sizes = (
        deployment.kubernetes,
        {"etcd_storage": "1Gi", "etcd_memory_limit": "1Gi", "etcd_cpu_limit": "1"},
    )
    kubernetes.extra_environment["CATCH_UP_ENTRIES"] = str(sizing.catch_up_entries(sizes))
    for member in range(3):
        kubernetes.delete_pod(member)
        wait_until_healthy(deployment)
    _write_entries(200)
    with (deployment.folder / "etcd-2.log").open() as log:
        log.read()
        lose_volumes(deployment, 2)
        _read_until(log, "restarting etcd to index them")
        kubernetes.lose_node(2, keeps_volume=True)
        time.sleep(_LOG_RETENTION_SECONDS)
        _write_entries(_ENTRIES_PER_SECOND * sizing.member_start_seconds(sizes))
        kubernetes.return_node(2)
        wait_until_healthy(deployment)
        assert_equal_data()
        assert "receiving database snapshot" not in log.read()


def _write_entries(number):
    with MemberClient(ENDPOINTS[0], timeout=TIMEOUT) as etcd, ThreadPoolExecutor(20) as threads:
        list(threads.map(etcd.transact, [TxnRequest(success=[put(b"load", b"")])] * number))


def _fill():
    def write_results(_):
        with suppress(EtcdUnavailableError):
            etcd.transact(TxnRequest(success=[put(keys.RESULT_PREFIX + os.urandom(15), b"1") for _ in range(20)]))

    with MemberClient(ENDPOINTS[0], timeout=TIMEOUT) as etcd, ThreadPoolExecutor(10) as threads:
        while etcd.status().revision < 5500:
            list(threads.map(write_results, range(500)))


def _read_until(log, message):
    """Read a growing log until it has the message. `wait_until` would be too slow for steps of a few milliseconds."""
    text, deadline = "", time.monotonic() + TIMEOUT
    while message not in text:
        assert time.monotonic() < deadline, f"the member did not log {message!r}"
        text += log.read()
        time.sleep(0.001)
