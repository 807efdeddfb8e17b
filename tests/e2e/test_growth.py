"""The growth of a second stack's volumes while clients count. The local cluster's volumes can't be expanded."""

import json
import re
import sys

from local.cluster import binaries
from tests.e2e.commands import copy_of_checkout, counting, run
from tools.waiting import wait_for


def test_printed_commands_grow_volumes_while_counting(system, tmp_path):
    checkout, growing = copy_of_checkout(tmp_path), system.in_namespace("growing", 30184)
    config = {"registry": system.layout.registry, "namespace": growing.namespace, "nodePort": str(growing.port)}
    programs = (
        f'ha-counter() {{ {sys.executable} -m cli "$@" --yes; }}; '
        f'kubectl() {{ {binaries.kubernetes("kubectl")} "$@"; }}'
    )

    def make(target, *arguments):
        stack = {"config": {f"ha-counter:{key}": value for key, value in config.items()}}
        (checkout / "Pulumi.growing.yaml").write_text(json.dumps(stack))
        command = ["make", target, f"CONTEXT={system.layout.name}", "STACK=growing", *arguments]
        return run(command, checkout, **system.layout.environment)

    def sizes(part):
        return part.kubectl("get", "pvc", "--output=jsonpath={.items[*].status.capacity.storage}").split()

    try:
        make("up")
        with counting(growing, "growth"):
            config |= {"etcdStorage": "4Gi", "snapshotStorage": "9Gi"}
            for_members, for_snapshots = re.findall(r"can't grow .*? run `(.*?)`", make("up"))
            for commands in (for_members, for_snapshots):
                run(["bash", "-c", f"{programs}; {commands}"], **system.layout.environment)
            wait_for("a new snapshot volume", lambda: sizes(growing.nfs) == ["9Gi"])
            assert "warning" not in make("up")
        assert sizes(growing)[:3] == ["4Gi"] * 3
        assert growing.kubectl("exec", "etcd-0", "--", "printenv", "QUOTA") == f"{1 << 30}\n"
        wait_for("a snapshot on the new volume", lambda: growing.get_json("/status")["backup"]["snapshot_age"])
        assert "All is well" in make("status")
    finally:
        make("destroy", "YES=1")
