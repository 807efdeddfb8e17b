"""Counting stays exact while members are killed, hang or have no quorum."""

import time

from counter.replica import CLIENT_TIMEOUT
from tests.members.cluster import wait_until
from tests.members.counting import counting


def test_counting_continues_after_leader_is_killed(cluster):
    with counting(cluster) as (_, load):
        leader = cluster.leader()
        leader.kill()
        load.wait_for_progress()
        leader.start()
        cluster.wait_until_healthy()


def test_counting_continues_while_leader_hangs(cluster, monkeypatch):
    monkeypatch.setattr("counter.replica._KEEPALIVE_INTERVAL", 0.5)
    with counting(cluster) as (running, load):
        # While the machine is busy, a replica may switch to another member again.
        wait_until(
            lambda: [cluster.member_with_id(one.member_id()) for one in running] == [cluster.leader()] * 3,
            "all replicas call the leader",
        )
        leader = cluster.leader()
        leader.pause()
        load.wait_for_progress()
        leader.resume()
        cluster.wait_until_healthy()


def test_without_quorum_every_increment_fails_in_time(cluster):
    with counting(cluster) as (_, load):
        leader = cluster.leader()
        followers = [member for member in cluster.members if member is not leader]
        for member in followers:
            member.pause()
        deadline = time.monotonic() + CLIENT_TIMEOUT  # by then, all earlier increments have an answer
        wait_until(
            lambda: {answer.replica for answer in load.history.answers if answer.ended_at > deadline} == {0, 1, 2},
            "every replica answers",
        )
        # Ignore increments with an idempotency key. One may have been counted before the quorum was lost, and get its
        # value only now, through a replica's watch.
        values = [
            answer for answer in load.history.answers if answer.ended_at > deadline and answer.value and not answer.key
        ]
        for member in followers:
            member.resume()
        assert not values
