"""The count survives the loss of its deployment in a bucket. These tests run the last faults of `make chaos`."""

import pytest

from chaos.cluster_loss import MAX_LOST, with_bucket
from chaos.experiment import run_episode
from chaos.faults import FAULTS


@pytest.fixture(scope="module")
def system_with_bucket(system):
    with with_bucket(system) as changed:
        yield changed


@pytest.mark.parametrize(
    "name",
    [
        "cluster-lost",
        pytest.param("cluster-lost-again", marks=pytest.mark.long),
        pytest.param("cluster-lost-after-outage", marks=pytest.mark.long),
    ],
)
def test_count_continues_from_bucket(system_with_bucket, name):
    [fault] = [fault for fault in FAULTS if fault.name == name]
    episode = run_episode(system_with_bucket, fault)
    print(fault.title, *map(str, episode.measurements))
    *_, seconds_lost, oom_kills = episode.measurements
    assert (episode.problems, oom_kills.value) == ([], 0)
    assert seconds_lost.value <= MAX_LOST
