"""The cluster's daemons. Each runs detached, with its own control group and log file.

A daemon is restarted whenever it exits, because many of these programs rely on a supervisor to do so.
"""

import shlex
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from ha_counter.errors import CommandError
from local.layout import Layout
from local.machine import cgroups
from tools.commands import run
from tools.waiting import wait_for

START_TIMEOUT = 120.0
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def group(layout: Layout, name: str) -> str:
    return f"{layout.cgroup}/daemons/{name}"


def log_file(layout: Layout, name: str) -> Path:
    return layout.logs / f"{name}.log"


def require_running(layout: Layout) -> None:
    """Raise CommandError if the cluster is stopped, because its addresses may then be routed to other machines."""
    if not cgroups.process_ids(layout.cgroup):
        start = f".venv/bin/python -m local --cluster {layout.name} up"
        raise CommandError(f"cluster {layout.name!r} is not up; start it with `{start}`")


def started(layout: Layout) -> list[str]:
    """Return the names of all daemons that were started since the cluster was last stopped."""
    return sorted({folder.name for root in cgroups.hierarchies() for folder in (root / group(layout, "")).glob("*/")})


def start(
    layout: Layout, programs: Mapping[str, Sequence[object]], *, prefix: Sequence[str] = (), mounts: Sequence[str] = ()
) -> None:
    """Start the programs (name -> command) of one machine, unless all of them are running.

    `prefix` is a command prefix that enters the machine's network namespace. `mounts` are shell commands that mount
    folders. The mounts are visible only to these programs, and disappear when the programs exit.
    """
    groups = [group(layout, name) for name in programs]
    if all(map(cgroups.process_ids, groups)):
        return
    for group_path in groups:
        cgroups.kill(group_path)
        cgroups.create(group_path)
    layout.logs.mkdir(parents=True, exist_ok=True)
    lines = [
        "set -e",
        # The kubelet mounts NFS with `python -m`, which imports from the working directory first. If that were this
        # checkout, a later `make up` in another checkout would mix the modules of both.
        "cd /",
        "mount --make-rshared /",
        *mounts,
        *(_restart_loop(layout, *program) for program in programs.items()),
    ]
    command = [*prefix, "unshare", "--mount", "setsid", "--wait", "sh", "-c", "\n".join(lines)]
    run(command, env={"PATH": PATH})


def _restart_loop(layout: Layout, name: str, command: Sequence[object]) -> str:
    """Return shell code that runs a program in the background, and restarts it when it exits.

    The shell itself enters the control group, so none of the program's children can start outside of it.
    """
    entries = " ".join(f"{root / group(layout, name)}/cgroup.procs" for root in cgroups.hierarchies())
    program = shlex.join(map(str, command))
    return f"""\
(
  for entry in {entries}; do echo 0 > $entry; done
  while true; do {program} || echo "exit code $?"; sleep 1; done
) < /dev/null >> {log_file(layout, name)} 2>&1 &"""


def wait_until(layout: Layout, description: str, condition: Callable[[], object]) -> None:
    """Wait until a condition holds. Raises CommandError that names the logs' folder if that takes too long."""
    wait_for(f"{description}; the logs are in {layout.logs}", condition, START_TIMEOUT)
