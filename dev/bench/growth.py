"""The cost of an increment as the system grows. Only one quantity grows at a time; the others stay as deployed."""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from bench.load import Load, cpu_seconds, run_load
from bench.ratio import Ratio
from chaos.faults import resize
from chaos.system import System
from tools.waiting import wait_for

CONNECTIONS = 50


@dataclass(frozen=True)
class Cost:
    """The results at one size.

    Attributes:
        load: The load's results in the round with the median rate.
        cpu_ms: The CPU time that all pods together needed for an increment in that round, in milliseconds.
        speed: The rate as a multiple of the rate at the curve's first size.
    """

    load: Load
    cpu_ms: float
    speed: Ratio


# For each quantity that grows, the results at each size.
Curves = dict[str, dict[int, Cost]]


def measure_growth(system: System, baseline_url: str, rounds: int, seconds: int) -> Curves:
    """Measure each size of each curve, in several rounds of `seconds` each.

    Changing the size takes minutes, in which the machine's speed drifts. So each run is followed by one of the baseline
    program, and sizes are compared by their rates relative to that run.
    """

    def measure(connections: int = CONNECTIONS, path: str = "/increment", counters: int = 1) -> Cost:
        runs = [measure_once(connections, path, counters) for _ in range(rounds)]
        load, cpu_ms, _ = sorted(runs, key=lambda run: run[0].rate)[rounds // 2]
        return Cost(load, cpu_ms, Ratio([relative_rate for *_, relative_rate in runs]))

    def measure_once(connections: int, path: str, counters: int) -> tuple[Load, float, float]:
        before = cpu_seconds(system.layout)
        load = run_load(system.address + path, connections, seconds, counters=counters)
        used = sum(time - before.get(process, 0) for process, time in cpu_seconds(system.layout).items())
        cpu_ms = 1000 * used / (load.rate * seconds) if load.rate else math.nan
        return load, cpu_ms, load.rate / run_load(baseline_url, CONNECTIONS, seconds).rate

    def curve(name: str, sizes: Sequence[int], measure_at: Callable[[int], Cost]) -> None:
        first_rate = 0.0
        for size in sizes:
            cost = measure_at(size)
            first_rate = first_rate or cost.speed.median
            speed = Ratio([relative_rate / first_rate for relative_rate in cost.speed.values])
            curves.setdefault(name, {})[size] = replace(cost, speed=speed)
            print(f"{size:,} {name}: {speed} times as fast as {sizes[0]:,}, {cost.cpu_ms:.2f} ms of CPU", flush=True)

    def with_replicas(replicas: int) -> Cost:
        _scale(system, replicas)
        return measure()

    def with_members(members: int) -> Cost:
        resize(system, members)
        return measure()

    def with_counters(counters: int) -> Cost:
        _run_script(system, _WRITE_KEYS, "n/orders-", str(counters))
        return measure(path="/increment/orders-NUMBER", counters=counters)

    def with_keys(keys: int) -> Cost:
        _run_script(system, _WRITE_KEYS, "k", str(keys))
        return measure()

    _run_script(system, _DELETE_RESULTS)  # earlier runs with idempotency keys have stored them
    curves: Curves = {}
    curve("connections", (50, 1000, 2500), measure)
    # These two curves end with the deployed size, which the later curves need.
    curve("replicas", (1, 6, 3), with_replicas)
    curve("members", (1, 5, 3), with_members)
    curve("counters", (1, 1000, 100_000), with_counters)
    curve("stored keys", (1, 100_000, 1_000_000), with_keys)
    return {name: dict(sorted(costs.items())) for name, costs in curves.items()}


def _scale(system: System, replicas: int) -> None:
    """Set the number of the counter's replicas, and wait until all of them get requests."""
    system.kubectl("scale", "deployment/counter-deployment", f"--replicas={replicas}")
    system.kubectl("rollout", "status", "deployment/counter-deployment", "--timeout=300s")

    def all_respond() -> bool:
        return len({system.get_json("/static")["pod"] for _ in range(10 * replicas)}) == replicas

    wait_for(f"responses from {replicas} replicas", all_respond)


_CONNECT = """
import os, sys
from backup.settings import Settings
from etcd.endpoints import read_settings
from etcd.member import MemberClient
from etcd.operations import delete_prefix, put
from aetcd.rpc import RequestOp, TxnRequest
member = MemberClient(read_settings(Settings, os.environ).etcd_endpoints[0], timeout=30)
"""

# Deletes the results in slices, because etcd times out if one transaction deletes hundreds of thousands of keys.
_DELETE_RESULTS = """
bounds = [b"k" + bytes([byte]) for byte in range(256)] + [b"l"]
for start, end in zip(bounds, bounds[1:]):
    member.transact(TxnRequest(success=[RequestOp(request_delete_range={"key": start, "range_end": end})]))
"""

# Replaces all etcd keys that have a prefix with a number of new ones. The keys of results have their real length.
# Totals must be deleted first, because the replicas would undo a smaller total during the measurement.
_WRITE_KEYS = """
prefix, number = sys.argv[1], int(sys.argv[2])
member.transact(TxnRequest(success=[delete_prefix(prefix.encode())]))
names = [f"{prefix}{one}" if prefix != "k" else f"k{one:015}" for one in range(1, number + 1)]
for first in range(0, number, 100):
    member.transact(TxnRequest(success=[put(name.encode(), b"1") for name in names[first : first + 100]]))
"""


def _run_script(system: System, script: str, *arguments: str) -> None:
    """Run a script in the backup service's pod, which has access to etcd. The script can use the client `member`."""
    system.kubectl("exec", "deployment/etcd-backup", "--", "python", "-c", _CONNECT + script, *arguments)
