"""The manual's rule for the capacity that a deployment needs."""

import re

from tests.docs.pages import ROOT

_PAGE = " ".join((ROOT / "docs/performance.md").read_text().split())
_NUMBERS = {"one": 1, "two": 2}


def bytes_per_entry(key="etcdMemoryRequest") -> int:
    """Return the bytes of a setting that the rule plans for one entry."""
    return int(re.search(rf"`{key}`\S* to ([\d,]*\d)", _PAGE)[1].replace(",", ""))


def extra_retention() -> int:
    """Return the seconds that the rule adds to `keyRetention`."""
    return 60 * int(re.search(r"period and (\d+) more minutes", _PAGE)[1])


def planned_bytes(keys: float, transactions: float, counters: int = 0) -> float:
    """Return the capacity that the rule plans. Simultaneous increments share one of the `transactions`."""
    amounts = {"new key": keys, "increment": transactions, "counter": counters}
    entries = sum(_NUMBERS[re.search(rf"- (\w+) for each {item}", _PAGE)[1]] * amounts[item] for item in amounts)
    return entries * bytes_per_entry() / 5  # the capacity is a fifth of the memory limit
