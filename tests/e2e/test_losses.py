"""The count is recovered after a loss. Only a restore rolls it back to an older value."""

import pytest

from chaos.experiment import run_episode
from chaos.faults import FAULTS
from tests.e2e.commands import make
from tests.e2e.conftest import CLUSTER


@pytest.mark.parametrize("name", ["leader-volume-lost", "replica-killed", "all-volumes-lost"])
def test_fault_loses_no_increment(system, name):
    """A short version of `make chaos`. Timings are printed but not checked, because this machine may be slow."""
    [fault] = [fault for fault in FAULTS if fault.name == name]
    episode = run_episode(system, fault)
    print(fault.title, *map(str, episode.measurements))
    *_, oom_kills = episode.measurements
    assert (episode.problems, oom_kills.value) == ([], 0)


def test_restore_returns_to_exported_count(system, tmp_path):
    exported_count, file = system.fetch_total(), tmp_path / "count.db"
    make("export", CLUSTER, FILE=str(file))
    system.get("/increment").raise_for_status()
    assert system.fetch_total() == exported_count + 1
    make("restore", CLUSTER, FILE=str(file), COUNT="back", YES="1")
    system.wait_until_healthy()
    assert system.fetch_total() == exported_count
