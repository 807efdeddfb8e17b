"""Self-healing scenarios, with real members, backup service and controller.

A scenario prints how long each recovery took. The exit code is 0 if the scenario passed.
"""

import argparse
import json
import logging
import os
import random
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from unittest.mock import patch

from aetcd import rpc

from chaos.history import longest_gap
from controller.facts import PREVIOUS_ETCD
from controller.record import RequestKind
from etcd.errors import EtcdUnavailableError
from etcd.member import MemberClient
from member.data_dir import database_in
from service.holds import HoldReason
from tests.members.cluster import wait_until
from tests.members.healing.bucket_scenarios import BUCKET_SCENARIOS
from tests.members.healing.corruption_scenarios import CORRUPTION_SCENARIOS
from tests.members.healing.dashboard_scenario import dashboard
from tests.members.healing.deployment import PROGRAMS, VOLUME_SIZE, Deployment, isolate
from tests.members.healing.divergence_scenarios import DIVERGENCE_SCENARIOS
from tests.members.healing.hold_scenarios import HOLD_SCENARIOS
from tests.members.healing.join_scenarios import join_under_load, joins
from tests.members.healing.partition_scenario import leader_hangs_after_partition
from tests.members.healing.restore_scenarios import RESTORE_SCENARIOS
from tests.members.healing.space_scenarios import SPACE_SCENARIOS
from tests.members.healing.steps import (
    ENDPOINTS,
    assert_equal_data,
    copy_volume,
    count,
    counting,
    data_epoch_of,
    end_hold,
    epoch_of,
    fill_volume,
    has_leader,
    is_running,
    lose_all_data,
    lose_volumes,
    make_manual_request,
    member_id_of,
    wait_until_healthy,
    wait_until_restored,
    wait_until_saved,
)
from tests.members.holds import assert_no_hold, raise_and_resume
from tests.members.load import increment, running_replicas, total_of
from tools import etcd_programs

# The Go module of the previous minor version of etcd.
PREVIOUS_ETCD_MODULE = Path(__file__).parents[1] / "previous_etcd"


def lost_volumes(deployment, rng):
    """One volume is lost with its pod, then two, then all three."""
    with counting() as clients:
        started_at = time.monotonic()
        lose_volumes(deployment, rng.randrange(3))
        print(
            f"one volume: the member votes after {wait_until_healthy(deployment):.1f} s, "
            f"{clients.count_failures(started_at)} increments failed"
        )
        for number in (2, 3):
            wait_until_saved(deployment, clients)
            lose_volumes(deployment, *rng.sample(range(3), number))
            wait_until_restored(deployment, clients, f"{number} volumes")
            print(f"all vote {wait_until_healthy(deployment):.1f} s later")
        assert_equal_data()


def volumes_lost_one_by_one(deployment, rng):
    """Ten times, a volume is lost with its pod, which may be the leader's or a follower's."""
    with counting() as clients:
        for _ in range(10):
            started_at, member = time.monotonic(), rng.randrange(3)
            lose_volumes(deployment, member)
            print(
                f"etcd-{member}: votes after {wait_until_healthy(deployment):.1f} s, "
                f"{clients.count_failures(started_at)} increments failed"
            )
        assert_equal_data()


def volumes_lost_without_backup(deployment, rng):
    """All volumes are lost while the backup service is down. The controller waits for it, then restores the data."""
    with counting() as clients:
        wait_until_saved(deployment, clients)
        deployment.stop_backup()
        lose_volumes(deployment, *range(3))
        time.sleep(10)
        assert epoch_of(deployment) == 1, "the controller did not wait for backup"
        deployment.start_backup()
        wait_until_restored(deployment, clients, "all volumes, and backup away for 10 s")
        wait_until_healthy(deployment)


def volumes_and_record_lost(deployment, rng):
    """All volumes and the record are lost. This looks like a first start, but the backup service still has the data."""
    with counting() as clients:
        wait_until_saved(deployment, clients)
        deployment.stop_controller()
        deployment.kubernetes.lose_record()
        lose_volumes(deployment, *range(3))
        deployment.start_controller()
        wait_until_restored(deployment, clients, "all volumes and the record")
        wait_until_healthy(deployment)


def lost_deployment(deployment, rng):
    """Everything is lost, and there is no bucket. The deployment begins empty, on hold, in a later count epoch."""
    last = count(10)
    lose_all_data(deployment)
    deployment.start_backup()
    deployment.start_controller()
    assert end_hold({"": last.value}, HoldReason.EMPTY) == {"": 0}
    first = count(1)
    assert (first.value, epoch_of(deployment)) == (11, 1)
    assert first.count_epoch > last.count_epoch


def restored_volumes(deployment, rng):
    """All volumes are restored from copies. The count continues from the newest copy, although its member is late."""
    deployment.stop_backup()  # so that the backup service's data are older than the copies
    copies, last = _copy_volumes(deployment, rng)
    *_, newest = copies
    deployment.kubernetes.restore_volumes(copies, late=newest)
    deployment.start_backup()
    wait_until(lambda: "the next epoch waits" in deployment.controller_message(), "the controller waits")
    time.sleep(6)  # long enough for the other two members to form a quorum, if they were allowed to start
    deployment.kubernetes.return_node(newest)
    _assert_continues(deployment, 30, last)


def restored_volumes_and_backup(deployment, rng):
    """All volumes are restored from copies. The backup service has newer data, so the count continues from there."""
    copies, last = _copy_volumes(deployment, rng)
    counted_at = time.time()
    wait_until(lambda: deployment.has_saved(counted_at), "backup has what was counted")
    deployment.kubernetes.restore_volumes(copies)
    _assert_continues(deployment, last.value, last)


def restored_volumes_without_controller(deployment, rng):
    """While the controller is down, members start from restored copies, and a replica counts on that old data.

    When the controller is back, it begins a new count epoch.
    """
    deployment.stop_backup()
    copies, last = _copy_volumes(deployment, rng)
    deployment.stop_controller()
    deployment.kubernetes.restore_volumes(copies)
    with running_replicas(ENDPOINTS, count=1, timeout=60) as [running]:
        repeated = [increment(running.replica) for _ in range(20)][-1]
        assert repeated.value <= 50
        deployment.start_backup()
        deployment.start_controller()
        wait_until(lambda: epoch_of(deployment) > 1, "another epoch begins")
        _assert_continues(deployment, repeated.value, last)


def _copy_volumes(deployment, rng):
    """Copy one volume each at the totals 10, 20 and 30, then count to 60.

    Returns the copies by member, and the last answer.
    """
    wait_until(lambda: len(deployment.kubernetes.record.claim_uids) == 3, "the record has all claims")
    copies = {}
    for member in rng.sample(range(3), 3):
        count(10)
        copies[member] = copy_volume(deployment, member)
    return copies, count(30)


def _assert_continues(deployment, total, last):
    """Check that counting is on hold at `total`, and then continues after `last`, in a later count epoch."""
    assert end_hold({"": last.value}) == ({"": total} if total < last.value else {})
    first = count(1)
    assert first.value == last.value + 1, first
    assert first.count_epoch > last.count_epoch
    wait_until_healthy(deployment)
    assert_equal_data()


def changed_size(deployment, rng):
    """Three members become five, three, one, and three again. Each time, a random member's process is killed."""
    with counting() as clients:
        for size in (5, 3, 1, 3):
            started_at = time.monotonic()
            deployment.kubernetes.members_wanted = size
            time.sleep(rng.uniform(0, 3))
            with suppress(KeyError):
                deployment.kubernetes.kill(rng.randrange(3))
            print(
                f"{size} members: after {wait_until_healthy(deployment):.1f} s, "
                f"{clients.count_failures(started_at)} increments failed"
            )
            wait_until(
                lambda: len(deployment.kubernetes.volumes) == deployment.kubernetes.members_wanted,
                "unused claims are deleted",
            )


def lost_node(deployment, rng):
    """A node is lost, and a manual request replaces its member. Then a second node and a volume are lost together."""
    with counting() as clients:
        first = rng.randrange(3)
        deployment.kubernetes.lose_node(first)
        time.sleep(5)
        started_at = time.monotonic()
        make_manual_request(deployment, RequestKind.REPLACE, member=first)
        print(f"node of etcd-{first}: replaced {wait_until_healthy(deployment):.1f} s after that was asked for")
        assert clients.count_failures(started_at) == 0
        wait_until_saved(deployment, clients)
        second, third = rng.sample(range(3), 2)
        deployment.kubernetes.lose_node(second)
        lose_volumes(deployment, third)
        time.sleep(5)
        make_manual_request(deployment, RequestKind.REPLACE, member=second)
        wait_until_restored(deployment, clients, "one volume, and a node that a manual request calls lost")
        wait_until_healthy(deployment)


def late_member(deployment, rng):
    """A node is down while the other two members lose their volumes. When it returns, its data are too old to use."""
    kubernetes = deployment.kubernetes
    late, *others = rng.sample(range(3), 3)
    with counting() as clients:
        wait_until_saved(deployment, clients)
        kubernetes.lose_node(late, keeps_volume=True)
        lose_volumes(deployment, *others)
        wait_until_restored(deployment, clients, f"two volumes, and the node of etcd-{late} away")
        deployment.stop_controller()
        kubernetes.return_node(late)
        wait_until(lambda: is_running(late), "it starts by itself")
        assert not has_leader(late)
        assert data_epoch_of(deployment, late) == 1
        clients.wait_for_progress("the others count")
        deployment.start_controller()
        print(
            f"etcd-{late} of the old epoch: it votes {wait_until_healthy(deployment):.1f} s after the controller came"
        )
        assert (kubernetes.pods[late].volume / "data.old" / "marker").exists(), "its data were not set aside"
        assert_equal_data()


def damaged_data(deployment, rng):
    """A member's Raft log or database is damaged while the member does not run. The controller replaces the member."""
    with counting():
        for member, damage in zip(rng.sample(range(3), 2), (_damage_log, _damage_database), strict=True):
            time.sleep(2)
            member_id, started_at = member_id_of(member), time.monotonic()
            deployment.kubernetes.kill(member, damage)
            wait_until(lambda: member_id_of(member) not in (0, member_id), "it is replaced")  # noqa: B023
            wait_until_healthy(deployment)
            print(f"{damage}: another etcd-{member} votes after {time.monotonic() - started_at:.1f} s")
        assert_equal_data()


def _damage_log(folder):
    """Change a byte of an entry in the middle of the Raft log."""
    segment = max((folder / "member" / "wal").glob("*.wal"))
    content = bytearray(segment.read_bytes())
    content[content.rindex(b"n/", 0, len(content.rstrip(b"\0")) // 2)] ^= 1
    segment.write_bytes(content)


def _damage_database(folder):
    """Overwrite both meta pages, which say where the database's tree begins."""
    with database_in(folder).open("r+b") as file:
        file.write(bytes(2 * 4096))


def full_volumes(deployment, rng):
    """The volumes of a quorum are full. Counting stops until there is space again, and no data are dropped."""
    kubernetes, members = deployment.kubernetes, rng.sample(range(3), 2)
    with counting() as clients:
        member_ids = [member_id_of(member) for member in members]
        files = []
        for member in members:  # a running etcd would need its next Raft log segment only after 64 MB
            kubernetes.kill(member, lambda data_dir: files.append(fill_volume(data_dir.parent)))
        wait_until(lambda: deployment.controller_message().count("its volume is full") == 2, "it names both")
        for file in files:
            file.unlink()
        print(f"room again: counts after {clients.wait_for_progress('it counts'):.1f} s")
        wait_until_healthy(deployment)
        assert [member_id_of(member) for member in members] == member_ids
        assert_equal_data()


def full_database(deployment, rng):
    """Another program's etcd keys fill the database. When they are deleted, counting resumes automatically."""
    _set_quota(deployment, 48 << 20)
    member_ids = [member_id_of(member) for member in range(3)]
    with counting() as clients, MemberClient(ENDPOINTS[0]) as etcd:
        wait_until(lambda: not _has_room(etcd), "there is no room")
        wait_until(lambda: "etcdctl del" in deployment.controller_message(), "the controller says which command helps")
        started_at = time.monotonic()
        while True:
            with suppress(EtcdUnavailableError):
                delete = rpc.DeleteRangeRequest(key=b"foreign/", range_end=b"foreign0")
                etcd.transact(rpc.TxnRequest(success=[rpc.RequestOp(request_delete_range=delete)]))
                break
        clients.wait_for_progress("counting goes on when there is room")
        print(f"foreign keys were deleted: counts after {time.monotonic() - started_at:.1f} s")
        wait_until(lambda: deployment.controller_message() == "all is well", "all is well")
    assert [member_id_of(member) for member in range(3)] == member_ids


def full_database_grows(deployment, _rng):
    """During the alarm NOSPACE, all members get new volumes, and then a larger quota. Counting resumes."""
    total = count(5).value
    _set_quota(deployment, 48 << 20)
    with MemberClient(ENDPOINTS[0]) as etcd:
        wait_until(lambda: not _has_room(etcd), "there is no room")
    for member in range(3):
        wait_until(lambda: "NOSPACE" in deployment.controller_message(), "the controller reports the alarm")
        lose_volumes(deployment, member)
        wait_until_healthy(deployment)
    _set_quota(deployment, 96 << 20)
    assert count(1).value == total + 1


def _set_quota(deployment, quota):
    deployment.kubernetes.extra_environment["QUOTA"] = str(quota)
    for member in range(3):
        deployment.kubernetes.delete_pod(member)
        wait_until_healthy(deployment)


def _has_room(etcd):
    put = rpc.PutRequest(key=f"foreign/{time.monotonic()}".encode(), value=random.randbytes(1_000_000))
    try:
        etcd.transact(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put)]))
    except EtcdUnavailableError as error:
        return "space exceeded" not in str(error)
    return True


def format_1(deployment, rng):
    """Data from release a619eb9 still work: members start from them, and can restore them from the snapshot volume."""
    _open_previous_format(deployment)


def format_2(deployment, rng):
    """Like `format_1`, but with data from release 792772a."""
    _open_previous_format(deployment)


def _open_previous_format(deployment):
    expected = json.loads((deployment.folder / "told.json").read_text())
    wait_until_healthy(deployment)
    assert epoch_of(deployment) == 1
    with running_replicas(ENDPOINTS, count=1, timeout=60) as [running]:
        assert_no_hold([running])
        assert {key: increment(running.replica, key=key).value for key in expected["keys"]} == expected["keys"]
        assert increment(running.replica).value == expected["count"] + 1
    # Now lose everything except the snapshot volume, which is reset to its original state.
    deployment.stop_controller()
    deployment.stop_backup()
    deployment.unpack_snapshots()
    deployment.kubernetes.lose_record()
    lose_volumes(deployment, *range(3))
    deployment.start_backup()
    deployment.start_controller()
    wait_until_healthy(deployment)
    assert epoch_of(deployment) == 2
    with running_replicas(ENDPOINTS, count=1, timeout=60) as [running]:
        assert raise_and_resume([running], {"": expected["count"]}) == {}
        assert {key: increment(running.replica, key=key).value for key in expected["keys"]} == expected["keys"]
        assert increment(running.replica).value == expected["count"] + 1
    assert total_of(ENDPOINTS) == expected["count"] + 1


def changed_etcd_version(deployment, rng):
    """etcd is rolled back member by member, and then upgraded again. Each version restores the other's snapshot."""
    _wait_for_data_of(PREVIOUS_ETCD)
    with counting() as clients:
        for programs in (etcd_programs.build(PREVIOUS_ETCD_MODULE), PROGRAMS):
            deployment.take_snapshot()
            member_ids, seen = [member_id_of(member) for member in range(3)], len(clients.load.history.answers)
            _update_members(deployment, programs, 0, 1)
            deployment.kubernetes.kill(rng.randrange(3))
            wait_until_healthy(deployment)
            _update_members(deployment, programs, 2)
            assert [member_id_of(member) for member in range(3)] == member_ids, "a member was replaced"
            gap = longest_gap(clients.load.history.answers[seen:])
            print(f"all members run another version: at most {gap:.1f} s without a value")
            lose_volumes(deployment, *range(3))
            wait_until_restored(deployment, clients, "all volumes")
            wait_until_healthy(deployment)


def joins_with_previous_etcd(deployment, rng):
    """Like `joins`, but after etcd was rolled back."""
    _wait_for_data_of(PREVIOUS_ETCD)
    _update_members(deployment, etcd_programs.build(PREVIOUS_ETCD_MODULE), *range(3))
    joins(deployment, rng)


def undone_update(deployment, rng):
    """An etcd upgrade is rolled back while the data are still in a format that the previous version can't read."""
    with counting() as clients:
        with patch("etcd.member.MemberClient.begin_downgrade"), MemberClient(ENDPOINTS[0]) as etcd:
            etcd.end_downgrade()
            _wait_for_data_of((3, 7))
            _use_programs(deployment, etcd_programs.build(PREVIOUS_ETCD_MODULE))
            member = rng.randrange(3)
            deployment.kubernetes.delete_pod(member)
            wait_until(lambda: member_id_of(member) == 0, "etcd no longer lists the member")
        print(f"etcd-{member} votes after {wait_until_healthy(deployment):.1f} s")
        assert clients.count_failures(0) == 0
        assert_equal_data()


def undone_update_without_member(deployment, rng):
    """Like `undone_update`, but a node is down, so etcd loses its quorum.

    The controller reports which etcd version is needed, and no data are lost.
    """
    away, undone, _ = rng.sample(range(3), 3)
    member_ids = [member_id_of(member) for member in range(3)]
    with counting() as clients:
        with patch("etcd.member.MemberClient.begin_downgrade"), MemberClient(ENDPOINTS[0]) as etcd:
            etcd.end_downgrade()
            _wait_for_data_of((3, 7))
            wait_until(lambda: deployment.kubernetes.record.min_etcd_version == (3, 7), "the record has the version")
            deployment.kubernetes.lose_node(away, keeps_volume=True)
            _use_programs(deployment, etcd_programs.build(PREVIOUS_ETCD_MODULE))
            deployment.kubernetes.delete_pod(undone)
            needed = f"can't start etcd-{undone}: the data need etcd 3.7 or later"
            wait_until(lambda: needed in deployment.controller_message(), "the controller says which version is needed")
            _use_programs(deployment, PROGRAMS)
            deployment.kubernetes.delete_pod(undone)
            print(f"with the newer etcd again: counts after {clients.wait_for_progress('it counts'):.1f} s")
        deployment.kubernetes.return_node(away)
        wait_until_healthy(deployment)
        assert [member_id_of(member) for member in range(3)] == member_ids, "a member was replaced"


def _update_members(deployment, programs, *members):
    """Restart members with another version of etcd, one after the other."""
    _use_programs(deployment, programs)
    for member in members:
        deployment.kubernetes.delete_pod(member)
        wait_until_healthy(deployment)


def _use_programs(deployment, programs):
    deployment.kubernetes.extra_environment["PATH"] = f"{programs}:{os.environ['PATH']}"


def _wait_for_data_of(version):
    """Wait until every member reports `version` as the oldest etcd version that can read its data."""
    started_at = time.monotonic()

    def has_version():
        with ExitStack() as stack:
            statuses = [stack.enter_context(MemberClient(ENDPOINTS[member])).status() for member in range(3)]
        return {status.min_etcd_version for status in statuses} == {version}

    wait_until(has_version, f"all data are of {version}")
    print(f"all data are of {version} after {time.monotonic() - started_at:.1f} s")


SCENARIOS = {
    scenario.__name__: scenario
    for scenario in (
        lost_volumes,
        format_1,
        format_2,
        volumes_lost_one_by_one,
        volumes_lost_without_backup,
        volumes_and_record_lost,
        lost_deployment,
        restored_volumes,
        restored_volumes_and_backup,
        restored_volumes_without_controller,
        changed_size,
        lost_node,
        late_member,
        leader_hangs_after_partition,
        damaged_data,
        full_volumes,
        full_database,
        full_database_grows,
        changed_etcd_version,
        joins,
        join_under_load,
        joins_with_previous_etcd,
        undone_update,
        undone_update_without_member,
        dashboard,
        *CORRUPTION_SCENARIOS,
        *DIVERGENCE_SCENARIOS,
        *HOLD_SCENARIOS,
        *RESTORE_SCENARIOS,
        *SPACE_SCENARIOS,
        *BUCKET_SCENARIOS,
    )
}


def main():
    """Run a scenario. Returns 0 if it passed."""
    parser = argparse.ArgumentParser(prog="tests.members.healing.scenarios", description=__doc__)
    parser.add_argument("programs", type=Path, help="the folder with etcd's programs")
    parser.add_argument("scenario", choices=SCENARIOS)
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    parser.add_argument("--verbose", action="store_true", help="show the controller's log")
    arguments = parser.parse_args()
    logging.basicConfig(
        level=logging.INFO if arguments.verbose else logging.ERROR, format="%(relativeCreated)7d %(message)s"
    )
    print(f"{arguments.scenario}, seed {arguments.seed}", flush=True)
    folder = Path(tempfile.mkdtemp(prefix="healing-"))
    isolate(arguments.programs, folder)
    _, _, data_format = arguments.scenario.partition("format_")
    scenario = SCENARIOS[arguments.scenario]
    deployment = Deployment(folder, data_format, SPACE_SCENARIOS.get(scenario, VOLUME_SIZE))
    wait_until_healthy(deployment)
    try:
        scenario(deployment, random.Random(arguments.seed))
    except AssertionError:
        print(f"the controller's last decision: {deployment.controller_message()}", file=sys.stderr)
        raise
    deployment.stop_controller()
    return 0


if __name__ == "__main__":
    sys.exit(main())
