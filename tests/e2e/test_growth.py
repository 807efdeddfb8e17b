"""The growth of a second stack's volumes while clients count."""

import json
import re
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from kubernetes import client, config

from chaos.faults import leader
from chaos.processes import stopped
from local.cluster import binaries
from tests.control_plane.disks import expand_disks
from tests.e2e.commands import copy_of_checkout, counting, run
from tools.waiting import wait_for

LARGER = {"etcdStorage": "4Gi", "snapshotStorage": "9Gi"}


@pytest.fixture
def growing(system):
    return system.in_namespace("growing", 30184)


@pytest.fixture
def make(growing, tmp_path):
    """Deploy the stack, and yield a function that changes its config, and runs a make target."""
    checkout, layout = copy_of_checkout(tmp_path), growing.layout
    settings = {"registry": layout.registry, "namespace": growing.namespace, "nodePort": str(growing.port)}

    def make(*arguments, **changes):
        settings.update(changes)
        stack = {"config": {f"ha-counter:{key}": value for key, value in settings.items()}}
        (checkout / "Pulumi.growing.yaml").write_text(json.dumps(stack))
        return run(["make", *arguments, f"CONTEXT={layout.name}", "STACK=growing"], checkout, **layout.environment)

    try:
        make("up")
        yield make
    finally:
        make("destroy", "YES=1")


@pytest.fixture
def expansion(growing):
    """Let the StorageClass expand volumes. They are plain folders, so the driver only has to report the new size."""
    core, finished = client.CoreV1Api(config.new_client_from_config(str(growing.layout.kubeconfig))), threading.Event()

    def run_driver():
        while not finished.wait(1):
            for part in (growing, growing.nfs):
                expand_disks(core, part.namespace)

    change = ("patch", "storageclass/local", "--patch")
    growing.kubectl(*change, '{"allowVolumeExpansion": true}')
    with ThreadPoolExecutor(1) as threads:
        driver = threads.submit(run_driver)
        yield
        finished.set()
    growing.kubectl(*change, '{"allowVolumeExpansion": false}')
    driver.result()


def sizes(part):
    return part.kubectl("get", "pvc", "--output=jsonpath={.items[*].status.capacity.storage}").split()


def check_growth(growing, make):
    assert (sizes(growing)[:3], sizes(growing.nfs)) == (["4Gi"] * 3, ["9Gi"])
    assert growing.kubectl("exec", "etcd-0", "--", "printenv", "QUOTA") == f"{1 << 30}\n"
    wait_for("a snapshot", lambda: growing.get_json("/status")["backup"]["snapshot_age"])
    assert "All is well" in make("status")


def test_printed_commands_grow_volumes_while_counting(growing, make):
    programs = (
        f'ha-counter() {{ {sys.executable} -m cli "$@" --yes; }}; '
        f'kubectl() {{ {binaries.kubernetes("kubectl")} "$@"; }}'
    )
    with counting(growing, "growth without expansion"):
        for_members, for_snapshots = re.findall(r"can't grow .*? run `(.*?)`", make("up", **LARGER))
        follower = next(
            pod for pod in growing.pods("etcd")[1:] if pod["metadata"]["name"] != leader(growing)["metadata"]["name"]
        )
        with stopped(growing, follower):
            wait_for(
                "the controller notices", lambda: "all is well" not in str(growing.get_json("/status")["controller"])
            )
            refusal = run(["bash", "-c", f"{programs}; ! {{ {for_members}; }}"], **growing.layout.environment)
            assert "etcd-0 was not replaced" in refusal
        growing.wait_until_healthy()
        wait_for("all is well", lambda: "all is well" in str(growing.get_json("/status")["controller"]))
        for commands in (for_members, for_snapshots):
            run(["bash", "-c", f"{programs}; {commands}"], **growing.layout.environment)
        wait_for("a new snapshot volume", lambda: sizes(growing.nfs) == ["9Gi"])
        assert "warning" not in make("up")
    check_growth(growing, make)


@pytest.mark.long
def test_volumes_grow_in_place_while_counting(growing, make, expansion):
    with counting(growing, "growth with expansion"):
        assert "warning" not in make("up", **LARGER)
    check_growth(growing, make)
