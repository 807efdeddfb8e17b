"""Waiting for the effects of other threads and processes."""

import time
from collections.abc import Callable

# Seconds after which a test fails.
TIMEOUT = 10.0


def wait_until(
    holds: Callable[[], object], description: str = "the condition holds", *, timeout: float = TIMEOUT
) -> None:
    """Wait until `holds` returns a true value, and fail the test if that takes too long."""
    deadline = time.monotonic() + timeout
    while not holds():
        assert time.monotonic() < deadline, f"waited {timeout:.0f} s in vain: {description}"
        time.sleep(0.01)
