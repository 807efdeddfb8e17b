"""Simulated pod crashes and hangs, caused by sending SIGKILL or SIGSTOP to a pod's processes from the host."""

import contextlib
import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from chaos.system import Pod, System
from ha_counter.errors import CommandError
from local.machine import cgroups


def kill(system: System, pod: Pod) -> None:
    """Kill a pod's processes, as if it crashed. Raises CommandError if it has none."""
    _signal(of_pod(system, pod), signal.SIGKILL)


@contextmanager
def stopped(system: System, *pods: Pod, then: signal.Signals = signal.SIGCONT) -> Iterator[None]:
    """Freeze the pods' processes while the block runs. Raises CommandError if a pod has no processes.

    After the block, the processes receive the signal given in `then`.
    """
    processes = [process for pod in pods for process in of_pod(system, pod)]
    try:
        _signal(processes, signal.SIGSTOP)
        yield
    finally:
        _signal(processes, then)


def of_pod(system: System, pod: Pod) -> list[int]:
    """Return the IDs of the processes in a pod's containers, except for the pause container."""
    processes = []
    for pid in cgroups.process_ids(system.layout.cgroup):
        folder = Path("/proc", str(pid))
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the process has exited
            is_of_pod = pod["metadata"]["uid"] in (folder / "cgroup").read_text(encoding="utf-8")
            if is_of_pod and "pause" not in (folder / "cmdline").read_text(encoding="utf-8"):
                processes.append(pid)
    if not processes:
        raise CommandError(f"pod {pod['metadata']['name']} has no processes")
    return processes


def _signal(processes: list[int], number: signal.Signals) -> None:
    for process in processes:
        with contextlib.suppress(ProcessLookupError):  # the process has already exited
            os.kill(process, number)
