"""Control groups, to find, measure and kill all processes of a cluster.

A process can leave its parent, its session and its terminal, but not its control group. So the processes below the
cluster's group are exactly the cluster's processes. Both cgroup v1 and v2 are supported
(https://docs.kernel.org/admin-guide/cgroup-v1/, https://docs.kernel.org/admin-guide/cgroup-v2.html).
"""

import contextlib
import os
import signal
from pathlib import Path

from tools.waiting import wait_for

KILL_TIMEOUT = 20.0


def hierarchies() -> list[Path]:
    """Return the folders where control groups are mounted: one for each v1 controller, the root of v2, or both."""
    mounts = [line.split()[1:3] for line in Path("/proc/mounts").read_text(encoding="utf-8").splitlines()]
    return [Path(mount_point) for mount_point, kind in mounts if kind in ("cgroup", "cgroup2")]


def create(group: str) -> None:
    """Create the group in every hierarchy, so that processes can run in it, and containers in groups below it."""
    for folder in hierarchies():
        for part in Path(group).parts:
            _enable_controllers(folder)
            folder = folder / part
            folder.mkdir(exist_ok=True)
            _inherit_cpuset(folder)


def _enable_controllers(folder: Path) -> None:
    """Enable all controllers for child groups. The kubelet needs them, and cgroup v2 does not enable them."""
    available = folder / "cgroup.controllers"
    if available.exists():
        for name in available.read_text(encoding="utf-8").split():
            with contextlib.suppress(OSError):  # some can't be enabled; the kubelet says so if it needs them
                (folder / "cgroup.subtree_control").write_text(f"+{name}", encoding="utf-8")


def _inherit_cpuset(folder: Path) -> None:
    """Copy the parent's cpuset. In cgroup v1, a new cpuset has no CPUs or memory nodes, so nothing can run in it."""
    for name in ("cpuset.cpus", "cpuset.mems"):
        file = folder / name
        if (
            file.exists()
            and not (folder / "cgroup.controllers").exists()
            and not file.read_text(encoding="utf-8").strip()
        ):
            file.write_text((folder.parent / name).read_text(encoding="utf-8"), encoding="utf-8")


def process_ids(group: str) -> set[int]:
    """Return the IDs of all processes in the group and below it."""
    pids: set[int] = set()
    for folder in _folders(group):
        with contextlib.suppress(OSError):  # the group went away while it was read
            pids.update(map(int, (folder / "cgroup.procs").read_text(encoding="utf-8").split()))
    return pids - {0}  # 0 stands for a process that this PID namespace can't see


def memory(group: str) -> int:
    """Return how many bytes of memory the group's processes use (the sum of their proportional set sizes, PSS)."""
    total = 0
    for pid in process_ids(group):
        with contextlib.suppress(OSError):  # the process has exited
            lines = Path(f"/proc/{pid}/smaps_rollup").read_text(encoding="utf-8").splitlines()
            total += sum(int(line.split()[1]) << 10 for line in lines if line.startswith("Pss:"))
    return total


def kill(group: str) -> None:
    """Kill every process in the group, including those that start meanwhile.

    Raises CommandError if any process does not exit in time.
    """

    def have_ended() -> bool:
        pids = process_ids(group)
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        return not pids

    wait_for(f"all processes in control group {group} have exited", have_ended, KILL_TIMEOUT)


def remove(group: str) -> None:
    """Remove a group without processes, the groups below it, and its parent if that is then empty."""
    for folder in sorted(_folders(group), reverse=True):
        folder.rmdir()
    for root in hierarchies():
        with contextlib.suppress(OSError):  # the parent still contains another cluster's group
            (root / group).parent.rmdir()


def _folders(group: str) -> list[Path]:
    return [Path(path) for root in hierarchies() for path, _, _ in os.walk(root / group)]
