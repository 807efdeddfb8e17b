"""Silent data corruption: changes to the data on a disk that cause no I/O error."""

import re
from mmap import mmap
from pathlib import Path

# Matches the unnamed counter's total in etcd's database file: the etcd key `n/`, three numeric fields, and the
# length-prefixed value.
_TOTAL = re.compile(
    rb"\x0a\x02n/\x10[\x80-\xff]*.\x18(?P<mod_revision>[\x80-\xff]*.)\x20[\x80-\xff]*.\x2a.(?P<value>[1-9]\d*)",
    re.DOTALL,
)


def lower_total(database: Path) -> None:
    """Lower the total in a member's database file, at every revision, by zeroing all digits except the first.

    A running etcd sees the change immediately, because it memory-maps the file. etcd must not write to the file during
    this call.
    """
    with database.open("r+b") as file, mmap(file.fileno(), 0) as content:
        for total in _TOTAL.finditer(content):
            first, end = total.span("value")
            content[first + 1 : end] = bytes(end - first - 1).replace(b"\0", b"0")


def change_mod_revision(database: Path) -> None:
    """Flip a bit in the total's `mod_revision`, so that a transaction that compares it fails on this member alone."""
    with database.open("r+b") as file, mmap(file.fileno(), 0) as content:
        for total in _TOTAL.finditer(content):
            content[total.start("mod_revision")] ^= 1
