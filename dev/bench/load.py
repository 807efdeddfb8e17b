"""Load from wrk, and the CPU time that it costs the pods."""

import os
import subprocess
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from ha_counter.errors import CommandError
from local.layout import Layout
from local.machine import cgroups
from service.sockets import raise_open_file_limit

SCRIPT = Path(__file__).with_name("wrk.lua")

# Seconds after which wrk gives up on a request. This is long because two hundred clients may wait for one lock.
REQUEST_TIMEOUT = 30


@dataclass(frozen=True)
class Load:
    """Results of wrk: increments per second, and the median and 99th percentile of the latency, in milliseconds."""

    rate: float
    median: float
    p99: float
    errors: float = 0  # responses with a status of 400 or more


def run_load(
    url: str, connections: int, seconds: int, *, counters: int = 1000, keys: str = "", token: str = ""
) -> Load:
    """Increment for `seconds` on this many connections, each with one request at a time.

    NUMBER in the URL is replaced with a number up to `counters`. If `keys` is set, each request has an Idempotency-Key
    with that prefix. If `token` is set, each request has that bearer token.
    """
    # If its limit of open files is too low, wrk silently uses fewer connections.
    raise_open_file_limit()
    # One thread is enough to saturate the servers, and leaves the other CPUs to them.
    options = ["--threads=1", f"--connections={connections}", f"--duration={seconds}s", f"--timeout={REQUEST_TIMEOUT}s"]
    options += [f"--header=Authorization: Bearer {token}"] if token else []
    command = ["wrk", *options, f"--script={SCRIPT}", url, "--", str(counters), *([keys] if keys else [])]
    completed = subprocess.run(command, stdout=subprocess.PIPE, encoding="utf-8", check=False)
    try:
        return Load(*map(float, completed.stdout.splitlines()[-1].split()))
    except (IndexError, ValueError, TypeError) as error:
        raise CommandError(f"wrk failed: {completed.stdout}") from error


def cpu_seconds(layout: Layout) -> dict[int, float]:
    """Return how many seconds of CPU time each process of a pod has used."""
    seconds_by_process = {}
    for process in cgroups.process_ids(f"{layout.cgroup}/pods"):
        with suppress(OSError):  # the process has exited
            user, system = Path(f"/proc/{process}/stat").read_text(encoding="utf-8").rpartition(")")[2].split()[11:13]
            seconds_by_process[process] = (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")
    return seconds_by_process
