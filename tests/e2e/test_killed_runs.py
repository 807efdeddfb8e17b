"""A command can be killed at any point, and running it again completes its work."""

import pytest

from tests.e2e.commands import change_the_app, copy_of_checkout, make, run_and_kill, uids
from tests.e2e.conftest import CLUSTER

pytestmark = pytest.mark.long


def test_run_after_killed_run_keeps_count(system, tmp_path):
    system.get("/increment").raise_for_status()
    count, checkout, previous_pods = system.fetch_total(), copy_of_checkout(tmp_path), uids(system.pods("counter"))
    change_the_app(checkout)
    cluster = f"CLUSTER={CLUSTER}"
    run_and_kill(["make", "up", cluster], lambda: uids(system.pods("counter")) - previous_pods, checkout)
    make("up", CLUSTER, checkout)
    assert system.fetch_total() == count
    run_and_kill(["make", "down", cluster], lambda: not system.pods("counter"))
    make("up", CLUSTER)
    assert system.fetch_total() == count
