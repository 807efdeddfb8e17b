"""Scenarios in which one flipped bit makes a member's revision diverge, and one in which healthy members only lag."""

import json
import threading
import time
from contextlib import closing, contextmanager
from itertools import cycle
from unittest.mock import patch

from aetcd.rpc import RangeRequest, TxnRequest

from chaos.damage import change_mod_revision
from controller.record import RequestKind
from controller.revision_check import RevisionCheck
from counter.protocol.queries import total_query
from etcd.keys import total_key
from etcd.member import MemberClient
from etcd.operations import put, unchanged
from member.data_dir import database_in
from service.web import call
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.healing.deployment import BACKUP_URL
from tests.members.healing.steps import (
    ENDPOINTS,
    assert_equal_data,
    copy_volume,
    counting,
    epoch_of,
    make_manual_request,
    member_id_of,
    members_with_leader_first,
    wait_until_healthy,
    wait_until_restored,
)
from tests.members.holds import raise_and_resume
from tests.members.load import Load, increment, retry, running_replicas, total_of

# Seconds between two increments of each of six clients.
_INTERVAL = 0.5

# Seconds within which the controller has to notice the damage.
_NOTICE_TIMEOUT = 30

# Seconds for which healthy members are disturbed.
_DISTURBANCE = 600


def follower_falls_behind(deployment, rng):
    """Increments fail on a follower alone, which then becomes the leader."""
    leader, damaged, _ = _use_deployed_check(deployment)
    with _damaged(deployment, damaged, runs_ahead=False) as running:
        wait_until(lambda: _revision_of(damaged) < _revision_of(leader) - 20, "the follower is behind")
        _move_leader(damaged)
        _call_leader(running)
        assert not any(increment(each.replica, name="probe").value for each in running)
        _repair(deployment)


def leader_falls_behind(deployment, rng):
    """An increment fails on the leader alone, so the replicas don't learn that the others have counted it."""
    damaged, healthy, _ = _use_deployed_check(deployment)
    with _damaged(deployment, damaged, runs_ahead=False, counters=[""]):  # others could let the leader catch up
        wait_until(lambda: _revision_of(healthy) > _revision_of(damaged), "the leader is behind")
        _repair(deployment)


def leader_draws_level(deployment, rng):
    """As above, but other transactions then succeed on the leader alone, until all members have the same revision."""
    damaged, healthy, _ = _use_deployed_check(deployment)
    with _damaged(deployment, damaged, runs_ahead=False, counters=[""]) as running:
        wait_until(lambda: not any(each.replica.can_count for each in running), "all replicas are stuck")
        with MemberClient(ENDPOINTS[damaged]) as etcd:
            [total] = etcd.read(RangeRequest(key=total_key(""))).kvs
            while _revision_of(damaged) < _revision_of(healthy):
                etcd.transact(TxnRequest(compare=[unchanged(total.key, total.mod_revision)], success=[put(b"a", b"")]))
        _repair(deployment)


def leader_runs_ahead(deployment, rng):
    """Increments succeed on the leader alone, so only that member and the replicas know the clients' values."""
    damaged, healthy, _ = _use_deployed_check(deployment)
    with _damaged(deployment, damaged, runs_ahead=True):
        wait_until(lambda: _revision_of(damaged) > _revision_of(healthy) + 20, "the leader is ahead")
        _repair(deployment)


def leader_runs_ahead_and_is_lost(deployment, rng):
    """As above, but its volume is lost before any comparison. Counting stops until an operator restores the data."""
    damaged, healthy, _ = _use_deployed_check(deployment)
    with _damaged(deployment, damaged, runs_ahead=True) as running:
        wait_until(lambda: _revision_of(damaged) > _revision_of(healthy) + 20, "the leader is ahead")
        deployment.kubernetes.lose_volume(damaged)
        deployment.start_controller()
        wait_until_healthy(deployment)
        wait_until(lambda: not any(each.replica.can_count for each in running), "NoReplicaCounts would fire")
        make_manual_request(deployment, RequestKind.CONTINUE)


def _use_deployed_check(deployment):
    """Restart the members with the default interval of etcd's own check. Return them, with the leader first."""
    deployment.kubernetes.extra_environment["HASH_CHECK_INTERVAL"] = "60"
    for member in range(3):
        deployment.kubernetes.kill(member)
    wait_until_healthy(deployment)
    return members_with_leader_first()


@contextmanager
def _damaged(deployment, member, *, runs_ahead, counters=("", "orders")):
    """Stop the controller, damage a member, and yield replicas whose clients count.

    Afterwards, end the hold, and check what the clients received.
    """
    crashes, epoch = [], epoch_of(deployment)
    with (
        patch.object(threading, "excepthook", crashes.append),
        patch("random.sample", lambda endpoints, k: endpoints),  # so that each replica watches another member
        running_replicas(ENDPOINTS[:3]) as running,
    ):
        wait_until(lambda: all(each.replica.has_receipt for each in running), "the replicas have started")
        _call_leader(running)
        deployment.stop_controller()
        answers = _flip_bit(deployment, member, [each.replica for each in running], upwards=runs_ahead)
        with closing(Load(running, clients=2, keyed_clients=1, interval=_INTERVAL, counters=counters)) as load:
            yield running
            started_at = time.monotonic()
            wait_until(lambda: epoch_of(deployment) > epoch, "another epoch begins")
            assert raise_and_resume(running, load.history.highest_values()) == {}
            load.wait_for_progress(1)
            print(f"counts again after {time.monotonic() - started_at:.1f} s")
            wait_until_healthy(deployment)
            load.wait_for_progress(10)
        load.history.answers += answers
        counted = [answer for answer in load.history.answers if answer.value]
        for answer in counted:
            if answer.key:
                assert increment(running[0].replica, name=answer.counter, key=answer.key).value == answer.value
    assert crashes == []
    assert len({(answer.counter, answer.value) for answer in counted}) == len(counted), "a value came twice"
    assert len({answer.count_epoch for answer in counted}) == 2
    assert_equal_data()
    backed_up = _backed_up_totals(deployment)
    # Before the repair, a read may include an increment that only some members have counted, and the next one lack it.
    load.history.fetches = [each for each in load.history.fetches if each.count_epoch != answers[0].count_epoch]
    for name in counters:
        assert backed_up[name] == total_of(ENDPOINTS, name)
        load.history.check(0, backed_up[name], name)


def _flip_bit(deployment, member, replicas, *, upwards):
    """Raise or lower the total's `mod_revision` on a member's disk. Return the answers of the increments before that.

    Replicas believe only a higher revision. Their transactions then succeed on this member alone.
    """
    state, answers = replicas[0].epoch_state, []
    while len(answers) < 17 or state.total_of("").last_seen % 2 == upwards:
        answers.append(increment(replicas[0]))
    revision = state.total_of("").last_seen
    wait_until(lambda: all(each.epoch_state.watched_revision >= revision for each in replicas), "all know the total")
    copy_volume(deployment, member)  # returns once the total is on the disk
    change_mod_revision(database_in(deployment.kubernetes.pods[member].data_dir))
    with MemberClient(ENDPOINTS[member]) as etcd:  # replicas ignore a response unless it is newer than their watch
        etcd.transact(TxnRequest(success=[put(b"a key that no replica watches", b"")]))
    for replica in replicas:
        replica.fetch(total_query("")).result()
    return answers


def _repair(deployment):
    """Start the controller, and wait until it has named one damaged member."""
    started_at = time.monotonic()
    deployment.start_controller()
    wait_until(lambda: deployment.damaged_members() == 1, "the damage is noticed", timeout=_NOTICE_TIMEOUT)
    print(f"the damaged member is named after {time.monotonic() - started_at:.1f} s")


def _backed_up_totals(deployment):
    now = time.time()
    wait_until(lambda: deployment.has_saved(now), "the backup service has what was counted")
    return json.loads(call(f"{BACKUP_URL}/totals/latest", TIMEOUT))["totals"]


def healthy_members_lag(deployment, rng):
    """For ten minutes, faults leave healthy members at different revisions. Nobody takes that for damage."""
    faults = cycle([_pause, _kill, _change_leader, _pause, _catch_up_from_snapshot, _replace, _pause, _restore])
    with (
        patch.object(RevisionCheck, "_compare", autospec=True, side_effect=RevisionCheck._compare) as compare,
        patch.object(MemberClient, "raise_alarm") as raise_alarm,
        patch("counter.protocol.cluster._log.error") as log_contradiction,
        patch("controller.controller._IDLE_INTERVAL", 0),  # for more comparisons
        counting() as clients,
    ):
        deadline, fault_count = time.monotonic() + _DISTURBANCE, 0
        while time.monotonic() < deadline:
            next(faults)(deployment, clients, rng.randrange(3))
            wait_until_healthy(deployment)
            clients.load.wait_for_progress(300)
            fault_count += 1
    print(f"{fault_count} faults, {compare.call_count} comparisons, {len(clients.load.history.answers)} increments")
    assert compare.call_count > fault_count
    assert (raise_alarm.call_args_list, log_contradiction.call_args_list, deployment.damaged_members()) == ([], [], 0)


def _pause(deployment, clients, member):
    with deployment.kubernetes.paused(member):
        clients.load.wait_for_progress(500)


def _kill(deployment, _clients, member):
    deployment.kubernetes.kill(member)


def _change_leader(_deployment, _clients, _member):
    retry(lambda: _move_leader(members_with_leader_first()[1]))


def _catch_up_from_snapshot(deployment, _clients, member):
    def snapshot_count():
        return (deployment.folder / f"etcd-{member}.log").read_text().count('"applied snapshot"')

    before, survivor = snapshot_count(), (member + 1) % 3
    deployment.kubernetes.lose_node(member, keeps_volume=True)
    revision = _revision_of(survivor)  # read it only now, because the member has received entries until its end
    wait_until(lambda: _revision_of(survivor) > revision + 5500, "the Raft log is cut", timeout=_DISTURBANCE)
    deployment.kubernetes.return_node(member)
    wait_until(lambda: snapshot_count() > before, "the member gets a snapshot")


def _replace(deployment, _clients, member):
    deployment.kubernetes.lose_volume(member)


def _restore(deployment, clients, _member):
    make_manual_request(deployment, RequestKind.CONTINUE)
    wait_until_restored(deployment, clients, "a restore")


def _move_leader(member):
    with MemberClient(ENDPOINTS[members_with_leader_first()[0]]) as etcd:
        etcd.move_leader(member_id_of(member))


def _call_leader(running):
    """Have the replicas call the leader now, as they otherwise do within five seconds."""
    for each in running:
        retry(each.etcd.status)


def _revision_of(member):
    with MemberClient(ENDPOINTS[member]) as etcd:
        return retry(etcd.revision)


DIVERGENCE_SCENARIOS = (
    follower_falls_behind,
    leader_falls_behind,
    leader_draws_level,
    leader_runs_ahead,
    leader_runs_ahead_and_is_lost,
    healthy_members_lag,
)
