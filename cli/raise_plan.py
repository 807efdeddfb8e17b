"""The changes that `raise` would make, and their description for the prompt and for `--dry-run`."""

from bisect import bisect
from collections.abc import Mapping, Sequence
from difflib import get_close_matches

from cli.deployed.losses import MAX_LISTED, format_rows, format_total
from cli.deployed.totals import Totals
from cli.highest_numbers import HighestNumbers

# A new name is compared with this many existing ones on either side of it in the alphabet. There may be millions.
_COMPARED_NAMES = 1000


class Plan:
    """A comparison of the highest stored numbers with the totals.

    Attributes:
        jumps: How far each counter that is behind will be raised, by name. The largest jump comes first.
    """

    def __init__(self, highest: HighestNumbers, totals: Totals) -> None:
        self.highest, self.totals = highest, totals
        jumps = {}
        for name, number in highest.by_name.items():
            total = totals.of(name)
            if not isinstance(total, int):
                jumps[name] = number
            elif total < number:
                jumps[name] = number - total
        self.jumps = {name: jumps[name] for name in sorted(jumps, key=lambda name: (-jumps[name], name))}

    def describe(self, *, is_complete: bool) -> str:
        """Return the changes. Unless `is_complete` is set, they are limited to those that most likely are mistakes."""
        new = [name for name in self.jumps if name not in self.totals.by_name]
        existing = [name for name in self.jumps if name in self.totals.by_name]
        lines = [*self._describe_new(new, is_complete), *self._describe_existing(existing, is_complete)]
        if high_enough := len(self.highest.by_name) - len(self.jumps):
            lines.append(f"Counters that are high enough: {high_enough:,}.")
        if self.highest.without_number:
            lines.append(f"Names without a number, whose counters may be behind: {len(self.highest.without_number):,}.")
        return "\n".join(lines)

    def _describe_new(self, names: Sequence[str], is_complete: bool) -> list[str]:
        if not names:
            return []
        by_lowercase = {name.lower(): name for name in self.totals.by_name}
        # A name that differs only in case is probably mistyped, so a long list must not hide it.
        other_case = [name for name in names[MAX_LISTED:] if name.lower() in by_lowercase]
        suspects = [*names[:MAX_LISTED], *other_case[:MAX_LISTED]]
        similar = _similar_names(suspects, by_lowercase)  # the search is too slow for all names
        listed = names if is_complete else suspects
        rows = format_rows([(name, "new,", *self._next_number(name)) for name in listed])
        return [
            "These counters don't exist, and will be created:",
            *(
                f"{row} (similar to {similar[name]})" if name in similar else row
                for name, row in zip(listed, rows, strict=True)
            ),
            *self._describe_omitted(names, listed),
        ]

    def _describe_existing(self, names: Sequence[str], is_complete: bool) -> list[str]:
        if not names:
            return []
        listed = names if is_complete else names[:MAX_LISTED]
        rows = [(name, f"{format_total(self.totals.of(name))} now,", *self._next_number(name)) for name in listed]
        return ["These counters will be raised:", *format_rows(rows), *self._describe_omitted(names, listed)]

    def _next_number(self, name: str) -> tuple[str, str]:
        return "next number", f"{self.highest.by_name[name] + 1:,}"

    def _describe_omitted(self, names: Sequence[str], listed: Sequence[str]) -> list[str]:
        if jumps := [self.jumps[name] for name in {*names} - {*listed}]:
            return [f"  and {len(jumps):,} more, which jump by at most {max(jumps):,}. --dry-run lists them all"]
        return []


def _similar_names(names: Sequence[str], by_lowercase: Mapping[str, str]) -> dict[str, str]:
    """Return the most similar existing name for each of these names that has one."""
    sorted_names, similar = sorted(by_lowercase), {}
    for name in names:
        position = bisect(sorted_names, name.lower())
        neighbors = sorted_names[max(position - _COMPARED_NAMES, 0) : position + _COMPARED_NAMES]
        for match in get_close_matches(name.lower(), neighbors, n=1):
            similar[name] = by_lowercase[match]
    return similar
