"""The report of a run: what changed in each resource, or in a dry run, what would change, field by field."""

import contextlib
import json
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from pulumi.runtime.rpc import UNKNOWN

UNCHANGED = "unchanged"

_MAX_VALUE_LENGTH = 60
_KNOWN_LATER = "(known after `up`)"
_CLUSTER_METADATA = ("managedFields", "resourceVersion", "generation")


@dataclass
class ResourceChange:
    """A change of one resource. The code that makes the change sets `action` and `differences`."""

    report: Callable[[str], None]  # prints what the run is waiting for
    action: str = UNCHANGED
    differences: list[str] = field(default_factory=list)


class ChangeReport:
    """Prints a line for each resource, and counts the changed and the unchanged ones."""

    def __init__(self, *, dry_run: bool = False) -> None:
        self._dry_run = dry_run
        self._counts: Counter[bool] = Counter()

    @contextlib.contextmanager
    def track(self, name: str) -> Iterator[ResourceChange]:
        """Print what the block did to one resource. If the block fails, only its progress is printed."""
        last_state = ""

        def report(state: str) -> None:
            nonlocal last_state
            if state != last_state:
                _print(f"  {name}: {state} ...")
                last_state = state

        change = ResourceChange(report)
        started = time.monotonic()
        yield change
        is_changed = change.action != UNCHANGED
        self._counts[is_changed] += 1
        if self._dry_run:
            prefix = "would be " if is_changed else ""
            _print("\n      ".join([f"  {name}: {prefix}{change.action}", *change.differences]))
        else:
            _print(f"  {name}: {change.action}, {time.monotonic() - started:.1f} s")

    def summarize(self) -> None:
        """Print how many resources have changed, and how many have not."""
        words = ("would change", "would not") if self._dry_run else ("changed", UNCHANGED)
        _print(f"{self._counts[True]} {words[0]}, {self._counts[False]} {words[1]}")


def _print(text: str) -> None:
    # Include the newline in a single write, because several threads print at the same time.
    print(text.replace(UNKNOWN, _KNOWN_LATER) + "\n", end="", flush=True)


def differences(before: Any, after: Any, *, secret: bool = False) -> list[str]:  # noqa: ANN401 - any JSON value
    """Return `path: old -> new` for each field that differs. Long values are shortened, and secret ones hidden."""
    old, new = dict(_fields(before)), dict(_fields(after))
    return [
        f"{path}: {_format_value(old, path, secret)} -> {_format_value(new, path, secret)}"
        for path in dict.fromkeys([*old, *new])
        if old.get(path) != new.get(path)
    ]


def _fields(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:  # noqa: ANN401 - any JSON value
    """Yield each field's path and value, except for the status and the metadata that the cluster maintains.

    In a path, a list item is identified by its name if it has one, as containers do, and otherwise by its index.
    """
    if isinstance(value, dict) and value:
        for key, item in value.items():
            if (path, key) != ("", "status") and not (path == "metadata" and key in _CLUSTER_METADATA):
                yield from _fields(item, f"{path}.{key}".lstrip("."))
    elif isinstance(value, list) and value:
        for index, item in enumerate(value):
            yield from _fields(item, f"{path}[{item.get('name', index) if isinstance(item, dict) else index}]")
    else:
        yield path, value


def _format_value(fields: dict[str, Any], path: str, secret: bool) -> str:
    if path not in fields:
        return "(none)"
    if secret:
        return "[secret]"
    value = fields[path]
    text = (value if isinstance(value, str) else json.dumps(value)).replace(UNKNOWN, _KNOWN_LATER)
    return text if len(text) <= _MAX_VALUE_LENGTH else text[: _MAX_VALUE_LENGTH - 1] + "…"
