"""The manual's rule for the capacity that a deployment needs."""

import re

from tests.docs.pages import ROOT


def bytes_per_entry() -> int:
    """Return the capacity that the rule plans for one idempotency key. The capacity is a fifth of the memory limit."""
    page = " ".join((ROOT / "docs/performance.md").read_text().split())
    return int(re.search(r"`etcdMemoryRequest` to \D*([\d,]+) bytes", page)[1].replace(",", "")) // 5
