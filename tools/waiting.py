"""Waiting for other programs."""

import time
from collections.abc import Callable
from typing import TypeVar

from ha_counter.errors import CommandError

# Seconds to wait before something counts as failed: long enough for a busy machine.
TIMEOUT = 300.0

INTERVAL = 0.2

_Value = TypeVar("_Value")


def wait_for(description: str, poll: Callable[[], _Value | None], timeout: float = TIMEOUT) -> _Value:
    """Call `poll` again and again until it returns something true, and return that.

    If `poll` raises CommandError, as `kubectl exec` may on a busy machine, it is called again, too. Raises CommandError
    with `description` and the last call's error after `timeout` seconds.
    """
    deadline = time.monotonic() + timeout
    while True:
        reason = ""
        try:
            if value := poll():
                return value
        except CommandError as error:
            reason = f" ({error})"
        if time.monotonic() > deadline:
            raise CommandError(f"not within {timeout:.0f} s: {description}{reason}")
        time.sleep(INTERVAL)
