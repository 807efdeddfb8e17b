"""The loss of the whole deployment, after which only the copy in a bucket has the count."""

import json
import random
import signal
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from chaos import processes
from chaos.clients import incrementing
from chaos.history import Answer, answered
from chaos.system import Bucket, System, copy_project, python_of
from local.garage import BUCKET, REGION, running_garage
from tools import commands
from tools.waiting import TIMEOUT, wait_for

# Seconds of increments that may be lost with the deployment.
MAX_LOST = 10.0

# Range of seconds for which clients count before the loss. It must exceed MAX_LOST, because otherwise losing all their
# increments would still meet the goal. The duration is random, so that the loss can happen anywhere between two
# uploads.
_COUNTING_TIME = (12.0, 15.0)

# The name of a counter that is incremented only before the loss, so that its total afterwards is exactly the restored
# total. The other clients can't reliably observe their restored total, because their first requests after the loss may
# time out.
WITNESS = "witness"


@contextmanager
def with_bucket(system: System) -> Iterator[System]:
    """Give the deployment a new bucket while the block runs. Raises CommandError.

    The bucket's server runs on this machine, outside the cluster.
    """
    with (
        tempfile.TemporaryDirectory() as folder,
        running_garage(Path(folder, "garage"), str(system.layout.gateway)) as server,
    ):
        settings = {
            "offsiteUrl": f"s3://{BUCKET}/chaos",
            "offsiteEndpoint": server.endpoint,
            "offsiteRegion": REGION,
            "offsiteAccessKeyId": server.access_key_id,
            "offsiteSecretAccessKey": server.secret_access_key,
        }
        project = copy_project(system.project, Path(folder, "project"), system.target.config.stack, settings)
        deploy(system, project)
        _wait_for_copy(system)
        yield replace(system, bucket=Bucket(server, project))
        deploy(system, system.project)


def deploy(system: System, project: Path) -> None:
    """Do what `make up` does in a project's folder."""
    options = f"--cluster={system.layout.name}", f"--stack={system.target.config.stack}"
    commands.run([python_of(project), "-m", "ops.stack", "up", *options], cwd=project)


def _wait_for_copy(system: System) -> None:
    """Wait until `/status` says that the bucket has caught up."""

    def is_current() -> bool:
        offsite = system.get_json("/status")["backup"]["offsite"]
        return bool(offsite and not offsite["problem"] and offsite["age"] is not None and offsite["age"] < MAX_LOST)

    wait_for("a current copy in the bucket", is_current)


def lose_cluster(system: System, outage: float = 0) -> float:
    """Delete both namespaces abruptly, and redeploy the stack. Return how many seconds of increments were lost.

    `outage`: if set, the bucket is first unavailable for this many seconds. The namespaces are then deleted as soon as
    the backup service has caught up with its uploads.
    """
    assert system.bucket is not None, "call this in `with_bucket`"
    with incrementing(system, 1, path=f"/increment/{WITNESS}") as answers:
        if outage:
            system.bucket.server.stop()
            time.sleep(outage)
            system.bucket.server.start()
            _wait_for_copy(system)
        else:
            time.sleep(random.uniform(*_COUNTING_TIME))
        delete_namespaces(system)
    deploy(system, system.bucket.project)
    restored = wait_for("the restored total", lambda: system.get_json(f"/fetch/{WITNESS}"))
    return seconds_lost(answered(answers), restored["value"])


def seconds_lost(values: Sequence[Answer], restored_total: int) -> float:
    """Return the seconds between the last value that the restored total includes and the client's last value."""
    kept = [answer for answer in values if answer.value <= restored_total]
    return values[-1].ended_at - (kept[-1].ended_at if kept else values[0].sent_at)


def delete_namespaces(system: System) -> None:
    """Delete both namespaces, and wait until their volumes are gone. Pods get no chance to save or upload data."""
    parts = (system, system.nfs)
    namespaces = [part.namespace for part in parts]
    folders = [
        Path(volume["spec"]["local"]["path"])
        for volume in json.loads(system.kubectl("get", "pv", "--output=json"))["items"]
        if "local" in volume["spec"] and volume["spec"]["claimRef"]["namespace"] in namespaces
    ]
    # Freeze the processes first, so that Kubernetes can neither restart them nor shut them down gracefully.
    with processes.stopped(system, *(pod for part in parts for pod in part.pods()), then=signal.SIGKILL):
        system.kubectl("delete", "namespace", *namespaces, "--wait=false")
        for part in parts:
            part.kubectl("delete", "pods", "--all", "--grace-period=0", "--force", "--wait=false")
    system.kubectl("delete", "namespace", *namespaces, "--ignore-not-found", f"--timeout={TIMEOUT:.0f}s")
    wait_for("the volumes' folders deleted", lambda: not any(folder.exists() for folder in folders))
