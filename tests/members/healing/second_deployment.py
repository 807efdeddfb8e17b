"""A second deployment, as on another cluster. It has its own process and networks, and shares only the bucket."""

import json
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path

from tests.members.healing.deployment import PROGRAMS, Deployment, isolate
from tests.members.healing.steps import count_each, end_hold, wait_until_uploaded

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


@contextmanager
def second_deployment(backup_variables, *, is_first=False):
    """Run a deployment with these backup service variables during the block. A scenario can call this only once.

    The deployment must begin on hold, and is then resumed, unless it `is_first`, with an empty bucket.

    Yields a function that increments counters, and waits for the upload. Its keyword arguments give the number of
    increments for each counter. It returns each counter's last value, and the count epoch.
    """
    isolated = ["nsenter", f"--net=/run/netns/{_NETWORK}", "unshare", "--mount", "--pid", "--fork", "--kill-child"]
    command = [*isolated, "--mount-proc", sys.executable, "-m", __name__, json.dumps([backup_variables, is_first])]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:

        def count_and_upload(**increments):
            print(json.dumps(increments), file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())

        yield count_and_upload
    assert process.returncode == 0


def count_elsewhere(backup_variables, **increments):
    """Start a `second_deployment`, make these increments in it, and destroy it."""
    with second_deployment(backup_variables) as count_and_upload:
        return count_and_upload(**increments)


def main():
    backup_variables, is_first = json.loads(sys.argv[1])
    folder = Path(tempfile.mkdtemp(prefix="second-"))
    isolate(PROGRAMS, folder)
    deployment = Deployment(folder, **backup_variables)
    if not is_first:
        end_hold({})
    for line in sys.stdin:
        result = count_each(**json.loads(line))
        if "OFFSITE_READ_ONLY" in backup_variables:
            deployment.take_snapshot()  # takes long enough that a writable backup service would have uploaded
            assert (deployment.bucket()["read_only"], deployment.bucket()["problem"]) == (True, None)
        else:
            wait_until_uploaded(deployment)
        print(json.dumps(result), flush=True)
    deployment.stop_controller()


if __name__ == "__main__":
    main()
