"""The count is recovered after a loss. If increments may be lost, counting is on hold until it is resumed."""

import math
from dataclasses import replace

import pytest

from chaos.experiment import run_episode
from chaos.faults import FAULTS, Fault, lose_volumes
from local.cluster import binaries
from tests.docs.pages import ROOT, blocks, script
from tests.e2e.commands import make, run, uids
from tests.e2e.conftest import CLUSTER
from tools.waiting import wait_for


@pytest.mark.parametrize("name", ["leader-volume-lost", "replica-killed", "all-volumes-lost"])
def test_fault_loses_no_increment(system, name):
    """A short version of `make chaos`. Timings are printed but not checked, because this machine may be slow."""
    [fault] = [fault for fault in FAULTS if fault.name == name]
    episode = run_episode(system, fault)
    print(fault.title, *map(str, episode.measurements))
    *_, oom_kills = episode.measurements
    assert (episode.problems, oom_kills.value) == ([], 0)


def delete_namespace_and_deploy(system):
    """The snapshots survive, in the NFS server's namespace."""
    system.kubectl("delete", "namespace", system.namespace)
    assert "because increments may have been lost" in make("up", CLUSTER)


def restart_replicas_in_outage(system):
    """Restart the replicas while only they know the count. The next epoch waits for the backup service."""
    system.kubectl("scale", "deployment/etcd-backup", "--replicas=0")
    try:
        system.kubectl("wait", "pod", "--for=delete", "--selector=app.kubernetes.io/name=etcd-backup", "--timeout=300s")
        journaled, replicas = system.fetch_total(), uids(system.pods("counter"))
        wait_for("increments that the journal lacks", lambda: system.fetch_total() > journaled)
        lose_volumes(system, system.pods("etcd"))
        wait_for("no replica is ready", lambda: not system.ready_pods("counter"))

        def is_count_forgotten():
            system.kubectl("rollout", "restart", "deployment/counter-deployment")
            return replicas.isdisjoint(uids(system.pods("counter")))

        wait_for("none of the old replicas", is_count_forgotten)
        remaining = ("get", "pods", "--output=jsonpath={.items[*].metadata.uid}")  # also those that are terminating
        wait_for("their end", lambda: replicas.isdisjoint(system.kubectl(*remaining).split()))
    finally:
        system.kubectl("scale", "deployment/etcd-backup", "--replicas=1")


@pytest.mark.long
@pytest.mark.parametrize("inject", [delete_namespace_and_deploy, restart_replicas_in_outage])
def test_loss_holds_counting_and_causes_no_duplicate(system, inject):
    fault = Fault(inject.__name__, inject.__name__, inject, max_gap=None, max_lost=math.inf)
    episode = run_episode(replace(system, pause=0.5), fault)
    print(fault.title, *map(str, episode.measurements))
    assert episode.problems == []


def resume_with_kubectl(system):
    """Run the manual's commands as printed."""
    first, *others = script(blocks(ROOT / "docs/durability.md", "With kubectl alone")[-1]).splitlines()
    kubectl = f'kubectl() {{ "{binaries.kubernetes("kubectl")}" --namespace {system.namespace} "$@"; }}'

    def type_commands(commands):
        return run(["bash", "-e", "-c", f"{kubectl}; {commands}"], **system.layout.environment)

    _, count_epoch, mark = type_commands(first).split()
    assert mark == "00"
    type_commands("\n".join(others).replace("COUNT_EPOCH", count_epoch))


def test_restore_returns_to_exported_count_on_hold(system, tmp_path):
    exported_count, file = system.fetch_total(), tmp_path / "count.db"
    make("export", CLUSTER, FILE=str(file))
    system.get("/increment").raise_for_status()
    assert system.fetch_total() == exported_count + 1
    assert "Counting is on hold" in make("restore", CLUSTER, FILE=str(file), COUNT="back", YES="1")
    system.wait_until_healthy()
    assert (system.get("/increment").status_code, system.fetch_total()) == (503, exported_count)

    resume_with_kubectl(system)
    system.wait_for_receipts()
    assert system.get_json("/increment")["value"] == exported_count + 1
