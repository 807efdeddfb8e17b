"""The changes that `raise` would make, and their description for the prompt and for `--dry-run`."""

from bisect import bisect
from collections.abc import Iterator, Mapping, Sequence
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
        by_lowercase = {name.lower(): name for name in self.totals.by_name} if new else {}
        # A name that differs only in case is probably mistyped, so a long list must not hide it.
        other_case = [name for name in new[MAX_LISTED:] if name.lower() in by_lowercase]
        suspects = [*new[:MAX_LISTED], *other_case[:MAX_LISTED]]
        similar = _similar_names(suspects, by_lowercase)  # the search is too slow for all names
        lines = []
        for heading, names, short_list in (
            ("These counters don't exist, and will be created:", new, suspects),
            ("These counters will be raised:", existing, existing[:MAX_LISTED]),
        ):
            if names:
                lines += [heading, *self._describe_group(names, names if is_complete else short_list, similar)]
        if high_enough := len(self.highest.by_name) - len(self.jumps):
            lines.append(f"Counters that are high enough: {high_enough:,}.")
        if self.highest.without_number:
            lines.append(f"Names without a number, whose counters may be behind: {len(self.highest.without_number):,}.")
        return "\n".join(lines)

    def _describe_group(self, names: Sequence[str], listed: Sequence[str], similar: Mapping[str, str]) -> Iterator[str]:
        """Yield a line for each listed name, and one for all the other names."""
        for name, row in zip(listed, format_rows([self._cells(name) for name in listed]), strict=True):
            notes = [f"(similar to {similar[name]})"] if name in similar else []
            if name in self.highest.sums and name not in self.totals.by_name:
                notes.append("(the sum of all other lines, so this may be a totals row)")
            yield " ".join([row, *notes])
        if jumps := [self.jumps[name] for name in {*names} - {*listed}]:
            yield f"  and {len(jumps):,} more, which jump by at most {max(jumps):,}. --dry-run lists them all"

    def _cells(self, name: str) -> tuple[str, str, str, str]:
        current = f"{format_total(self.totals.of(name))} now," if name in self.totals.by_name else "new,"
        return name, current, "next number", f"{self.highest.by_name[name] + 1:,}"


def _similar_names(names: Sequence[str], by_lowercase: Mapping[str, str]) -> dict[str, str]:
    """Return the most similar existing name for each of these names that has one."""
    sorted_names, similar = sorted(by_lowercase), {}
    for name in names:
        position = bisect(sorted_names, name.lower())
        neighbors = sorted_names[max(position - _COMPARED_NAMES, 0) : position + _COMPARED_NAMES]
        for match in get_close_matches(name.lower(), neighbors, n=1):
            similar[name] = by_lowercase[match]
    return similar
