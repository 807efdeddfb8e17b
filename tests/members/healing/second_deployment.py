"""A second deployment, as on another cluster. It has its own process and networks, and shares only the bucket."""

import json
import math
import os
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

from prometheus_client.parser import text_string_to_metric_families

from service.holds import HoldReason
from service.web import call
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.healing.deployment import BACKUP_METRICS_URL, PROGRAMS, Deployment, isolate
from tests.members.healing.steps import ENDPOINTS, count_each, operator_with_backup, wait_until_uploaded
from tests.members.holds import assert_hold, resume
from tests.members.load import running_replicas

# The address of this process's end of the link to the second deployment. The bucket's server listens there.
SHARED_HOST = "10.98.0.1"

_NETWORK = "second"


def make_link():
    """Create the second deployment's network namespace, with a link to SHARED_HOST."""
    for command in (
        f"netns add {_NETWORK}",
        f"link add shared type veth peer name shared netns {_NETWORK}",
        f"address add {SHARED_HOST}/24 dev shared",
        "link set shared up",
        f"-n {_NETWORK} address add 10.98.0.2/24 dev shared",
        f"-n {_NETWORK} link set shared up",
    ):
        subprocess.run(["ip", *command.split()], check=True)


class _Steps:
    """The steps that a scenario can run in the second deployment."""

    def __init__(self, deployment):
        self._deployment = deployment

    def assert_hold(self, reason):
        with running_replicas(ENDPOINTS, count=1, timeout=TIMEOUT) as [running]:
            assert_hold(running, HoldReason(reason))

    def assert_awaits_resume(self):
        """Check that counting is on hold, and that the missing uploads fire no alert."""
        self.assert_hold(HoldReason.LOSS)
        wait_until(lambda: self._deployment.bucket().get("awaits_resume"), "backup waits for the resume")
        self._deployment.take_snapshot()  # takes long enough that a resumed backup service would have uploaded
        bucket = self._deployment.bucket()
        assert (bucket["age"], bucket["problem"]) == (None, None)
        families = text_string_to_metric_families(call(BACKUP_METRICS_URL, TIMEOUT).decode())
        samples = {sample.name: sample for family in families for sample in family.samples}
        assert math.isnan(samples["backup_offsite_age_seconds"].value)
        assert samples["backup_offsite_problem"].labels == {"reason": "none"}

    def wait_for_other_increments(self):
        """Wait until the backup service has found increments in the bucket that came after this deployment's data."""

        def counted_until():
            return (self._deployment.bucket().get("takeover") or {}).get("counted_until")

        wait_until(counted_until, "backup finds the other deployment's increments")

    def resume(self):
        """Check that counting is on hold after a loss, and resume it. Returns the `time.monotonic` of the resume."""
        with running_replicas(ENDPOINTS, count=1, timeout=TIMEOUT) as [running]:
            assert_hold(running, HoldReason.LOSS)
            resume(running)
            return time.monotonic()

    def raise_and_resume(self, reason, **highest):
        """Run the commands `raise` and `resume --yes`. Returns the exit code and the output of `resume`."""
        with operator_with_backup() as operator:
            assert operator.raise_all(highest)[0] == 0
            exit_code, output = operator.run("resume", "--yes", f"--reason={reason}")
        print(output)
        return exit_code, output

    def count(self, **increments):
        """Call `count_each`, and wait for the upload."""
        result = count_each(**increments)
        if "OFFSITE_READ_ONLY" in self._deployment.backup_variables:
            self._deployment.take_snapshot()  # takes long enough that a writable backup service would have uploaded
            bucket = self._deployment.bucket()
            assert (bucket["read_only"], bucket["problem"]) == (True, None)
        else:
            wait_until_uploaded(self._deployment)
        return result

    def restart_backup(self):
        self._deployment.restart_backup()


class _RemoteSteps:
    """Has the methods of `_Steps`, and runs them in the second deployment's process."""

    def __init__(self, process):
        self._process = process

    def __getattr__(self, name):
        def run(**arguments):
            print(json.dumps([name, arguments]), file=self._process.stdin, flush=True)
            line = self._process.stdout.readline()
            assert line, f"the second deployment has failed in the step {name}"
            return json.loads(line)

        return run


@contextmanager
def second_deployment(backup_variables):
    """Run a deployment with these backup service variables, and yield its `_Steps`. A scenario can do this once."""
    isolated = ["nsenter", f"--net=/run/netns/{_NETWORK}", "unshare", "--mount", "--pid", "--fork", "--kill-child"]
    command = [*isolated, "--mount-proc", sys.executable, "-m", __name__, json.dumps(backup_variables)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield _RemoteSteps(process)
    assert process.returncode == 0


def count_elsewhere(backup_variables, **increments):
    """Start a `second_deployment`, resume it, make these increments in it, and destroy it."""
    with second_deployment(backup_variables) as second:
        second.resume()
        return second.count(**increments)


def main():
    results = os.fdopen(os.dup(sys.stdout.fileno()), "w")
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())  # a replica's process logs to stdout
    folder = Path(tempfile.mkdtemp(prefix="second-"))
    isolate(PROGRAMS, folder)
    deployment = Deployment(folder, **json.loads(sys.argv[1]))
    steps = _Steps(deployment)
    for name, arguments in map(json.loads, sys.stdin):
        print(json.dumps(getattr(steps, name)(**arguments)), file=results, flush=True)
    deployment.stop_controller()


if __name__ == "__main__":
    main()
