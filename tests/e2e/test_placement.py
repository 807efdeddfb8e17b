"""`make move-member` on the local cluster, where each of the three nodes is in its own zone."""

import re
import subprocess
import sys

from chaos.clients import incrementing
from chaos.faults import leader
from chaos.history import answered, examine
from cli.deployed.cluster_record import controller_status
from cli.deployment import Deployment
from tests.e2e.commands import CHECKOUT, REQUEST_TIMEOUT, failed_without_waiting, make, run
from tests.e2e.conftest import CLUSTER
from tools.kube.kube import Kube
from tools.waiting import wait_for


def test_member_leaves_its_zone_and_returns(system):
    before, moved = system.fetch_total(), leader(system)
    node = moved["spec"]["nodeName"]
    with incrementing(system, clients=10, timeout=REQUEST_TIMEOUT) as answers:
        wait_for("increments", lambda: len(answered(answers)) > 100)
        system.kubectl("cordon", node)
        try:
            wait_until_all_is_well(system)
            make("move-member", CLUSTER, N=moved["metadata"]["name"].removeprefix("etcd-"), YES="1")
        finally:
            system.kubectl("uncordon", node)
        [words] = wait_for("the advice", lambda: re.findall("would stop counting.*`ha-counter (.*)`", status()))
        wait_until_all_is_well(system)
        printed = run([sys.executable, "-m", "cli", *words.split(), "--yes"])
    assert f"to node {node} in zone" in printed
    wait_for("a good placement", lambda: "All is well" in status())
    assert failed_without_waiting(answers) == []
    assert examine(answers, before, system.fetch_total()).problems == []


def status():
    """Return what `make status` prints, whatever its exit code is."""
    return subprocess.run(["make", "status", f"CLUSTER={CLUSTER}"], cwd=CHECKOUT, capture_output=True, text=True).stdout


def wait_until_all_is_well(system):
    """Wait until the controller, too, has seen that all members are healthy."""
    kube = Kube(system.layout.name, system.layout.kubeconfig)
    wait_for("all is well", lambda: controller_status(Deployment(kube, system.namespace))["row"] == "all_well")
