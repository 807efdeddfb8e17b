"""Scripted event sequences that random schedules hit too rarely. A broken invariant raises ViolationError."""

import random
from collections import Counter
from contextlib import closing
from dataclasses import replace

from controller.record import RequestKind
from tests.app.controller.controller_process import patched_rules
from tests.app.controller.simulation import EVENTS, ViolationError, World, restore_copies

# Values for `DataDir.corruption`.
_WRONG_REVISION, _WRONG_VALUE, _WRONG_RECEIPTS = 1, 2, -2


def run_script(script, rules):
    """Run a script on a cluster of five healthy members, and then let both controllers continue."""
    with patched_rules(rules), closing(World(random.Random(0), Counter(), rules)) as world:
        assert (world.members_wanted, world.miss_rate, world.is_settled()) == (5, 0, True)
        script(world, *world.controllers)
        for _ in range(100):
            for process in world.controllers:
                process.switch()
            world.advance()
            world.check()


def _run_until(process, is_done):
    for _ in range(100):
        if is_done():
            return
        process.switch()
    raise AssertionError("the controller does not do what the script expects")


def _run_for_a_while(world, controller):
    for _ in range(80):
        for _ in range(5):
            controller.switch()
        world.advance()


def _settle(world, controller):
    _run_for_a_while(world, controller)
    if not world.is_settled():
        raise ViolationError("the cluster does not recover without help")


def late_membership_change(world, late, other):
    """Each controller removes a member. Two of the remaining three members miss a restore, but could form a quorum."""
    world.members_wanted = 1
    _run_until(late, lambda: world.version == 1)
    _run_until(other, lambda: len(world.clusters[0].voters()) == 4)
    decision = late.decision
    world.request_epoch(RequestKind.CONTINUE)
    world.members[0].is_reachable = world.members[4].is_reachable = False
    _run_until(late, lambda: late.decision is not decision)


def late_order_to_begin(world, late, other):
    """All data is lost. One controller hangs before it delivers its Begin order, and the other would choose etcd-0."""
    for member in world.members:
        member.lose_volume()
    world.members[0].is_scheduled = False
    _run_until(late, lambda: world.record.epoch == 2)
    world.members[0].is_scheduled = True
    _run_until(other, lambda: other.decision and other.decision.has_effects)
    _run_until(other, lambda version=world.version: world.version > version)


def old_copy_after_corruption(world, controller, _):
    """etcd-2 is corrupt and is replaced. Later, etcd-1's volume is restored from an old copy, so it is replaced too."""
    world.run_event("count")
    EVENTS["corrupt a value"](world, world.members[2])
    assert world.corrupt_member == 2
    _settle(world, controller)
    member_id = world.members[1].data_dir.member_id
    restore_copies(world, {world.members[1]: world.members[1].copy_volume()})
    _settle(world, controller)
    assert world.members[1].data_dir.member_id != member_id


def old_copies_elect_a_leader(world, controller, _):
    """Members start on copies while no controller answers. The next epoch still begins with the newest copy.

    That copy loses the election, because it no longer lists two of the old members.
    """
    copies = {member: member.copy_volume() for member in world.members}
    for number in (0, 4):
        world.members[number].lose_volume()
        _settle(world, controller)
    copies[world.members[1]] = world.members[1].copy_volume()
    restore_copies(world, copies)
    for number in (0, 1, 3, 4):
        world.members[number].start_etcd()
    [(_, leader, _)] = world.quorums()
    assert leader.revision < world.members[1].data_dir.revision
    world.advance()
    _settle(world, controller)


def _miss_check(world, controller, corruption=_WRONG_VALUE, *, is_deleted=False):
    """Damage the leader of three members, and have a follower miss etcd's check. Return the cluster and both members.

    With `is_deleted`, the damage is in an old revision, which the compaction deletes.
    """
    world.members_wanted = 3
    _settle(world, controller)
    world.run_event("count")
    [(cluster, leader, data_dirs)] = world.quorums()
    damaged, missing, _ = sorted(world.members[:3], key=lambda member: member.data_dir is not leader)
    cluster.compactions += 1
    _catch_up(world)
    world.corrupt_member = damaged.number
    leader.corruption, leader.deleted_corruption = (0, corruption) if is_deleted else (corruption, 0)
    cluster.compare_hashes(leader, [each for each in data_dirs if each is not missing.data_dir])
    assert cluster.alarms == {0}
    return cluster, damaged, missing


def _restart(member):
    member.restart_container()
    member.start_etcd()


def restart_before_check(world, controller, _):
    """The follower has restarted, and so has no hash for any later check. Only the leader is replaced."""
    _, _, missing = _miss_check(world, controller)
    _restart(missing)
    _settle(world, controller)


def restart_after_deleted_damage(world, controller, _):
    """As above, but the damaged revision is deleted. No member is replaced, and etcd raises no further alarm."""
    cluster, _, missing = _miss_check(world, controller, is_deleted=True)
    voters = cluster.voters()
    _restart(missing)
    _run_until(controller, lambda: not cluster.alarms)
    world.advance()
    if not world.is_settled() or cluster.voters() != voters:
        raise ViolationError("the deleted damage still disturbs the cluster")


def alarm_returns_at_once(world, controller, _):
    """As above, but a check that was in progress raises the alarm again, before the controller has seen it gone."""
    cluster, _, missing = _miss_check(world, controller, is_deleted=True)
    _restart(missing)
    _run_until(controller, lambda: not cluster.alarms)
    cluster.alarms.add(0)
    _settle(world, controller)


def late_hash_of_deleted_damage(world, controller, _):
    """The damaged revision is deleted, but the follower has its hash after all. No check of etcd's is needed."""
    cluster, damaged, _ = _miss_check(world, controller, is_deleted=True)
    damaged_id = damaged.data_dir.member_id
    _run_until(controller, lambda: cluster.alarms != {0})
    if damaged_id not in cluster.alarms:
        raise ViolationError("an alarm is cleared while the member with the damaged disk votes")


def diverged_revision(world, controller, _):
    """The damage has left the leader one revision behind, and the follower has restarted. The cluster recovers."""
    _, _, missing = _miss_check(world, controller, _WRONG_REVISION)
    _restart(missing)
    _settle(world, controller)


def _catch_up(world):
    [(cluster, leader, data_dirs)] = world.quorums()
    for data_dir in data_dirs:
        cluster.replicate(leader, data_dir)


def _raise_alarm_among_five(world):
    """Damage etcd-2 of five members, and raise an alarm that names nobody. Return the cluster."""
    world.run_event("count")
    _catch_up(world)
    world.corrupt_member, world.members[2].data_dir.corruption = 2, _WRONG_VALUE
    [cluster] = world.clusters
    cluster.alarms.add(0)
    return cluster


def lagging_hash(world, controller, _):
    """A healthy member lags, and still reports an earlier alarm. It is not taken for a damaged one."""
    cluster = _raise_alarm_among_five(world)
    world.members[1].data_dir.revision -= 1
    _run_until(controller, lambda: cluster.alarms != {0})
    _settle(world, controller)


def _clear_alarm_after_first_hash(world, controller):
    cluster = _raise_alarm_among_five(world)
    _run_until(controller, lambda: controller.hash_count == 1)
    cluster.alarms.clear()
    return cluster


def write_between_hashes(world, controller, _):
    """The alarm is cleared after a healthy member's hash, and a client counts. That member is not replaced."""
    _clear_alarm_after_first_hash(world, controller)
    world.run_event("count")
    _catch_up(world)
    _settle(world, controller)


def compaction_between_hashes(world, controller, _):
    """As above, but etcd compacts, which changes the hashes and not the revision."""
    _clear_alarm_after_first_hash(world, controller).compactions += 1
    _catch_up(world)
    _settle(world, controller)


def volume_lost_during_alarm(world, controller, _):
    """The follower's volume is lost, and its successor copies the leader's damage. The alarm stays."""
    cluster, _, missing = _miss_check(world, controller)
    world.corrupt_member = None
    missing.lose_volume()
    _run_for_a_while(world, controller)
    if cluster.alarms != {0}:
        raise ViolationError("the controller acts although no majority shows whose data are wrong")


def _diverge(world, controller, *corruptions):
    """Damage the first of three members, and run only the controller, so that etcd checks nothing."""
    world.members_wanted = 3
    _settle(world, controller)
    world.run_event("count")
    _catch_up(world)
    for member, corruption in zip(world.members, corruptions, strict=False):
        member.data_dir.corruption = corruption
    for _ in range(100):
        controller.switch()
        if world.clusters[0].alarms:
            return
    raise ViolationError("nothing notices that a revision has diverged")


def _settle_in_new_count_epoch(world, controller):
    _settle(world, controller)
    if len(world.clusters) == 1 or world.clusters[-1].data_epoch:
        raise ViolationError("the replicas compare their revisions with diverged ones")


def skipped_by_etcd(world, controller, _):
    """Only the controller notices a diverged revision. The journal has followed that member, and seems to be newer."""
    _diverge(world, controller, _WRONG_REVISION)
    damaged = world.members[0].data_dir
    world.corrupt_member, world.backup = 0, replace(damaged, revision=damaged.revision + 1)
    _settle_in_new_count_epoch(world, controller)


def controller_dies_after_its_alarm(world, controller, successor):
    """The controller has not recorded its finding. Its successor ends the epoch anyway."""
    _diverge(world, controller, _WRONG_REVISION)
    _settle_in_new_count_epoch(world, successor)


def revisions_meet_again(world, controller, successor):
    """The members have diverged, but are at the same revision. The controller dies when it has named the member."""
    _diverge(world, controller, _WRONG_RECEIPTS)
    _run_until(controller, lambda: world.clusters[0].alarms != {0})
    _settle_in_new_count_epoch(world, successor)


def all_members_differ(world, controller, _):
    """No two members agree. Counting stops until an operator restores the data, in a new count epoch."""
    _diverge(world, controller, _WRONG_REVISION, _WRONG_VALUE)
    [cluster] = world.clusters
    voters = cluster.voters()
    _run_for_a_while(world, controller)
    if (world.clusters, cluster.alarms, cluster.voters()) != ([cluster], {0}, voters):
        raise ViolationError("the controller acts although no majority shows whose data are wrong")
    assert controller.decision.is_urgent
    assert "ha-counter restore latest" in controller.decision.message
    world.request_epoch(RequestKind.CONTINUE)
    _settle_in_new_count_epoch(world, controller)


def _compare_healthy_members(world, controller):
    """Have a healthy member lag, and run the controller until it has read the first revision."""
    world.run_event("count")
    _catch_up(world)
    world.members[1].data_dir.revision -= 1
    _run_until(controller, lambda: controller.background_thread)
    controller.switch()


def writes_between_reads(world, controller, _):
    """Clients count while the controller reads the revisions of healthy members."""
    _compare_healthy_members(world, controller)
    for _ in range(20):
        world.run_event("count")
        controller.switch()


def restore_between_reads(world, late, other):
    """A controller hangs between two reads, while another one begins an empty epoch, which has lower revisions."""
    for _ in range(50):
        world.run_event("count")
    _compare_healthy_members(world, late)
    world.request_epoch(RequestKind.EMPTY)
    _settle(world, other)
