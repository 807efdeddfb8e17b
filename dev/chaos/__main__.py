"""Inject one fault after another while fifty clients increment, and check the values that they received.

The command creates a local cluster with three zones, and destroys it afterwards. etcd members and replicas crash, hang
and are restarted, nodes and zones are disconnected, volumes are lost, data are corrupted, and members are added and
removed. Finally, the whole deployment is lost, and is recovered from a bucket.

A fault that loses increments must put counting on hold, and no other fault may. The command then raises the counters
and resumes counting, while the clients keep sending increments. No client may ever get a duplicate.

After each fault, the command prints the time until the system was healthy again, the longest time without a successful
increment, the number of failed requests, and how many seconds of increments were lost. The goals are in parentheses.
The command fails if a goal is missed, or if the count is not exact. Running all faults takes 30 minutes.

With --fill, the deployment is full before the first fault. A member is then restarted first, and the goals for
loading the data are multiples of that restart's duration.
"""

import argparse
import sys
from contextlib import ExitStack
from dataclasses import replace
from datetime import datetime
from pathlib import Path

from chaos import picture
from chaos.cluster_loss import with_bucket
from chaos.experiment import CLIENTS, KEYED_CLIENTS, Episode, run_episode
from chaos.faults import FAULTS, MEMBER_RESTART
from chaos.fill import KINDS, admit_keys, advance_raft_log, fill
from chaos.history import answered
from chaos.system import temporary_system
from ha_counter.errors import CommandError
from local.layout import DEFAULT_SIZE, MAX_SIZE, ZONES
from ops.stack_config import parse_setting
from tools.arguments import Parser

RESULTS = Path(__file__).parent / "results"

# The faults in which pods have to load the data.
_FAULTS_WHEN_FULL = "replica-killed,etcd-rolled,volume-lost,all-volumes-lost"

# Without a pause, the clients would leave the members of a small machine hardly any CPU time to load their data.
_PAUSE_WHEN_FULL = 0.5

# Each million keys or counters adds an empty deployment's timeout.
_ENTRIES_PER_TIMEOUT = 1_000_000


def main() -> int:
    parser = Parser(prog="python -m chaos", description=__doc__)
    names = ",".join(fault.name for fault in FAULTS)
    parser.add_argument(
        "--faults",
        metavar="NAME,...",
        help=f"the faults to inject, in this order (default: {names}; with --fill: {_FAULTS_WHEN_FULL})",
    )
    parser.add_argument("--fill", choices=KINDS, help="first fill the capacity with idempotency keys or with counters")
    parser.add_argument(
        "--pause",
        type=float,
        metavar="SECONDS",
        help=f"how long a client waits after an increment, on average (default: 0, or {_PAUSE_WHEN_FULL} with --fill)",
    )
    parser.add_argument(
        "--config",
        action="append",
        type=parse_setting,
        default=[],
        metavar="KEY=VALUE",
        help="a setting of the deployment, such as etcdStorage=5Gi",
    )
    parser.add_argument(
        "--keyed",
        type=int,
        default=KEYED_CLIENTS,
        help=f"how many of {CLIENTS} clients use Idempotency-Keys (default: %(default)s)",
    )
    parser.add_argument(
        "--nodes",
        type=int,
        choices=range(len(ZONES), MAX_SIZE + 1),
        default=DEFAULT_SIZE,
        metavar="N",
        help="how many nodes the cluster has (default: %(default)s, one in each zone)",
    )
    parser.add_argument(
        "--name",
        default=f"{datetime.now():%Y-%m-%d-%H%M}",
        help="name of the chart in dev/chaos/results; `report` is the committed one (default: date and time)",
    )
    return parser.run(_run)


def _run(arguments: argparse.Namespace) -> None:
    known = {fault.name: fault for fault in FAULTS}
    names = (arguments.faults or (_FAULTS_WHEN_FULL if arguments.fill else ",".join(known))).split(",")
    if unknown := set(names) - known.keys():
        raise CommandError(f"--faults: unknown fault {', '.join(map(repr, unknown))}; choose from {', '.join(known)}")
    episodes: list[Episode] = []
    with (
        temporary_system("ha-counter-chaos", arguments.nodes, dict(arguments.config)) as deployed,
        ExitStack() as bucket,
    ):
        default_pause = _PAUSE_WHEN_FULL if arguments.fill else 0
        pause = default_pause if arguments.pause is None else arguments.pause
        system, faults = replace(deployed, pause=pause), [known[name] for name in names]
        if arguments.fill:
            number = fill(system, arguments.fill)
            print(f"filled with {number:,} {arguments.fill}", flush=True)
            system = replace(system, timeout=system.timeout * (1 + number / _ENTRIES_PER_TIMEOUT))
            faults.insert(0, MEMBER_RESTART)
            admit_keys(system)
        system.wait_until_healthy()
        print(
            f"\n| fault (goals) | lasts, s | gap, s | errors | lost, s | OOM kills | count |\n{'|---' * 7}|", flush=True
        )
        for fault in faults:
            if fault.needs_bucket and system.bucket is None:
                system = bucket.enter_context(with_bucket(system))
            if arguments.fill:
                advance_raft_log(system)
            with_goals = fault
            if arguments.fill and episodes:
                with_goals = fault.when_full(episodes[0].seconds, has_many_counters=arguments.fill == "counters")
            episode = run_episode(system, with_goals, arguments.keyed)
            episodes.append(episode)
            cells = [episode.fault.title, *map(str, episode.measurements), "; ".join(episode.problems) or "exact"]
            print(f"| {' | '.join(cells)} |", flush=True)
    file = RESULTS / f"{arguments.name}.png"
    file.parent.mkdir(exist_ok=True)
    picture.draw(episodes, file)
    print(f"\n{sum(len(answered(episode.answers)) for episode in episodes):,} increments; chart: {file}")
    if wrong := [one.fault.name for one in episodes if one.problems]:
        raise CommandError(f"the count or etcd's data are wrong, as the column `count` explains: {', '.join(wrong)}")
    if missed := [one.fault.name for one in episodes if any(each.is_goal_missed for each in one.measurements)]:
        raise CommandError(f"the count is exact, but a goal was missed: {', '.join(missed)}")


if __name__ == "__main__":
    sys.exit(main())
