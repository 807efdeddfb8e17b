"""The time limit of `make e2e MINUTES=...`, which keeps a run on a slow machine within the CI timeout."""

import os
import time

import pytest

_START = time.monotonic()
_MINUTES = float(os.environ.get("MINUTES") or "inf")


def skip_after(share: float) -> None:
    """Skip the current test if this fraction of the time limit has passed."""
    if time.monotonic() - _START > 60 * _MINUTES * share:
        pytest.skip(f"the time limit of {_MINUTES * share:g} minutes is over; run `make e2e` without MINUTES")
