"""The rule in docs/performance.md covers what ordinary traffic takes in etcd's database.

Small batches are the worst case, because a compaction leaves their pages up to three quarters empty.
"""

import itertools
import uuid
from dataclasses import replace

import pytest
from aetcd.rpc import HashRequest

from counter.status.problems import of_room
from etcd.member import MemberClient
from tests.app.counter.replica_settings import SETTINGS
from tests.docs.capacity_rule import bytes_per_entry
from tests.members.cluster import TIMEOUT
from tests.members.load import running_replicas

pytestmark = pytest.mark.slow

INCREMENTS = 1000

# The rule adds an hour of increments. Keys that have expired take up to half of it, and the rest is for the ten minutes
# of revisions that are not compacted yet.
ENTRIES_UNTIL_COMPACTED = 3


@pytest.mark.usefixtures("long_call_timeout")
@pytest.mark.parametrize(
    ("batch_sizes", "name_of", "entries"),
    [
        pytest.param([1, 2], lambda _: "orders", 1, id="keys"),
        pytest.param([1], lambda number: f"{number:0100}", 3, id="keys for new counters with the longest names"),
    ],
)
def test_small_batches_fit_the_planned_capacity(start_cluster, monkeypatch, batch_sizes, name_of, entries):
    monkeypatch.setattr("tests.members.load.SETTINGS", replace(SETTINGS, pod="counter-deployment-7c4b8bd785-4mln8"))
    cluster, sizes, sent = start_cluster(), itertools.cycle(batch_sizes), 0
    empty = bytes_in_use(cluster)
    with running_replicas(cluster.endpoints, count=1, timeout=TIMEOUT) as [running]:
        while sent < INCREMENTS:
            names = map(name_of, range(sent, sent + next(sizes)))
            batch = [running.replica.increment(name, key=uuid.uuid4().hex, above=10**6) for name in names]
            assert all(isinstance(each.result(), int) for each in batch)
            sent += len(batch)
    uncompacted = bytes_in_use(cluster) - empty
    cluster.etcdctl("compact", "--physical", str(cluster.revision()))
    compacted = bytes_in_use(cluster) - empty

    planned = sent * bytes_per_entry()
    assert [*of_room(compacted / (entries * planned))] == []
    assert [*of_room(uncompacted / (ENTRIES_UNTIL_COMPACTED * planned))] == []


def bytes_in_use(cluster):
    """Return the size that replicas compare with the capacity."""
    leader = cluster.leader()
    with MemberClient(leader.endpoint) as etcd:
        # `Hash` makes etcd commit to its database. The size is updated only then.
        etcd.maintenance.Hash(HashRequest(), timeout=TIMEOUT)
    return leader.status(TIMEOUT).dbSizeInUse
