"""Durations, which are a number of seconds, or numbers with units."""

import re
from typing import NewType

Seconds = NewType("Seconds", int)

_UNITS = {
    **dict.fromkeys(("s", "sec", "second", "seconds"), 1),
    **dict.fromkeys(("m", "min", "minute", "minutes"), 60),
    **dict.fromkeys(("h", "hour", "hours"), 3600),
    **dict.fromkeys(("d", "day", "days"), 86400),
}

_PART = rf"([0-9]{{1,9}}) *({'|'.join(_UNITS)})(?![a-z]) *"


def parse_duration(text: str) -> Seconds:
    """Read a duration: "1h30m" is 5400, and so are "90m" and "5400". Raises ValueError if it is invalid."""
    parts = text.strip().lower()
    if parts.isdigit():
        parts += "s"
    if not re.fullmatch(f"({_PART})+", parts):
        raise ValueError(f"{text!r} is not a duration")
    return Seconds(sum(int(number) * _UNITS[unit] for number, unit in re.findall(_PART, parts)))
