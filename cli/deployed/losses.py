"""Text for confirmation prompts that lists the counters that a command would delete, roll back or merge."""

from collections.abc import Sequence
from itertools import groupby

from cli.deployed import totals
from cli.deployed.totals import Total, Totals
from cli.deployment import Deployment

# A prompt lists at most this many counters, followed by the number of remaining counters.
MAX_LISTED = 10


def describe_current(deployment: Deployment) -> str:
    """Return a table of a deployment's first counters and totals, with a note if some totals could not be read."""
    current = totals.read(deployment.kube, deployment.namespace, MAX_LISTED)
    lines = []
    if rows := [(name, format_total(current.of(name))) for name in current.by_name if name or current.of(name)]:
        lines = ["Current counters:", *format_table(rows, current.omitted)]
    elif current.is_known:
        lines = ["There are no counters."]
    return "\n".join(filter(None, [*lines, current.problem]))


def describe_with_prefix(listed: Totals, prefix: str) -> str:
    """Return a table of the counters that have this prefix, and their totals.

    It shows some counters for each character that follows the prefix, so that `shop-1-...` can't hide `shop-10-...`.
    """
    groups = {start: [*names] for start, names in groupby(listed.by_name, lambda name: name[: len(prefix) + 1])}
    shown = MAX_LISTED if len(listed.by_name) <= MAX_LISTED else max(MAX_LISTED // len(groups), 1)
    lines = []
    for start, names in groups.items():
        lines += format_table([(name, format_total(listed.of(name))) for name in names[:shown]])
        if len(names) > shown:
            lines.append(f"  and {len(names) - shown:,} more that begin with {start!r}")
    return "\n".join(lines)


def describe_difference(current: Totals, restored: Totals, location: str, source: str) -> str:
    """Return a table of the counters that are or may be ahead of the restored data, with both totals of each."""
    rows, behind = [], 0
    for name in sorted({*current.by_name, *restored.by_name}):
        current_total, restored_total = current.of(name), restored.of(name)
        if _may_be_ahead(current_total, restored_total):
            rows.append((name, f"{format_total(current_total)} now,", f"{format_total(restored_total)} in {source}"))
        else:
            behind += current_total != restored_total
    problems = [each.problem for each in (current, restored) if each.problem]
    if rows:
        lines = [
            f"These counters in {location} {'may be' if problems else 'are'} ahead of {source}:",
            *format_table(rows),
        ]
    elif problems:
        lines = [f"Any counter in {location} may be ahead of {source}."]
    else:
        lines = [f"No counter in {location} is ahead of {source} now."]
    if behind:
        lines.append(f"Counters that are higher in {source}, and will be raised: {behind:,}.")
    return "\n".join([*lines, *problems])


def describe_histories(own: Totals, other: Totals, location: str) -> str:
    """Return a table of the counters whose totals differ between this deployment and the bucket's other history."""
    rows = [
        (name, f"{format_total(own.of(name))} here,", f"{format_total(other.of(name))} in the bucket")
        for name in sorted({*own.by_name, *other.by_name})
        if own.of(name) != other.of(name)
    ]
    lines = ["These totals differ:", *format_table(rows)] if rows else ["No total differs."]
    return "\n".join(filter(None, [f"The bucket has another history of the count in {location}.", *lines, own.problem]))


def describe_dropped(other: Totals, restored: Totals, source: str) -> str:
    """Return a table of the counters in the bucket's other history that are or may be ahead of the restored data."""
    if other.problem:
        return other.problem
    rows = [
        (name, f"{format_total(other.of(name))} in the bucket,", f"{format_total(restored.of(name))} in {source}")
        for name in sorted(other.by_name)
        if _may_be_ahead(other.of(name), restored.of(name))
    ]
    if not rows:
        return f"The bucket has another history, but none of its counters is ahead of {source}."
    return "\n".join(["The bucket has another history. Rolling back discards these totals:", *format_table(rows)])


def names_ahead(current: Totals, restored: Totals) -> set[str]:
    """Return the names of the known counters that are or may be ahead of the restored data."""
    return {name for name in current.by_name if _may_be_ahead(current.of(name), restored.of(name))}


def _may_be_ahead(total: Total, restored: Total) -> bool:
    return not (isinstance(total, int) and isinstance(restored, int) and total <= restored)


def format_name(name: str) -> str:
    return name or "(no name)"


def format_total(total: Total) -> str:
    return f"{total:,}" if isinstance(total, int) else total


def format_table(rows: Sequence[tuple[str, ...]], omitted: int = 0) -> list[str]:
    """Format the first rows as aligned lines, and add an "and N more" line for the rest.

    Each row begins with a counter's name. `omitted` is the number of counters that the caller has already left out.
    """
    lines = format_rows(rows[:MAX_LISTED])
    more = len(rows) - len(lines) + omitted
    return [*lines, f"  and {more:,} more"] if more else lines


def format_rows(rows: Sequence[tuple[str, ...]]) -> list[str]:
    """Format all rows as aligned lines. Each row begins with a counter's name."""
    named = [(format_name(name), *cells) for name, *cells in rows]
    name_width, *widths = (max(map(len, column)) for column in zip(*named, strict=True))
    return [f"  {name:<{name_width}}  {' '.join(map(str.rjust, cells, widths, strict=True))}" for name, *cells in named]
