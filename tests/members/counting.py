"""Three replicas under load, whose history is checked at the end."""

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager

from etcd.endpoints import Endpoint
from tests.members.cluster import Cluster
from tests.members.load import Load, RunningReplica, receipt_keys, running_replicas, total_of


@contextmanager
def counting(cluster: Cluster, endpoints: Sequence[Endpoint] = ()) -> Iterator[tuple[list[RunningReplica], Load]]:
    """Run three replicas and their clients during the block. Check that they count before, during and after it.

    The values must be exact, and no receipt may remain. Half of the clients use idempotency keys. `endpoints`: the
    endpoints that the replicas use instead of the cluster's own, such as proxies.
    """
    before = total_of(cluster.endpoints)
    with running_replicas(endpoints or cluster.endpoints) as running, closing(Load(running, keyed_clients=2)) as load:
        load.wait_for_progress()
        yield running, load
        load.wait_for_progress()
    load.history.check(before, total_of(cluster.endpoints))
    assert not receipt_keys(cluster.endpoints)
