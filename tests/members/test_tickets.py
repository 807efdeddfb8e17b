"""Increments with a limit: clients compete for tickets while processes are killed, and look up idempotency keys."""

import random
import uuid
from concurrent.futures import ThreadPoolExecutor
from itertools import chain

import pytest
import requests

from counter.protocol.commit import OverLimit
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.load import running_replicas, total_of
from tests.members.replica_process import replica_process

TICKETS = 1000
CLIENTS = 50


def buy(running, name, sold):
    """Buy tickets until none is left. Retry each request with its idempotency key until the outcome is known."""
    while True:
        key, outcome = uuid.uuid4().hex, None
        while not isinstance(outcome, int | OverLimit):
            outcome = random.choice(running).replica.increment(name, 1, key, TICKETS).result()
        if isinstance(outcome, OverLimit):
            assert outcome.total == TICKETS
            return
        sold.append(outcome)


@pytest.mark.parametrize("rounds", [1, pytest.param(20, marks=pytest.mark.long)])
def test_each_ticket_is_sold_exactly_once(cluster, rounds):
    for number in range(rounds):
        with running_replicas(cluster.endpoints) as running, ThreadPoolExecutor(CLIENTS) as pool:
            sold = [[] for _ in range(CLIENTS)]
            name = f"tickets-{number}-of-{rounds}"  # both variants of this test may use the same cluster
            buyers = [pool.submit(buy, running, name, tickets) for tickets in sold]
            wait_until(lambda sold=sold: sum(map(len, sold)) > TICKETS / 5, "tickets are sold")
            leader = cluster.leader()
            leader.kill()
            running.pop().etcd.close()  # as if the replica was killed: the outcome of its last batch is unknown
            for buyer in buyers:
                buyer.result()
            leader.start()
            cluster.wait_until_healthy()
        assert sorted(chain(*sold)) == list(range(1, TICKETS + 1))


def test_limit_zero_looks_up_key_without_counting(start_cluster):
    def increment(url, key, **parameters):
        headers = {"Idempotency-Key": key}
        return requests.post(f"{url}/increment/looked-up", params=parameters, headers=headers, timeout=TIMEOUT)

    cluster = start_cluster()  # not the shared one, because a killed replica leaves its receipt for some seconds
    with replica_process(cluster) as url:
        assert increment(url, "counted").json()["value"] == 1
        assert increment(url, "counted", limit=0).json()["value"] == 1
    with replica_process(cluster) as url:  # a new replica has to ask etcd for the result
        assert increment(url, "counted", limit=0).json()["value"] == 1
        assert increment(url, "new", limit=0).status_code == 412
        assert total_of(cluster.endpoints, "looked-up") == 1
        assert increment(url, "new").json()["value"] == 2
