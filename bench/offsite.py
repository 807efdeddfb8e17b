"""The cost of a bucket: a counter as `make run` starts it is loaded by turns beside a backup with one, and without.

The bucket's server runs on this machine, too, so its work counts as a cost.
"""

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from statistics import median

from bench.baselines import standalone_counter
from bench.load import run_load
from local.garage import running_garage
from service import web
from tools import etcd_programs
from tools.ports import LOCALHOST
from tools.waiting import wait_for

CONNECTIONS = 50
ROUNDS = 12

_PORT, _BACKUP_PORT, _METRICS_PORT = 19995, 19994, 19993


def measure_offsite(seconds: int) -> float:
    """Return the rate with a bucket as a multiple of the rate without: the median of all rounds."""
    ratios = []
    with (
        tempfile.TemporaryDirectory() as folder,
        running_garage(Path(folder, "garage")) as garage,
        standalone_counter(_PORT) as endpoints,
    ):
        bucket = garage.backup_variables()
        for number in range(1, ROUNDS + 1):
            rates = {}
            for has_bucket in sorted((False, True), reverse=number % 2 == 0):  # neither always has the rested machine
                with _running_backup(Path(folder), {"ETCD_ENDPOINTS": endpoints, **(bucket if has_bucket else {})}):
                    rates[has_bucket] = run_load(f"http://{LOCALHOST}:{_PORT}/increment", CONNECTIONS, seconds).rate
                    wait_for("backup has kept up", _has_everything)
            print(f"round {number} of {ROUNDS}: {rates[True]:,.0f}/s with a bucket, {rates[False]:,.0f}/s without")
            ratios.append(rates[True] / rates[False])
    return median(ratios)


@contextmanager
def _running_backup(folder: Path, variables: Mapping[str, str]) -> Iterator[None]:
    """Run backup during the block, which begins when it has taken and uploaded its first snapshot."""
    (folder / "snapshots").mkdir(exist_ok=True)
    environment = {
        "PATH": f"{etcd_programs.build()}{os.pathsep}{os.environ['PATH']}",
        "GRPC_EXPERIMENTS": "-event_engine_client",  # as in the image
        "LOG_LEVEL": "warning",
        "MY_POD_NAME": "backup",
        "MY_POD_IP": LOCALHOST,
        "PORT": str(_BACKUP_PORT),
        "METRICS_PORT": str(_METRICS_PORT),
        "SNAPSHOTS_DIR": str(folder / "snapshots"),
        "SCRATCH_DIR": str(folder / "scratch"),
        **variables,
    }
    with subprocess.Popen([sys.executable, "-m", "backup"], env=environment) as process:
        try:
            wait_for("backup's first snapshot", _has_everything)
            yield
        finally:
            process.terminate()


def _has_everything() -> bool:
    """Return whether the journal, and the bucket if there is one, had everything within the last seconds."""
    with suppress(web.WebError):
        status = json.loads(web.call(f"http://{LOCALHOST}:{_METRICS_PORT}/status", 5.0))
        age = status["offsite"]["age"] if status["offsite"] else status["log_lag"]
        return age is not None and age < 5
    return False
