"""A replica in a process of its own, which serves HTTP like a deployed one."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import requests

from tests.app.environments import COUNTER
from tests.members.cluster import Cluster, wait_until
from tests.ports import unused_port

APP = Path(__file__).parents[2] / "app"


@contextmanager
def replica_process(cluster: Cluster, app: Path = APP, token: str = "", **variables: str) -> Iterator[str]:
    """Run a replica during the block, and yield its URL. `app` is the folder with the code of the release to run.

    If the environment `variables` include clients, `token` must allow reading the counter without a name.
    """
    port = variables.get("PORT") or unused_port()
    environment = {
        **os.environ,
        **COUNTER,
        "PYTHONPATH": str(app),
        "ETCD_ENDPOINTS": ",".join(f"http://{endpoint.host}:{endpoint.port}" for endpoint in cluster.endpoints),
        "MY_POD_IP": "127.0.0.1",
        "PORT": str(port),
        "PEER_PORT": str(unused_port()),
        "METRICS_PORT": str(unused_port()),
        **variables,
    }
    url = f"http://127.0.0.1:{port}"
    with subprocess.Popen([sys.executable, "-m", "counter"], env=environment) as process:
        try:
            wait_until(lambda: process.poll() is not None or _can_count(url, token), "the replica can count")
            assert process.poll() is None, "the replica has exited"
            yield url
        finally:
            process.kill()


def _can_count(url: str, token: str) -> bool:
    """Return whether a replica can read totals. It needs a receipt for that, as it does to count."""
    try:
        return requests.get(f"{url}/fetch", headers={"Authorization": f"Bearer {token}"}, timeout=5).ok
    except requests.RequestException:
        return False
