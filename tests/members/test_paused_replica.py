"""A replica that is paused for longer than its lease loses its receipt, and resumes counting with a new one."""

from contextlib import ExitStack, closing

import pytest

from tests.members.cluster import wait_until
from tests.members.load import Load, receipt_keys, running_replicas, total_of
from tests.members.pausable_replica import pausable_replica
from tests.members.proxy import Proxy


@pytest.mark.usefixtures("short_timeouts")
def test_paused_replica_counts_again_with_new_receipt(cluster):
    """The replica's last batch before the pause is counted, but the replica can no longer find out the values."""
    before = total_of(cluster.endpoints)
    with ExitStack() as stack:
        proxies = [stack.enter_context(closing(Proxy(member.endpoint))) for member in cluster.members]
        running = stack.enter_context(running_replicas(cluster.endpoints, count=2))
        load = stack.enter_context(closing(Load(running)))
        load.wait_for_progress()  # so that one of these two replicas becomes the committer
        pausable = stack.enter_context(pausable_replica([proxy.endpoint for proxy in proxies], load.history))
        pausable.wait_for_progress()
        receipts_before = receipt_keys(cluster.endpoints)
        assert len(receipts_before) == 3
        lost_before = sum(proxy.lost_replies for proxy in proxies)
        for proxy in proxies:
            proxy.mute()
        wait_until(lambda: sum(proxy.lost_replies for proxy in proxies) > lost_before, "a reply is lost")
        pausable.pause()
        wait_until(lambda: len(receipt_keys(cluster.endpoints)) == 2, "the paused replica's receipt is gone")
        load.wait_for_progress()
        for proxy in proxies:
            proxy.unmute()
        pausable.resume()
        pausable.wait_for_progress()
        assert len(receipt_keys(cluster.endpoints) - receipts_before) == 1
        pausable.stop()
    load.history.check(before, total_of(cluster.endpoints))
    assert not receipt_keys(cluster.endpoints)
