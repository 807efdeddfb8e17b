"""The count survives the loss of its deployment in a bucket. These tests run the last faults of `make chaos`."""

import math
from dataclasses import replace

import pytest

from chaos.cluster_loss import MAX_LOST, delete_namespaces, deploy, with_bucket
from chaos.experiment import run_episode
from chaos.faults import FAULTS, Fault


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


def lose_cluster_and_objects(system):
    delete_namespaces(system)
    bucket = system.bucket.server.client("chaos")
    bucket.delete([each["path"] for each in bucket.list().collect()])
    deploy(system, system.bucket.project)
    assert (system.read_hold()["reason"], system.fetch_total()) == ("empty", 0)


@pytest.mark.long
def test_expired_bucket_causes_no_duplicate(system_with_bucket):
    fault = Fault("expired", "the bucket's objects have expired", lose_cluster_and_objects, None, max_lost=math.inf)

    assert run_episode(replace(system_with_bucket, pause=0.5), fault).problems == []
