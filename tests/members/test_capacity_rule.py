"""The rule in docs/performance.md covers what ordinary traffic takes in etcd's database.

Small batches are the worst case, because a compaction leaves their pages up to three quarters empty.
"""

import itertools
import uuid
from dataclasses import replace
from typing import NamedTuple

import pytest
from aetcd.rpc import HashRequest

from counter.status.problems import of_room
from etcd.member import MemberClient
from tests.app.counter.replica_settings import SETTINGS
from tests.docs.capacity_rule import planned_bytes
from tests.members.cluster import TIMEOUT
from tests.members.load import running_replicas

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("long_call_timeout")]

INCREMENTS = 1000


@pytest.fixture
def measure(start_cluster, monkeypatch):
    """Return a function that sends batches of increments, and returns what they have taken in a new cluster."""
    monkeypatch.setattr("tests.members.load.SETTINGS", replace(SETTINGS, pod="counter-deployment-7c4b8bd785-4mln8"))

    def measure(batch_sizes, name_of, *, has_keys=True, increments=INCREMENTS):
        cluster, sizes, sent = start_cluster(), itertools.cycle(batch_sizes), 0
        empty, first_revision = bytes_in_use(cluster), cluster.revision()
        with running_replicas(cluster.endpoints, count=1, timeout=TIMEOUT) as [running]:
            while sent < increments:
                batch = [
                    running.replica.increment(name, key=uuid.uuid4().hex if has_keys else None, above=10**6)
                    for name in map(name_of, range(sent, sent + next(sizes)))
                ]
                assert all(isinstance(each.result(), int) for each in batch)
                sent += len(batch)
        uncompacted, revision = bytes_in_use(cluster) - empty, cluster.revision()
        cluster.etcdctl("compact", "--physical", str(revision))
        return Usage(sent * has_keys, revision - first_revision, uncompacted, bytes_in_use(cluster) - empty)

    return measure


class Usage(NamedTuple):
    keys: int
    transactions: int
    uncompacted_bytes: int
    compacted_bytes: int


@pytest.mark.parametrize(
    ("batch_sizes", "name_of", "has_new_counters"),
    [
        pytest.param([1, 2], lambda _: "orders", False, id="keys"),
        pytest.param([1], lambda number: f"{number:0100}", True, id="keys for new counters with the longest names"),
    ],
)
def test_small_batches_fit_the_planned_capacity(measure, batch_sizes, name_of, has_new_counters):
    usage = measure(batch_sizes, name_of)

    counters = usage.keys * has_new_counters
    assert [*of_room(usage.compacted_bytes / planned_bytes(usage.keys, 0, counters))] == []
    assert [*of_room(usage.uncompacted_bytes / planned_bytes(usage.keys, usage.transactions, counters))] == []


@pytest.mark.parametrize("has_keys", [True, False], ids=["with keys", "without keys"])
@pytest.mark.parametrize(("clients", "name"), [(1, "sale"), (1, "s" * 100), (50, "sale")], ids=["one", "long", "fifty"])
def test_burst_fits_rule_without_being_overcharged(measure, clients, name, has_keys):
    usage = measure([clients], lambda _: name, has_keys=has_keys, increments=max(INCREMENTS, 300 * clients))

    used_share = usage.uncompacted_bytes / planned_bytes(usage.keys, usage.transactions, counters=1)
    print(usage, used_share)
    assert [*of_room(used_share)] == []
    assert used_share > 0.15, "five keys fit into an entry, but the rule plans no more than that"


def bytes_in_use(cluster):
    """Return the size that replicas compare with the capacity."""
    leader = cluster.leader()
    with MemberClient(leader.endpoint) as etcd:
        # `Hash` makes etcd commit to its database. The size is updated only then.
        etcd.maintenance.Hash(HashRequest(), timeout=TIMEOUT)
    return leader.status(TIMEOUT).dbSizeInUse
