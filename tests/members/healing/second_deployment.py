"""A second deployment, as on another cluster. It has its own process and networks, and shares only the bucket."""

import json
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.members.healing.deployment import PROGRAMS, Deployment, isolate
from tests.members.healing.steps import count_each, wait_until_uploaded

# The address of this process's end of the link to the second deployment. The bucket's server listens there.
SHARED_HOST = "10.98.0.1"

_NETWORK = "second"


def make_link():
    """Make the network of the second deployment, from which it reaches SHARED_HOST."""
    for command in (
        f"netns add {_NETWORK}",
        f"link add shared type veth peer name shared netns {_NETWORK}",
        f"address add {SHARED_HOST}/24 dev shared",
        "link set shared up",
        f"-n {_NETWORK} address add 10.98.0.2/24 dev shared",
        f"-n {_NETWORK} link set shared up",
    ):
        subprocess.run(["ip", *command.split()], check=True)


def count_elsewhere(backup_variables, **increments):
    """Deploy with these variables, increment each counter so many times, and destroy the deployment again.

    Returns the last value of each counter, and the count epoch. This works once.
    """
    isolated = ["nsenter", f"--net=/run/netns/{_NETWORK}", "unshare", "--mount", "--pid", "--fork", "--kill-child"]
    command = [*isolated, "--mount-proc", sys.executable, "-m", __name__, json.dumps([backup_variables, increments])]
    return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)


def main():
    backup_variables, increments = json.loads(sys.argv[1])
    folder = Path(tempfile.mkdtemp(prefix="second-"))
    isolate(PROGRAMS, folder)
    deployment = Deployment(folder, **backup_variables)
    values, count_epoch = count_each(**increments)
    if "OFFSITE_READ_ONLY" in backup_variables:
        deployment.take_snapshot()  # a backup that writes has begun to upload by then, as it has had several passes
        assert (deployment.bucket()["read_only"], deployment.bucket()["problem"]) == (True, None)
    else:
        wait_until_uploaded(deployment)
    deployment.stop_controller()
    print(json.dumps([values, count_epoch]))


if __name__ == "__main__":
    main()
