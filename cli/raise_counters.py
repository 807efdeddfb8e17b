"""`raise`: let counters continue above the highest numbers that have been stored.

A replica raises them, because a compare-and-swap with etcdctl would starve while clients count.
"""

import sys
from collections import defaultdict
from collections.abc import Mapping
from itertools import batched
from pathlib import Path

from cli.deployed import replicas
from cli.deployed.losses import format_name, format_total
from cli.deployed.totals import read_stored
from cli.deployment import Deployment
from cli.highest_numbers import HighestNumbers, parse_file
from cli.raise_plan import Plan
from ha_counter.errors import CommandError
from tools.confirmation import confirm
from tools.steps import Steps
from tools.streams import try_print

# The number of counters in one request. They fit into one transaction, so they hardly delay the replica's clients.
_BATCH_SIZE = 100


def read_file(file: str) -> HighestNumbers:
    """Return a file's highest numbers, and say which lines were skipped. Raises CommandError."""
    try:
        highest = parse_file(sys.stdin.buffer.read() if file == "-" else Path(file).read_bytes())
    except CommandError as error:
        raise CommandError(f"nothing was changed: {error}") from None
    for line in highest.skipped:
        print(f"skipped {line}", file=sys.stderr)
    return highest


def print_changes(deployment: Deployment, highest: HighestNumbers) -> None:
    """Print all that `raise_counters` would change. Raises CommandError."""
    print(_read_plan(deployment, highest).describe(is_complete=True))
    print("This was a dry run, so nothing was changed.", file=sys.stderr)


def raise_counters(deployment: Deployment, highest: HighestNumbers, yes: bool) -> None:
    """Raise each counter to its number, if the user agrees. Raises CommandError unless all are then high enough."""
    plan = _read_plan(deployment, highest)
    raised: list[str] = []
    failures: dict[str, str] = {}
    if plan.jumps:
        changes = f"{plan.describe(is_complete=False)}\nTo lower a counter again, you would have to delete it."
        if yes:
            print(changes, file=sys.stderr)
        confirm(changes, yes)
        raised, failures = _raise_in_batches(deployment, plan)
    summary = f"{len(raised):,} raised, {len(highest.by_name) - len(raised) - len(failures):,} already high enough"
    if highest.without_number:
        summary += f", {len(highest.without_number):,} without a number"
    if failures:
        raise CommandError(deployment.complete_commands("\n".join([*_describe_failures(failures), summary])))
    _print_result(summary)


def _read_plan(deployment: Deployment, highest: HighestNumbers) -> Plan:
    title = "read the totals"
    with Steps([title]).shown() as steps, steps.step(title):
        return Plan(highest, read_stored(deployment.kube, deployment.namespace))


def _raise_in_batches(deployment: Deployment, plan: Plan) -> tuple[list[str], dict[str, str]]:
    """Print and return the counters that were raised. Also return the reason for each one that may still be behind."""
    numbers, title = plan.highest.by_name, "raise the counters"
    names = [name for name in numbers if name in plan.jumps]
    raised: list[str] = []
    failures: dict[str, str] = {}
    answered = 0
    try:
        with Steps([title]).shown() as steps, steps.step(title) as report:
            for batch in batched(names, _BATCH_SIZE, strict=False):
                report(f"{answered:,} of {len(names):,}")
                answer = replicas.raise_totals(
                    deployment.kube, deployment.namespace, {name: numbers[name] for name in batch}
                )
                answered += len(batch)
                raised += answer["raised"]
                failures |= answer["failures"]
    except CommandError as error:
        failures |= dict.fromkeys(names[answered:], str(error))
    finally:  # also after Ctrl-C
        if raised:
            _print_result("\n".join(_describe_raised(name, plan) for name in raised))
    return raised, failures


def _print_result(text: str) -> None:
    """Print to stdout, and to stderr if the text may be lost there, because no later run knows the earlier totals."""
    # Ctrl-C also ends a reader such as `tee`, but possibly only after this write has succeeded.
    may_lose_reader = isinstance(sys.exception(), KeyboardInterrupt) and not sys.stdout.isatty()
    if not try_print(text) or may_lose_reader:
        print(text, file=sys.stderr)


def _describe_raised(name: str, plan: Plan) -> str:
    number = plan.highest.by_name[name]
    if name in plan.totals.by_name:
        return f"raised {format_name(name)} from {format_total(plan.totals.of(name))} to {number:,}"
    return f"created {format_name(name)} at {number:,}"


def _describe_failures(failures: Mapping[str, str]) -> list[str]:
    names_by_reason = defaultdict[str, list[str]](list)
    for name, reason in failures.items():
        names_by_reason[reason].append(format_name(name))
    return [
        "these counters may still be behind. Remove the cause, and run the same command again:",
        *(f"  {', '.join(names)}: {reason}" for reason, names in names_by_reason.items()),
    ]
