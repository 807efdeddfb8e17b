"""Crashes and hangs of pods: this machine kills or stops their processes."""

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
    """Stop the processes of pods while the block runs, so that the pods hang. Raises CommandError if one has none.

    They get the signal `then` after the block.
    """
    processes = [process for pod in pods for process in of_pod(system, pod)]
    try:
        _signal(processes, signal.SIGSTOP)
        yield
    finally:
        _signal(processes, then)


def of_pod(system: System, pod: Pod) -> list[int]:
    """Return the IDs of the processes in a pod's containers, without the one that only holds the pod's namespaces."""
    processes = []
    for pid in cgroups.process_ids(system.layout.cgroup):
        folder = Path("/proc", str(pid))
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended
            is_of_pod = pod["metadata"]["uid"] in (folder / "cgroup").read_text(encoding="utf-8")
            if is_of_pod and "pause" not in (folder / "cmdline").read_text(encoding="utf-8"):
                processes.append(pid)
    if not processes:
        raise CommandError(f"pod {pod['metadata']['name']} has no processes")
    return processes


def _signal(processes: list[int], number: signal.Signals) -> None:
    for process in processes:
        with contextlib.suppress(ProcessLookupError):  # it has ended by itself
            os.kill(process, number)
