"""Test the controller with random sequences of events. Run `make model`, or

.venv/bin/python -m tests.app.controller.explore --schedules=100000 --seed=1
"""

import argparse
import random
import sys
from collections import Counter
from concurrent.futures import ProcessPoolExecutor

from rich.progress import track

from tests.app.controller.simulation import Rules, ViolationError, run_schedule


def explore(seeds, rules=None):
    """Run one schedule per seed. Return the first violation (or None), and how often each event occurred."""
    event_counts = Counter()
    for number, seed in enumerate(seeds, 1):
        try:
            run_schedule(seed, rules or Rules(), event_counts)
        except ViolationError as violation:
            return f"{violation} (seed {seed!r}, after {number} schedules)", event_counts
    return None, event_counts


def _seeds(seed, schedules):
    return [f"{seed} {number}" for number in range(schedules)]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--schedules", type=int, default=100_000)
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    options = parser.parse_args()
    print(f"{options.schedules} schedules of the members, seed {options.seed}", flush=True)
    seeds, event_counts = _seeds(options.seed, options.schedules), Counter()
    parts = [seeds[first : first + 500] for first in range(0, len(seeds), 500)]
    with ProcessPoolExecutor() as pool:
        for violation, counts in track(pool.map(explore, parts), total=len(parts), transient=True):
            event_counts += counts
            if violation:
                print(violation)
                pool.shutdown(cancel_futures=True)
                return 1
    print(", ".join(f"{event} {times}" for event, times in sorted(event_counts.items())))
    return 0


if __name__ == "__main__":
    sys.exit(main())
