"""Validation rules for setting values, and the parsers that some of the rules need."""

import json
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from ipaddress import ip_network

from ha_counter.config import quantities
from ha_counter.config.durations import parse_duration

LABEL = "[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"
HOST = rf"{LABEL}(\.{LABEL})*"
# A first segment without a dot or a port could be a Docker Hub user name, so pulumi-docker rejects it, except for
# localhost.
REGISTRY = rf"(localhost|{LABEL}(\.{LABEL})+|{LABEL}(?=:))(:[0-9]+)?(/[a-z0-9._-]+)*"


@dataclass(frozen=True)
class Rule:
    """A setting's valid values.

    Attributes:
        allowed: The end of the sentence "it must be ...".
        accepts: Tests a value in its standard spelling.
        clean: Returns the standard spelling of a value as somebody has typed it.
        explain: Returns why a value is rejected, or "" if `allowed` says enough.
    """

    allowed: str
    accepts: Callable[[str], object]
    clean: Callable[[str], str] = str
    explain: Callable[[str], str] = lambda _: ""

    def reason(self, text: str) -> str:
        """Return what is wrong with a rejected value."""
        return self.explain(text) or f"it must be {self.allowed}"


def unquoted(text: str) -> str:
    """Return the text without surrounding spaces and quotes."""
    return re.sub(r"""^(["'])(.*)\1$""", r"\2", text.strip()).strip()


def matching(allowed: str, pattern: str) -> Rule:
    return Rule(allowed, re.compile(pattern, re.ASCII).fullmatch)


def one_of(*choices: str) -> Rule:
    by_lowercase = {choice.lower(): choice for choice in choices}
    return Rule(
        " or ".join(choices), lambda text: text in choices, lambda text: by_lowercase.get(unquoted(text).lower(), text)
    )


def whole_number(minimum: int, maximum: int = 10**9) -> Rule:
    range_text = f"from {minimum} to {maximum}" if maximum < 10**9 else f"of at least {minimum}"
    return Rule(
        f"a whole number {range_text}",
        lambda text: re.fullmatch("[0-9]{1,9}", text) and minimum <= int(text) <= maximum,
        unquoted,
    )


def parsed_by(parse: Callable[[str], object], allowed: str) -> Rule:
    def accepts(text: str) -> bool:
        try:
            parse(text)
        except ValueError:
            return False
        return True

    return Rule(allowed, accepts)


def size(minimum: str) -> Rule:
    return _quantity("a size like '512Mi' or '5Gi'", minimum, quantities.clean_size, quantities.likely_size)


def cores(minimum: str) -> Rule:
    return _quantity("a number of cores like '500m' or '2'", minimum, quantities.clean_cores, quantities.likely_cores)


def _quantity(kind: str, minimum: str, clean: Callable[[str], str], likely: Callable[[str], str]) -> Rule:
    def accepts(text: str) -> bool:
        return quantities.is_quantity(text) and quantities.parse_quantity(text) >= quantities.parse_quantity(minimum)

    def explain(text: str) -> str:
        if accepts(likely(text)):
            return f"it must be {kind}. Did you mean {likely(text)!r}?"
        return f"it is too small, and must be at least {minimum!r}" if quantities.is_quantity(text) else ""

    return Rule(f"{kind}, and at least {minimum!r}", accepts, lambda text: clean(unquoted(text)), explain)


def duration(minimum: str, maximum: str = "") -> Rule:
    kind = "a whole number of seconds, or whole numbers with units, like 90m, 1h30m or 1d"

    def explain(text: str) -> str:
        try:
            seconds = parse_duration(text)
        except ValueError:
            return f"it must be {kind}"
        if seconds < parse_duration(minimum):
            return f"it is too small, and must be at least {minimum}"
        if maximum and seconds > parse_duration(maximum):
            return f"it is too large, and must be at most {maximum}"
        return ""

    limits = f"from {minimum} to {maximum}" if maximum else f"at least {minimum}"
    return Rule(f"{limits}, as {kind}", lambda text: not explain(text), unquoted, explain)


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
