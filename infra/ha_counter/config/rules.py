"""Validation rules for setting values, and the parsers that some of the rules need."""

import json
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from ipaddress import ip_network

from ha_counter.config.durations import parse_duration
from ha_counter.config.quantities import parse_quantity

LABEL = "[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"
HOST = rf"{LABEL}(\.{LABEL})*"
# A first segment without a dot or a port could be a Docker Hub user name, so pulumi-docker rejects it, except for
# localhost.
REGISTRY = rf"(localhost|{LABEL}(\.{LABEL})+|{LABEL}(?=:))(:[0-9]+)?(/[a-z0-9._-]+)*"


@dataclass(frozen=True)
class Rule:
    """A setting's valid values. `allowed` completes the sentence "it must be ...", and `accepts` tests a value."""

    allowed: str
    accepts: Callable[[str], object]


def matching(allowed: str, pattern: str) -> Rule:
    return Rule(allowed, re.compile(pattern, re.ASCII).fullmatch)


def one_of(*choices: str) -> Rule:
    return Rule(" or ".join(choices), lambda text: text in choices)


def whole_number(minimum: int, maximum: int = 10**9) -> Rule:
    range_text = f"from {minimum} to {maximum}" if maximum < 10**9 else f"of at least {minimum}"
    return Rule(
        f"a whole number {range_text}",
        lambda text: re.fullmatch("[0-9]{1,9}", text) and minimum <= int(text) <= maximum,
    )


def parsed_by(parse: Callable[[str], object], allowed: str) -> Rule:
    def accepts(text: str) -> bool:
        try:
            parse(text)
        except ValueError:
            return False
        return True

    return Rule(allowed, accepts)


def quantity(unit: str, minimum: str) -> Rule:
    def accepts(text: str) -> bool:
        # The parser also accepts what the API server rejects, such as "1K", "1_000" and "Infinity".
        is_well_formed = re.fullmatch(r"[0-9]+(\.[0-9]+)?([mkMGTPE]|[KMGTPE]i)?", text) is not None
        return is_well_formed and parse_quantity(text) >= parse_quantity(minimum)

    return Rule(f"a number of {unit} like {minimum!r}, or more", accepts)


def duration(minimum: str) -> Rule:
    def accepts(text: str) -> bool:
        try:
            return parse_duration(text) >= parse_duration(minimum)
        except ValueError:
            return False

    return Rule(f"{minimum} or more, as a whole number of seconds, or with a unit like 90m, 4h or 2d", accepts)


def as_text(value: object) -> str:
    """Return a value as the string that the stack config would hold. Programs in other languages pass 3 as 3.0."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, Mapping):
        return json.dumps(dict(value))
    return str(int(value) if isinstance(value, float) and value.is_integer() else value)


def parse_annotations(text: str) -> dict[str, str]:
    """Parse annotations from JSON. Raises ValueError if they are invalid.

    Pulumi turns values like `true` and `60` into booleans and numbers, so they are converted back to strings.
    """
    annotations = json.loads(text or "{}")
    if not isinstance(annotations, dict) or not all(
        re.fullmatch(rf"({HOST}/)?[A-Za-z0-9]([\w.-]{{0,61}}[A-Za-z0-9])?", key, re.ASCII)
        and isinstance(value, str | int | float)
        for key, value in annotations.items()
    ):
        raise ValueError(f"{text!r} is not a map of annotations")
    return {key: as_text(value) for key, value in annotations.items()}


def are_networks(text: str) -> bool:
    try:
        # Python also accepts a bare address, or a netmask like 255.255.255.0, but Kubernetes doesn't.
        return all(ip_network(each) and each.partition("/")[2].isdigit() for each in text.split(",")) if text else True
    except ValueError:
        return False
