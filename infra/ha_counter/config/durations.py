"""Durations, which are a number of seconds, or a number with a unit."""

import re
from typing import NewType

Seconds = NewType("Seconds", int)

_UNITS = {
    **dict.fromkeys(("", "s", "sec", "second", "seconds"), 1),
    **dict.fromkeys(("m", "min", "minute", "minutes"), 60),
    **dict.fromkeys(("h", "hour", "hours"), 3600),
    **dict.fromkeys(("d", "day", "days"), 86400),
}


def parse_duration(text: str) -> Seconds:
    """Read a duration: "90m" is 5400, and so is "5400". Raises ValueError if it is invalid."""
    match = re.fullmatch(r"([0-9]{1,9}) *([a-z]*)", text.strip().lower())
    if match is None or match[2] not in _UNITS:
        raise ValueError(f"{text!r} is not a duration")
    return Seconds(int(match[1]) * _UNITS[match[2]])
