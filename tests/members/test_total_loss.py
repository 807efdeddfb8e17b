"""etcd loses all data and restarts from a snapshot, again and again, while replicas count or are paused."""

import random
import time
from contextlib import ExitStack, closing

import pytest

from tests.members.cluster import TIMEOUT, wait_until
from tests.members.holds import assert_no_hold
from tests.members.load import Load, increment, running_replicas, total_of
from tests.members.pausable_replica import pausable_replica
from tests.members.proxy import Proxy

COUNTERS = ["", "a", "b"]


def lose_data(cluster, folder, epoch, rng, before_loss):
    """Take a snapshot, lose the increments after it, and begin an epoch with the snapshot."""
    snapshot = cluster.save_snapshot(folder / f"{epoch}.db")
    time.sleep(rng.uniform(0.0, 1.0))
    before_loss()
    for member in cluster.members:
        member.kill()
    cluster.restart_from_snapshot(snapshot, epoch)


@pytest.mark.usefixtures("programs_on_path", "short_timeouts")
@pytest.mark.parametrize(
    ("seed", "losses"), [(1, 1), *(pytest.param(seed, 3, marks=pytest.mark.long) for seed in range(2, 12))]
)
def test_returned_values_survive_loss_of_etcd_data(start_cluster, tmp_path, seed, losses):
    rng = random.Random(seed)
    cluster = start_cluster()
    with ExitStack() as stack:
        running = stack.enter_context(running_replicas(cluster.endpoints, count=2))
        load = stack.enter_context(
            closing(Load(running, clients=3, keyed_clients=1, interval=0.01, counters=COUNTERS, amounts=[1, 1, 7]))
        )
        pausable = stack.enter_context(pausable_replica(cluster.endpoints, load.history, COUNTERS))
        for epoch in range(2, 2 + losses):
            load.wait_for_progress()
            pausable.wait_for_progress()
            is_paused = rng.random() < 0.5
            lose_data(cluster, tmp_path, epoch, rng, pausable.pause if is_paused else lambda: None)
            if is_paused:
                time.sleep(rng.uniform(0.0, 2.0))
                pausable.resume()
            load.wait_for_progress()
        pausable.wait_for_progress()
        pausable.stop()
        assert_no_hold(running, load.history.answers)
    assert len({answer.count_epoch for answer in load.history.answers if answer.value}) == 1
    for counter in COUNTERS:
        load.history.check(0, total_of(cluster.endpoints, counter), counter)


@pytest.mark.usefixtures("programs_on_path")
def test_unseen_replica_causes_duplicate_in_count_epoch(start_cluster, tmp_path):
    """This is the known limit that docs/internals.md describes under "When etcd loses its data"."""
    cluster = start_cluster()
    with (
        closing(Proxy(cluster.members[0].endpoint)) as proxy,
        running_replicas([proxy.endpoint], count=1, timeout=TIMEOUT) as [survivor],
    ):
        assert increment(survivor.replica).value == 1
        snapshot = cluster.save_snapshot(tmp_path / "stale.db")
        proxy.mute()
        with running_replicas(cluster.endpoints, count=1, timeout=TIMEOUT) as [unseen]:
            lost = [increment(unseen.replica) for _ in range(5)]
        cluster.restart_from_snapshot(snapshot, 2)
        proxy.unmute()

        wait_until(lambda: survivor.replica.epoch_state.epoch.number == 2, "the count is recovered")
        duplicate = increment(survivor.replica)

    assert [answer.value for answer in lost] == [2, 3, 4, 5, 6]
    assert (duplicate.value, duplicate.count_epoch) == (2, lost[0].count_epoch)
