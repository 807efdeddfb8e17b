"""Runs the real protocol code in random schedules. `make model` runs many more, and tries all mutations."""

import contextlib
import logging
import os
import subprocess
import sys
from collections import Counter

import pytest

from tests.app.counter.protocol.mutations import RULES
from tests.app.counter.protocol.world import KnownLimitError, ViolationError, run_schedule

# Removing one of these rules usually causes a violation within a hundred schedules, which shows that the model works.
QUICKLY_DETECTED_RULES = (
    "a commit compares the receipts",
    "a commit compares the totals",
    "a commit compares that no key has a result",
    "what remains of a blocked batch is counted without new increments",
    "displaced peer batches come before the next own batch",
    "a batch stays the same until its outcome is known",
    "if the receipt is gone, only a first attempt is known not to be counted",
    "a total never goes down",
    "a total does not go down when everything is read again",
    "a replica writes a larger total back",
    "a key of a deleted counter gets no value",
    "a deleted counter begins at 0 again",
    "clients receive the largest total that is known",
    "a replica uses no answer of another cluster",
    "a restore removes the receipts",
    "an increment counts from its `above`",
    "replicas refuse increments on hold",
    "a new count epoch puts counting on hold",
    "hold and resume delete the receipts",
    "a replica on hold keeps checking its receipt",
    "a count epoch is the time, and not the epoch's number",
)


@pytest.fixture(autouse=True)
def no_logs():
    logging.disable()
    yield
    logging.disable(logging.NOTSET)


@pytest.mark.parametrize("part", range(4))
def test_random_schedules_count_exactly(part):
    event_counts = Counter()
    for number in range(60 * part, 60 * part + 60):
        try:
            run_schedule(f"1 {number}", event_counts)
        except KnownLimitError:
            event_counts["limit"] += 1
    assert event_counts["limit"] < 3
    assert all(event_counts[each] > 0 for each in ("count epoch goes on", "hold succeeds", "resume succeeds"))


@pytest.mark.parametrize("rule", QUICKLY_DETECTED_RULES)
@pytest.mark.slow
def test_model_notices_a_missing_rule(rule):
    with RULES[rule](), pytest.raises(ViolationError):  # noqa: PT012
        for number in range(2000):
            with contextlib.suppress(KnownLimitError):
                run_schedule(f"1 {number}", Counter())


PRINT_TRANSACTIONS = """
from tests.app.counter.protocol.explore import run_schedules
from tests.app.counter.protocol.world import World
World.mutate = staticmethod(lambda request: print(request.SerializeToString()) or request)
run_schedules("1", 0)
"""


def test_seed_gives_same_history_in_two_processes():
    command = [sys.executable, "-c", PRINT_TRANSACTIONS]

    first, second = (subprocess.check_output(command, env=os.environ | {"PYTHONHASHSEED": seed}) for seed in "12")

    assert first.count(b"\n") > 1000
    assert first.splitlines() == second.splitlines()
