"""Settings from environment variables. Each variable is validated, and all errors are reported together."""

import argparse
import math
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import MISSING, field, fields
from pathlib import Path
from typing import Any

_URL = re.compile(r"https?://[-.a-zA-Z0-9]+(:[0-9]{1,5})?", re.ASCII)


class SettingsError(Exception):
    """The environment is invalid. The message names every invalid variable, its value and what it must be."""

    def __init__(self, problems: Sequence[str]) -> None:
        super().__init__("\n  ".join(["Invalid environment variables:", *problems]))


def variable[Value](name: str, parse: Callable[[str], Value], rule: str, default: str | None = None) -> Value:
    """Return a field for a dataclass of settings, whose value comes from an environment variable.

    Args:
        name: The variable's name.
        parse: Converts the variable's text. Raises ValueError with a message like "is not a whole number".
        rule: Describes valid values. Error messages print it after "must be", and `--help` lists it.
        default: The text to use if the variable is not set, or None if it must be set.
    """
    metadata = {"variable": (name, parse, rule)}
    settings_field: Value = (
        field(metadata=metadata) if default is None else field(default=parse(default), metadata=metadata)
    )
    return settings_field


def parse_environment[Settings: Any](settings: type[Settings], environment: Mapping[str, str]) -> Settings:
    """Return an instance of `settings` from environment variables. Raises SettingsError with all errors at once."""
    values, problems = {}, []
    for setting in fields(settings):
        name, parse, rule = setting.metadata["variable"]
        try:
            if name in environment:
                values[setting.name] = parse(environment[name])
            elif setting.default is MISSING:
                problems.append(f"{name} is not set, but must be {rule}")
        except ValueError as error:
            problems.append(f"{name}={environment[name]!r} {error}, but must be {rule}")
    if problems:
        raise SettingsError(problems)
    parsed: Settings = settings(**values)
    return parsed


def new_parser(name: str, description: str | None, settings: type) -> argparse.ArgumentParser:
    """Return a program's argument parser. Its `--help` also lists the environment variables."""
    variables = [setting.metadata["variable"] for setting in fields(settings)]
    return argparse.ArgumentParser(
        prog=name,
        description=description,
        epilog="\n".join(["environment:", *(f"  {variable:<21} {rule}" for variable, _, rule in variables)]),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )


def parse_nonblank(value: str) -> str:
    """Return the text. Raises ValueError if it is blank."""
    if not value.strip():
        raise ValueError("is empty")
    return value


def parse_boolean(value: str) -> bool:
    """Return whether the text is "true". An empty text is false. Raises ValueError."""
    if value not in ("true", "false", ""):
        raise ValueError("is invalid")
    return value == "true"


def whole_number(minimum: int = 0, maximum: float = math.inf) -> Callable[[str], int]:
    """Return a function that parses a whole number in this range, and raises ValueError for any other text."""

    def parse(value: str) -> int:
        if not (value.isascii() and value.isdigit()):
            raise ValueError("is not a whole number")
        if not minimum <= int(value) <= maximum:
            raise ValueError("is out of range")
        return int(value)

    return parse


parse_port = whole_number(1, 65535)


def parse_url(value: str) -> str:
    """Return an HTTP or HTTPS URL without a path, or "" if the text is empty. Raises ValueError."""
    if value and not _URL.fullmatch(value):
        raise ValueError("is not an HTTP URL without a path")
    return value


def parse_folder(value: str) -> Path:
    """Return the absolute path of a folder. Raises ValueError."""
    # Don't check whether the folder exists, because its volume may be mounted later, or the check may hang.
    if not value.startswith("/"):
        raise ValueError("is not an absolute path")
    return Path(value)


def parse_log_level(value: str) -> str:
    """Return a log level in lower case, ignoring the input's case and surrounding whitespace. Raises ValueError."""
    level = value.strip().lower()
    if level not in ("debug", "info", "warning", "error"):
        raise ValueError("is not a log level")
    return level
