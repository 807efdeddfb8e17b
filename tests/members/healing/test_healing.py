"""Self-healing of a deployment with real members, backup service and controller, but without Kubernetes.

Each scenario runs in a separate process with its own network namespaces, which disappear when the process exits (see
`scenarios`).
"""

import os
import shutil
import subprocess
import sys
from tempfile import TemporaryDirectory

import pytest

from local import garage
from tests.members.healing.bucket_scenarios import BUCKET_SCENARIOS
from tests.members.healing.scenarios import PREVIOUS_ETCD_MODULE, SCENARIOS
from tools import etcd_programs

_ISOLATED = ("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc")
_TIMEOUT = 1200.0

_ALWAYS = (
    "lost_volumes",
    "joins",
    "lost_deployment",
    "losses_with_retrying_clients",
    "restored_volumes",
    "leader_hangs_after_partition",
    "changed_total",
    "restart_before_check",
    "restart_after_deleted_damage",
    "follower_falls_behind",
    "leader_falls_behind",
    "leader_runs_ahead",
    "changed_etcd_version",
    "full_512_mebibytes",
    "restore_without_space",
    "old_file_while_members_hang",
    "format_1",
    "format_2",
    "stored_bucket",
    "failover_with_client_left_behind",
    "taken_bucket_and_restart",
    "mistyped_prefix",
    "dashboard",
)


@pytest.mark.parametrize(
    "scenario", [*_ALWAYS, *(pytest.param(name, marks=pytest.mark.long) for name in SCENARIOS if name not in _ALWAYS)]
)
@pytest.mark.slow
def test_deployment_heals_by_itself(scenario, programs, request):
    if os.geteuid() != 0 or not all(map(shutil.which, ("ip", "iptables"))):
        pytest.skip("run `make slow` as root, with iproute2 and iptables installed")
    if scenario in ("taken_bucket", "dashboard") and shutil.which("promtool") is None:
        pytest.skip("install promtool, or run `make promtool` as root")
    etcd_programs.build(PREVIOUS_ETCD_MODULE)  # the isolated process below has no network to download it
    if SCENARIOS[scenario] in BUCKET_SCENARIOS:
        garage.install()
        request.getfixturevalue("no_aws")
    command = [*_ISOLATED, sys.executable, "-m", "tests.members.healing.scenarios", str(programs), scenario]
    # Don't use `tmp_path`, because the path of a Unix socket in that folder would be too long.
    with TemporaryDirectory() as folder:
        environment = {**os.environ, "TMPDIR": folder}
        result = subprocess.run(command, env=environment, timeout=_TIMEOUT, check=False)
    assert result.returncode == 0
