"""Measure how fast the counter is, on a local cluster that is created for it and destroyed afterwards.

The reference is the counter in the cluster, with an Idempotency-Key for each request. It is compared with:

- a baseline: a Go program next to its own etcd. It commits all waiting increments with one put, and has none of the
  safeguards that make the count exact
- the counter without keys, also as `make run` starts it, without pods and TLS
- a lock for each request, the usual recipe for counting in etcd
- PostgreSQL and Redis, each behind the same Falcon app, with an event loop and an async driver

Then each database is killed under load, and the values that clients received are checked. Next, connections, replicas,
members, counters and keys grow, one after the other. Finally, without the cluster, it measures the costs of tokens, of
a bucket, and of a neighbor that retries old keys.

One machine runs the programs and generates the load, so it should do nothing else meanwhile. The results are ratios of
adjacent runs, each with its median and its range.
"""

import os
import sys
import uuid
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import product, zip_longest
from pathlib import Path
from statistics import median

from bench import baselines, picture
from bench.growth import measure_growth
from bench.load import REQUEST_TIMEOUT, run_load
from bench.offsite import measure_offsite
from bench.old_keys import measure_old_keys
from bench.ratio import Ratio
from bench.tokens import measure_tokens
from chaos import processes
from chaos.clients import incrementing
from chaos.faults import leader
from chaos.history import answered, examine, longest_gap
from chaos.system import Pod, System, temporary_system
from ha_counter.errors import CommandError
from tools.arguments import Parser
from tools.ports import LOCALHOST
from tools.waiting import wait_for

RESULTS = Path(__file__).with_name("results")
CONNECTIONS = (1, 3, 50, 200)


@dataclass(frozen=True)
class Target:
    """A program that is put under load."""

    name: str
    port: int = 0  # its node port, or 0 for the counter
    path: str = "/increment"
    keyed: bool = False  # whether each request has an Idempotency-Key
    database: str = "etcd"  # the workload that keeps its count, or "" if the target runs outside of the cluster


REFERENCE = Target("the counter, with an Idempotency-Key", keyed=True)
COUNTER = Target("the counter, without keys")
BASELINE = Target("the baseline", 30181, database="baseline")
STANDALONE = Target("the counter with `make run`, without keys", 19999, database="")
LOCK = Target("a lock for each request", 30181, "/lock/increment", database="baseline")
TARGETS = (
    BASELINE,
    STANDALONE,
    COUNTER,
    Target("PostgreSQL", 30182, database="postgres"),
    Target("Redis", 30183, database="redis"),
    LOCK,
)

# For each target and number of connections: its rate in each round, and the reference's rate in the adjacent run.
Pairs = dict[tuple[Target, int], list[tuple[float, float]]]


def main() -> int:
    parser = Parser(prog="python -m bench", description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="runs per measurement (default: %(default)s)")
    parser.add_argument("--seconds", type=int, default=5, help="seconds per run (default: %(default)s)")
    parser.add_argument(
        "--name",
        default=f"{datetime.now():%Y-%m-%d-%H%M}",
        help="name of the picture in dev/bench/results; `report` is the committed one (default: date and time)",
    )
    return parser.run(lambda arguments: _run(arguments.rounds, arguments.seconds, RESULTS / f"{arguments.name}.png"))


def _run(rounds: int, seconds: int, file: Path) -> None:
    if rounds < 1 or seconds < 1:
        raise CommandError(f"--rounds {rounds} --seconds {seconds}: both must be 1 or more")
    if os.getloadavg()[0] > (os.cpu_count() or 1) / 4:
        print("The machine is busy, which also affects the results.")
    with temporary_system("ha-counter-bench") as system:
        baselines.deploy(system)
        with baselines.standalone_counter(STANDALONE.port):
            pairs = measure_pairs(system, rounds, seconds)
        killed = {target: _kill_database(system, target) for target in (REFERENCE, *TARGETS) if target.database}
        print("\n".join(table(pairs, killed)))
        speedup = Ratio([reference / lock for lock, reference in pairs[LOCK, 50]])
        print(f"With keys and 50 connections, the counter is {speedup} times as fast as a lock.", flush=True)
        curves = measure_growth(system, _url(system, BASELINE), rounds, seconds)
    speeds = {target.name: {each: _speed(pairs[target, each]).median for each in CONNECTIONS} for target in TARGETS}
    picture.draw({REFERENCE.name: dict.fromkeys(CONNECTIONS, 1.0), **speeds}, curves, file)
    print(f"\nThe picture: {file}")
    print(f"With tokens, the counter is {measure_tokens(seconds)} times as fast as without.")
    print(f"With a bucket, the counter is {measure_offsite(seconds)} times as fast as without.")
    speed, errors = measure_old_keys(seconds)
    print(f"Beside old keys, a client counts {speed} times as fast as beside new ones, with {errors} errors.")
    for target in (REFERENCE, COUNTER):
        if not killed[target].startswith("exact"):
            raise CommandError(f"{target.name}, miscounted: {killed[target]}")


def measure_pairs(system: System, rounds: int, seconds: int) -> Pairs:
    """Measure each target right before or right after the reference. Two targets share one run of the reference."""

    def measure(target: Target, connections: int, number: int) -> float:
        keys = uuid.uuid4().hex if target.keyed else ""
        rate = run_load(_url(system, target), connections, seconds, keys=keys).rate
        print(f"round {number} of {rounds}, {connections} connections, {target.name}: {rate:,.0f}/s", flush=True)
        if target == LOCK:
            # Requests that still wait for the lock would slow down the next run. This one is queued behind them.
            wait_for("the lock is free", lambda: system.in_namespace("bench", LOCK.port).get_json(LOCK.path))
        return rate

    pairs: Pairs = {}
    for number, connections in product(range(1, rounds + 1), CONNECTIONS):
        for before, after in zip_longest(TARGETS[::2], TARGETS[1::2]):
            order = [target for target in (before, REFERENCE, after) if target]
            rates = {target: measure(target, connections, number) for target in order}
            for target in filter(None, (before, after)):
                pairs.setdefault((target, connections), []).append((rates[target], rates[REFERENCE]))
    return pairs


def _url(system: System, target: Target) -> str:
    return f"http://{system.addresses[0] if target.database else LOCALHOST}:{target.port or system.port}{target.path}"


def _kill_database(system: System, target: Target) -> str:
    """Kill the program that keeps a target's count while clients increment.

    Return whether the count is exact, and the longest time without a value.
    """
    target_system = system.in_namespace("bench", target.port) if target.port else system
    system.wait_until_healthy()  # the previous target may have lost a member
    pod: Pod = target_system.pods(target.database)[0] if target.port else leader(system)
    fetch = target.path.replace("increment", "fetch")
    before = target_system.fetch_total(fetch)
    clients = 20
    keyed = clients if target.keyed else 0
    with incrementing(target_system, clients, keyed=keyed, path=target.path, timeout=REQUEST_TIMEOUT) as answers:
        wait_for("increments", lambda: len(answered(answers)) > 100)
        processes.kill(target_system, pod)
        enough = len(answered(answers)) + 100
        wait_for("increments again", lambda: len(answered(answers)) > enough)
    problems = examine(answers, before, target_system.fetch_total(fetch)).problems
    result = f"{'; '.join(problems) or 'exact'}, after {longest_gap(answers):.1f} s"
    print(f"{target.name}, killed: {result}", flush=True)
    return result


def table(pairs: Pairs, killed: dict[Target, str]) -> list[str]:
    """Return a table by connections, with the reference's rates, and the other rates as multiples of them."""

    def reference_cell(connections: int) -> str:
        rates = {reference for target in TARGETS for _, reference in pairs[target, connections]}
        return f"{median(rates):,.0f}/s ({min(rates):,.0f} to {max(rates):,.0f})"

    def row(cells: Sequence[str]) -> str:
        return f"| {' | '.join(cells)} |"

    head = ["connections", *map(str, CONNECTIONS), "after `kill -9`"]
    rows = [[REFERENCE.name, *map(reference_cell, CONNECTIONS), killed[REFERENCE]]]
    for target in TARGETS:
        rows.append([target.name, *(str(_speed(pairs[target, each])) for each in CONNECTIONS), killed.get(target, "")])
    return [row(head), row(["---"] * len(head)), *map(row, rows)]


def _speed(pairs: Sequence[tuple[float, float]]) -> Ratio:
    return Ratio([rate / reference for rate, reference in pairs])


if __name__ == "__main__":
    sys.exit(main())
