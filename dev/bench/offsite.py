"""The cost of a bucket: a counter runs as with `make run`, beside a backup service with and without a bucket.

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

from bench.baselines import standalone_counter
from bench.load import run_load
from bench.ratio import Ratio, compare
from local.garage import running_garage
from service import web
from tools import etcd_programs
from tools.ports import LOCALHOST
from tools.waiting import wait_for

CONNECTIONS = 50
ROUNDS = 12

_PORT, _BACKUP_PORT, _METRICS_PORT = 19995, 19994, 19993


def measure_offsite(seconds: int) -> Ratio:
    """Return the rate with a bucket as a multiple of the rate without."""
    with (
        tempfile.TemporaryDirectory() as folder,
        running_garage(Path(folder, "garage")) as garage,
        standalone_counter(_PORT) as endpoints,
    ):

        def measure(has_bucket: bool, _round: int) -> float:
            bucket = garage.backup_variables() if has_bucket else {}
            with _running_backup(Path(folder), {"ETCD_ENDPOINTS": endpoints, **bucket}):
                rate = run_load(f"http://{LOCALHOST}:{_PORT}/increment", CONNECTIONS, seconds).rate
                wait_for("the backup service has caught up", _is_up_to_date)
            return rate

        return compare("a bucket", ROUNDS, measure)


@contextmanager
def _running_backup(folder: Path, variables: Mapping[str, str]) -> Iterator[None]:
    """Run the backup service during the block, which begins once the first snapshot is taken and uploaded."""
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
            wait_for("the first snapshot", _is_up_to_date)
            yield
        finally:
            process.terminate()


def _is_up_to_date() -> bool:
    """Return whether the journal, and the bucket if there is one, were up to date within the last five seconds."""
    with suppress(web.WebError):
        status = json.loads(web.call(f"http://{LOCALHOST}:{_METRICS_PORT}/status", 5.0))
        age = status["offsite"]["age"] if status["offsite"] else status["log_lag"]
        return age is not None and age < 5
    return False
