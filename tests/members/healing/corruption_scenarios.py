"""Scenarios in which a value changes on a member's disk."""

import time
from contextlib import suppress

from chaos.damage import lower_total
from etcd.errors import EtcdError
from etcd.member import MemberClient
from member.data_dir import database_in
from tests.members.cluster import wait_until
from tests.members.healing.steps import (
    ENDPOINTS,
    assert_equal_data,
    copy_volume,
    count,
    count_each,
    counting,
    has_leader,
    is_leader,
    member_id_of,
    members_with_leader_first,
    wait_until_healthy,
)
from tests.members.load import total_of

# `lower_total` makes this total 10.
_TOTAL = 17


def changed_total(deployment, rng):
    """The total changes on the leader's disk, and a healthy member restarts. Only the leader is replaced."""
    kubernetes, member_ids = deployment.kubernetes, [member_id_of(member) for member in range(3)]
    with counting():
        wrong, *healthy = _lower_total_on_leader(kubernetes)
        kubernetes.kill(healthy[0])
        wait_until_healthy(deployment)
        started_at = time.monotonic()
        _compact(wrong)
        wait_until(lambda: member_id_of(wrong) not in (0, member_ids[wrong]), "it is replaced")
        wait_until_healthy(deployment)
        print(f"etcd-{wrong}: replaced {time.monotonic() - started_at:.1f} s after a compaction")
        assert [member for member in range(3) if member_id_of(member) != member_ids[member]] == [wrong]
        assert deployment.damaged_members() == 1
        assert_equal_data()


def changed_total_without_majority(deployment, rng):
    """The total changes on the leader's disk, and a healthy member misses etcd's check. Counting waits for it."""
    kubernetes, member_ids = deployment.kubernetes, [member_id_of(member) for member in range(3)]
    with counting() as clients:
        wrong, missing, _ = _lower_total_on_leader(kubernetes)
        kubernetes.lose_node(missing, keeps_volume=True)
        _compact(wrong)
        wait_until(lambda: "no majority" in deployment.controller_message(), "the controller reports the alarm")
        kubernetes.return_node(missing)
        print(f"etcd-{missing} is back: counts after {clients.wait_for_progress('it counts'):.1f} s")
        wait_until_healthy(deployment)
        assert [member for member in range(3) if member_id_of(member) != member_ids[member]] == [wrong]
        assert_equal_data()


def restart_before_check(deployment, rng):
    """A total changes on a disk, and a healthy member forgets its hash. Only the damaged member is replaced."""
    member_ids = [member_id_of(member) for member in range(3)]
    damaged = _raise_alarm_that_names_nobody(deployment)
    started_at = time.monotonic()
    wait_until(lambda: not _alarms(), "the alarm is cleared")
    print(f"the alarm is cleared after {time.monotonic() - started_at:.1f} s")
    assert member_id_of(damaged) != member_ids[damaged]
    assert count(1).value == _TOTAL + 1
    wait_until_healthy(deployment)
    assert [member for member in range(3) if member_id_of(member) != member_ids[member]] == [damaged]
    assert_equal_data()


def restart_after_deleted_damage(deployment, rng):
    """As above, but the compaction deletes the damaged revision. All members have the same data, and all stay."""
    member_ids = [member_id_of(member) for member in range(3)]
    _raise_alarm_that_names_nobody(deployment, before_compaction=1)
    passed_checks = _passed_checks(deployment)
    wait_until(lambda: not _alarms(), "the alarm is cleared")
    assert count(1).value == _TOTAL + 2
    wait_until(lambda: _passed_checks(deployment) > passed_checks, "etcd's next check passes")
    assert [member_id_of(member) for member in range(3)] == member_ids
    assert deployment.damaged_members() == 0
    assert_equal_data()


def _raise_alarm_that_names_nobody(deployment, *, before_compaction=0):
    """Damage a follower, and restart the other one between a compaction and its check. Return the damaged member.

    The damaged member is down until then, so that no check can come too early. Meanwhile, the total gets the given
    number of increments before the compaction.
    """
    kubernetes = deployment.kubernetes
    leader, damaged, restarted = members_with_leader_first()
    count(_TOTAL)
    copy_volume(deployment, damaged)  # returns once the total is on the disk
    kubernetes.lose_node(damaged, keeps_volume=True)
    lower_total(database_in(kubernetes.pods[damaged].data_dir))
    if before_compaction:
        count(before_compaction)
    _compact(restarted)
    count_each(other=1)  # so that there is a newer revision to compact
    kubernetes.delete_pod(restarted)
    wait_until(lambda: has_leader(restarted), "the member has restarted")
    if is_leader(restarted):  # only the leader checks, and only the compactions whose hashes it has
        with MemberClient(ENDPOINTS[restarted]) as etcd:
            etcd.move_leader(member_id_of(leader))
    deployment.stop_controller()
    kubernetes.return_node(damaged)
    wait_until(_alarms, "etcd raises an alarm")
    assert _alarms() == {0}
    deployment.start_controller()
    return damaged


def _alarms():
    """Return the member IDs of the CORRUPT alarms that any member reports."""
    alarms = set()
    for endpoint in ENDPOINTS[:3]:
        with suppress(EtcdError), MemberClient(endpoint) as etcd:
            alarms |= etcd.status().corrupt
    return alarms


def _passed_checks(deployment):
    logs = "".join(log.read_text() for log in deployment.folder.glob("etcd-*.log"))
    return logs.count("successfully checked hash on whole cluster")


def _lower_total_on_leader(kubernetes):
    """Lower the total on the leader's disk. Return all members, with the leader first."""
    wait_until(lambda: total_of(ENDPOINTS) > 50, "the total is large enough to be lowered")
    leader, *followers = members_with_leader_first()
    with kubernetes.paused(*followers):  # without a quorum, the leader can't count
        time.sleep(0.3)  # etcd writes new data to its database ten times a second
        lower_total(database_in(kubernetes.pods[leader].data_dir))
    return leader, *followers


def _compact(member):
    """Compact the data now, which etcd otherwise does every five minutes."""
    with MemberClient(ENDPOINTS[member]) as etcd:
        etcd.compact(etcd.status().revision)


CORRUPTION_SCENARIOS = (
    changed_total,
    changed_total_without_majority,
    restart_before_check,
    restart_after_deleted_damage,
)
