"""Increments with `above` at several replicas, including during an upgrade from a release without `above`."""

import subprocess
from concurrent.futures import ThreadPoolExecutor
from itertools import chain

import pytest
import requests

from tests.docs.pages import ROOT
from tests.members.cluster import TIMEOUT
from tests.members.load import running_replicas, total_of
from tests.members.replica_process import replica_process

RELEASE_WITHOUT_ABOVE = "21cffe34"


@pytest.fixture
def earlier_app(tmp_path):
    """Return a folder with the code of RELEASE_WITHOUT_ABOVE."""
    if subprocess.run(["git", "cat-file", "-e", RELEASE_WITHOUT_ABOVE], cwd=ROOT).returncode:
        pytest.skip("use a clone with the full history: `git fetch --unshallow`")
    archive = subprocess.check_output(["git", "archive", RELEASE_WITHOUT_ABOVE, "app"], cwd=ROOT)
    subprocess.run(["tar", "--extract"], input=archive, cwd=tmp_path, check=True)
    return tmp_path / "app"


def test_concurrent_clients_skip_numbers_only_once(cluster, long_call_timeout):
    def take_numbers(running):
        numbers = [41999]
        for _ in range(20):
            numbers.append(running.replica.increment("continued", above=numbers[-1]).result())
        return numbers[1:]

    with running_replicas(cluster.endpoints, timeout=TIMEOUT) as running, ThreadPoolExecutor(12) as clients:
        numbers = sorted(chain(*clients.map(take_numbers, running * 4)))
    assert numbers == list(range(42000, 42240))
    assert total_of(cluster.endpoints, "continued") == 42239


def test_earlier_committer_never_counts_without_above(start_cluster, earlier_app, long_call_timeout, caplog):
    cluster = start_cluster()
    with (
        replica_process(cluster, earlier_app) as committer,  # the committer, because it starts first
        running_replicas(cluster.endpoints, count=1, timeout=TIMEOUT) as [updated],
    ):
        for above in range(1000, 6000, 1000):
            assert updated.replica.increment(above=above).result() == above + 1
            ignored = requests.post(f"{committer}/increment?above=9000", timeout=TIMEOUT)
            assert ignored.json()["value"] == above + 2
            assert updated.replica.increment().result() == above + 3
    assert "committing batches directly" in caplog.text
    assert total_of(cluster.endpoints) == 5003
