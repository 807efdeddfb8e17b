"""Scenarios in which the members' volumes are nearly full."""

import json
import os
import re
import time
from contextlib import suppress

from aetcd.rpc import TxnRequest

from controller.record import RequestKind
from etcd import keys
from etcd.errors import EtcdUnavailableError
from etcd.member import MemberClient
from etcd.operations import put, unchanged
from ha_counter.config import sizing
from service.web import call
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.healing.deployment import BACKUP_URL
from tests.members.healing.steps import (
    ENDPOINTS,
    assert_equal_data,
    count,
    end_hold,
    epoch_of,
    fill_volume,
    lose_volumes,
    make_manual_request,
    member_id_of,
    wait_until_healthy,
)


def full_512_mebibytes(deployment, rng):
    """On the smallest volumes, a full deployment restarts, is restored, and replaces a member, twice in a row."""
    _heal_when_full(deployment, rng)


def full_gibibyte(deployment, rng):
    """Like `full_512_mebibytes`, but on volumes of the default size."""
    _heal_when_full(deployment, rng)


def _heal_when_full(deployment, rng):
    kubernetes, total = deployment.kubernetes, count(5).value
    _fill_database(sizing.database_capacity(kubernetes.volume_size, "1Gi") * 5 // 4)
    for source in (RequestKind.SNAPSHOT, RequestKind.MEMBER):
        _fill_raft_log(deployment)
        member = rng.randrange(3)
        member_id = member_id_of(member)
        kubernetes.kill(member)
        wait_until_healthy(deployment)
        assert member_id_of(member) == member_id, "the member could not restart with its data"

        epoch, snapshot = epoch_of(deployment), _take_snapshot()
        make_manual_request(deployment, source, snapshot=snapshot, member=member)
        wait_until(lambda: kubernetes.record.open_request is None, "the restore is done")
        wait_until_healthy(deployment)
        assert epoch_of(deployment) == epoch + 1, "the first attempt to restore failed"

        lose_volumes(deployment, rng.randrange(3))
        wait_until_healthy(deployment)
        assert end_hold({"": total}) == {}
        total += 1
        assert count(1).value == total
        for endpoint in ENDPOINTS[:3]:
            with MemberClient(endpoint) as etcd:
                etcd.defragment()
        assert_equal_data()


def restore_without_space(deployment, _rng):
    """Other files fill the volumes. The restore waits with a message, begins no further epochs, and then continues."""
    kubernetes, total = deployment.kubernetes, count(5).value
    snapshot = _take_snapshot()
    for member in range(3):
        kubernetes.lose_node(member, keeps_volume=True)
    make_manual_request(deployment, RequestKind.SNAPSHOT, snapshot=snapshot)
    for member in range(3):
        # The members would otherwise free enough space by emptying their Raft logs.
        for segment in (kubernetes.pods[member].data_dir / "member/wal").iterdir():
            os.truncate(segment, 0)
    files = [fill_volume(kubernetes.pods[member].volume, free=10 << 20) for member in range(3)]
    for member in range(3):
        kubernetes.return_node(member)
    wait_until(lambda: "too little free space" in deployment.controller_message(), "the controller says why it waits")
    assert re.search(r"the restore needs 1\d\d MiB", deployment.controller_message())  # a Raft log, and a database
    epoch, version = epoch_of(deployment), kubernetes.version
    time.sleep(10)  # long enough for several more attempts, if there were any
    assert (epoch_of(deployment), kubernetes.version) == (epoch, version)
    for file in files:
        file.unlink()
    wait_until_healthy(deployment)
    assert end_hold({"": total}) == {}
    assert count(1).value == total + 1


def _take_snapshot():
    return json.loads(call(f"{BACKUP_URL}/snapshots", TIMEOUT, None, b""))["name"]


def _fill_database(size):
    """Write results until this many bytes are in use. Large values fill the disk like small ones, but sooner."""
    with MemberClient(ENDPOINTS[0], timeout=TIMEOUT) as etcd:
        while etcd.status().sizes.in_use < size:
            results = [put(keys.RESULT_PREFIX + os.urandom(15), b"1" * 1200) for _ in range(450)]
            with suppress(EtcdUnavailableError):
                etcd.transact(TxnRequest(success=results))


def _fill_raft_log(deployment):
    """Give each member five segments, as earlier releases keep. A failed transaction is logged, but changes no data."""
    logs = [pod.data_dir / "member/wal" for pod in deployment.kubernetes.pods.values()]
    failing = TxnRequest(compare=[unchanged(keys.EPOCH, 0)], success=[put(b"x", bytes(1_000_000))])
    with MemberClient(ENDPOINTS[0], timeout=TIMEOUT) as etcd:
        while max(len([*log.glob("*.wal")]) for log in logs) < 5:
            with suppress(EtcdUnavailableError):
                etcd.transact(failing)


# The scenarios, each with the size of its volumes.
SPACE_SCENARIOS = {full_512_mebibytes: 512 << 20, full_gibibyte: 1 << 30, restore_without_space: 512 << 20}
