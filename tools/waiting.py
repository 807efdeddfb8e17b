"""Polling for a condition, with a timeout."""

import time
from collections.abc import Callable

from ha_counter.errors import CommandError

# Default timeout, in seconds. It is long enough for a busy machine.
TIMEOUT = 300.0

INTERVAL = 0.2


def wait_for[Value](description: str, poll: Callable[[], Value | None], timeout: float = TIMEOUT) -> Value:
    """Call `poll` repeatedly until it returns a truthy value, and return that value.

    A CommandError from `poll` is retried too, because calls such as `kubectl exec` may fail on a busy machine. After
    `timeout` seconds, raises CommandError with `description` and the last call's error.
    """
    started_at = time.monotonic()
    while True:
        reason = ""
        try:
            if value := poll():
                return value
        except CommandError as error:
            reason = f" ({error})"
        elapsed = time.monotonic() - started_at
        if elapsed > timeout:
            raise CommandError(f"timed out after {timeout:.0f} s waiting for: {description}{reason}")
        # Poll less often during a long wait, because a poll may take CPU time from what it waits for.
        time.sleep(max(INTERVAL, elapsed / 50))
