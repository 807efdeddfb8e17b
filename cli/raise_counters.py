"""`raise`: let counters continue above the highest numbers that have been stored.

A replica raises them, because a compare-and-swap with etcdctl would starve while clients count.
"""

import sys
from bisect import bisect
from collections import defaultdict
from collections.abc import Mapping, Sequence
from difflib import get_close_matches
from pathlib import Path

from cli import highest_numbers
from cli.deployed import replicas
from cli.deployed.losses import MAX_LISTED, format_name, format_table, format_total
from cli.deployed.totals import Totals, read_stored
from cli.deployment import Deployment
from ha_counter.errors import CommandError
from tools.confirmation import confirm
from tools.steps import Steps

# The number of counters in one request. They fit into one transaction, so they hardly delay the replica's clients.
_BATCH_SIZE = 100

# A new name is compared with this many existing ones on either side of it in the alphabet. There may be millions.
_COMPARED_NAMES = 1000


def read_file(file: str) -> dict[str, int]:
    """Return a file's highest numbers by name, and say which lines were skipped. Raises CommandError."""
    try:
        highest = highest_numbers.parse_file(sys.stdin.buffer.read() if file == "-" else Path(file).read_bytes())
    except CommandError as error:
        raise CommandError(f"nothing was changed: {error}") from None
    for line in highest.skipped:
        print(f"skipped {line}", file=sys.stderr)
    return highest.by_name


def raise_counters(deployment: Deployment, highest: Mapping[str, int], yes: bool) -> None:
    """Raise each counter to its number, if the user agrees. Raises CommandError unless all are then high enough."""
    reading = "read the totals"
    with Steps([reading]).shown() as steps, steps.step(reading):
        totals = read_stored(deployment.kube, deployment.namespace)
    behind = {name: number for name, number in highest.items() if _is_behind(totals, name, number)}
    raised: list[str] = []
    failures: dict[str, str] = {}
    if behind:
        replicas.raise_totals(deployment.kube, deployment.namespace, {})  # fails before the prompt if they are too old
        plan = _describe_plan(behind, totals, high_enough=len(highest) - len(behind))
        if yes:
            print(plan, file=sys.stderr)  # the user needs these totals if a number was wrong
        confirm(plan, yes)
        raised, failures = _raise_in_batches(deployment, behind)
    lines = [f"created {format_name(name)} at {highest[name]:,}" for name in raised if name not in totals.by_name]
    lines.append(f"{len(raised):,} raised, {len(highest) - len(raised) - len(failures):,} already high enough")
    if failures:
        raise CommandError(deployment.complete_commands("\n".join([*_describe_failures(failures), *lines])))
    print("\n".join(lines))


def _is_behind(totals: Totals, name: str, number: int) -> bool:
    total = totals.of(name)
    return not isinstance(total, int) or total < number


def _raise_in_batches(deployment: Deployment, behind: Mapping[str, int]) -> tuple[list[str], dict[str, str]]:
    """Return the counters that were raised, and the reason for each one that may still be behind."""
    names, title = [*behind], "raise the counters"
    raised: list[str] = []
    failures: dict[str, str] = {}
    try:
        with Steps([title]).shown() as steps, steps.step(title) as report:
            for first in range(0, len(names), _BATCH_SIZE):
                report(f"{first:,} of {len(names):,}")
                batch = {name: behind[name] for name in names[first : first + _BATCH_SIZE]}
                answer = replicas.raise_totals(deployment.kube, deployment.namespace, batch)
                raised += answer["raised"]
                failures |= answer["failures"]
    except CommandError as error:
        failures |= dict.fromkeys(names[first:], str(error))
    return raised, failures


def _describe_plan(behind: Mapping[str, int], totals: Totals, high_enough: int) -> str:
    existing = {name.lower(): name for name in totals.by_name}
    # A name that differs only in case is probably mistyped, so a long list must not hide it.
    new = sorted(behind.keys() - totals.by_name.keys(), key=lambda name: (name.lower() not in existing, name))
    lines = []
    if new:
        table = format_table([(name, "new,", "next number", f"{behind[name] + 1:,}") for name in new])
        sorted_names = sorted(existing)
        for row, name in enumerate(new[:MAX_LISTED]):
            if similar := _most_similar(name.lower(), sorted_names):
                table[row] += f" (similar to {existing[similar]})"
        lines += ["These counters don't exist, and will be created:", *table]
    if rows := [
        (name, f"{format_total(totals.of(name))} now,", "next number", f"{number + 1:,}")
        for name, number in behind.items()
        if name in totals.by_name
    ]:
        lines += ["These counters will be raised:", *format_table(rows)]
    if high_enough:
        lines.append(f"Counters that are high enough: {high_enough:,}.")
    return "\n".join([*lines, "To lower a counter again, you would have to delete it."])


def _most_similar(name: str, sorted_names: Sequence[str]) -> str:
    """Return the most similar of these names, or "" if none is similar."""
    position = bisect(sorted_names, name)
    neighbors = sorted_names[max(position - _COMPARED_NAMES, 0) : position + _COMPARED_NAMES]
    return next(iter(get_close_matches(name, neighbors, n=1)), "")


def _describe_failures(failures: Mapping[str, str]) -> list[str]:
    names_by_reason = defaultdict[str, list[str]](list)
    for name, reason in failures.items():
        names_by_reason[reason].append(format_name(name))
    return [
        "these counters may still be behind. Remove the cause, and run the same command again:",
        *(f"  {', '.join(names)}: {reason}" for reason, names in names_by_reason.items()),
    ]
