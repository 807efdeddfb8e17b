"""Measure how fast the counter is, on a local cluster that is created for it and destroyed afterwards.

It is compared with:

- the limit: a program in Go next to its own etcd. It commits all waiting increments with one put, and nothing makes
  its count exact
- a lock for each request, the usual recipe for counting in etcd
- PostgreSQL and Redis, each behind the same Falcon app
- the counter as `make run` starts it, outside of the cluster: the difference is the cost of pods and TLS

Only the counter in the cluster uses TLS, as always. When the cluster is gone, the costs of tokens, of a bucket and of a
neighbor that repeats old keys are measured.

Then the program that keeps each count is killed under load, and the values that clients received are checked. At last,
connections, replicas, members, counters and keys grow, one after the other.

The same machine runs all of this, load included. So it should do nothing else meanwhile, and only the ratios say much.
"""

import os
import sys
import uuid
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from statistics import median

from bench import baselines, picture
from bench.growth import measure_growth
from bench.load import REQUEST_TIMEOUT, run_load
from bench.offsite import measure_offsite
from bench.old_keys import measure_old_keys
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
    port: int = 0  # its port on every node, or 0 for the counter
    path: str = "/increment"
    keyed: bool = False  # whether each request has an Idempotency-Key
    database: str = "etcd"  # the workload that keeps its count, or "" if the target runs outside of the cluster


COUNTER, LIMIT = Target("the counter"), Target("the limit", 30181, database="limit")
STANDALONE = Target("the counter, as `make run`", 19999, database="")
TARGETS = (
    LIMIT,
    STANDALONE,
    COUNTER,
    Target("the counter, with an Idempotency-Key each", keyed=True),
    Target("the counter, 1,000 of them at once", path="/increment/orders-NUMBER"),
    Target("a lock for each request", 30181, "/lock/increment", database="limit"),
    # These two need no etcd, which may still be busy with clients that waited for the lock.
    Target("PostgreSQL", 30182, database="postgres"),
    Target("Redis", 30183, database="redis"),
)

# Increments a second, round by round, for each target and number of connections.
Rates = dict[tuple[Target, int], list[float]]


def main() -> int:
    parser = Parser(prog="python -m bench", description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="how often each one is measured (default: %(default)s)")
    parser.add_argument("--seconds", type=int, default=5, help="seconds of each measurement (default: %(default)s)")
    parser.add_argument(
        "--name",
        default=f"{datetime.now():%Y-%m-%d-%H%M}",
        help="name of the picture in bench/results; `report` is the committed one (default: date and time)",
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
            rates = _compare(system, rounds, seconds)
        killed = {
            target: _kill_database(system, target)
            for target in TARGETS
            if target.database and not target.keyed and "NUMBER" not in target.path
        }
        print("\n".join(table(rates, killed)), flush=True)
        curves = measure_growth(system, rounds, seconds)
    picture.draw({one.name: {c: median(rates[one, c]) for c in CONNECTIONS} for one in TARGETS}, curves, file)
    print(f"\nThe picture: {file}")
    print(f"With tokens, the counter is {measure_tokens(seconds):.2f} times as fast as without.")
    print(f"With a bucket, the counter is {measure_offsite(seconds):.2f} times as fast as without.")
    share, errors = measure_old_keys(seconds)
    print(f"Beside old keys, a client counts {share:.2f} times as fast as beside new ones, with {errors} errors.")
    if not killed[COUNTER].startswith("exact"):
        raise CommandError(f"the counter miscounted: {killed[COUNTER]}")


def _compare(system: System, rounds: int, seconds: int) -> Rates:
    """Measure one target after another in each round, so that changes of the machine affect all of them alike."""
    rates: Rates = {}
    for number in range(1, rounds + 1):
        for connections in CONNECTIONS:
            for target in TARGETS:
                address = system.addresses[0] if target.database else LOCALHOST
                url = f"http://{address}:{target.port or system.port}{target.path}"
                rate = run_load(url, connections, seconds, keys=uuid.uuid4().hex if target.keyed else "").rate
                rates.setdefault((target, connections), []).append(rate)
                print(
                    f"round {number} of {rounds}, {connections} connections, {target.name}: {rate:,.0f}/s", flush=True
                )
    return rates


def _kill_database(system: System, target: Target) -> str:
    """Kill the program that keeps a target's count while clients increment.

    Return whether the count is exact, and the longest time without a value.
    """
    target_system = system.in_namespace("bench", target.port) if target.port else system
    pod: Pod = target_system.pods(target.database)[0] if target.port else leader(system)
    fetch = target.path.replace("increment", "fetch")
    before = target_system.fetch_total(fetch)
    with incrementing(target_system, clients=20, path=target.path, timeout=REQUEST_TIMEOUT) as answers:
        wait_for("increments", lambda: len(answered(answers)) > 100)
        processes.kill(target_system, pod)
        enough = len(answered(answers)) + 100
        wait_for("increments again", lambda: len(answered(answers)) > enough)
    problems = examine(answers, before, target_system.fetch_total(fetch)).problems
    result = f"{'; '.join(problems) or 'exact'}, after {longest_gap(answers):.1f} s"
    print(f"{target.name}, killed: {result}", flush=True)
    return result


def table(rates: Rates, killed: dict[Target, str]) -> list[str]:
    """Return a table by connections: the limit's rates, and those of the others as multiples of it.

    They are compared within each round.
    """

    def cell(target: Target, connections: int) -> str:
        own_rates, limit_rates = rates[target, connections], rates[LIMIT, connections]
        if target == LIMIT:
            return f"{median(own_rates):,.0f}/s"
        return f"{median(own / limit_rate for own, limit_rate in zip(own_rates, limit_rates, strict=True)):.2f}"

    def row(cells: Sequence[str]) -> str:
        return f"| {' | '.join(cells)} |"

    head = ["connections", *map(str, CONNECTIONS), "after `kill -9`"]
    rows = [[target.name, *(cell(target, c) for c in CONNECTIONS), killed.get(target, "")] for target in TARGETS]
    return [row(head), row(["---"] * len(head)), *map(row, rows)]


if __name__ == "__main__":
    sys.exit(main())
