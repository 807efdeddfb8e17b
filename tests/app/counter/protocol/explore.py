"""Runs the protocol in many random schedules of events, first unchanged and then without each rule (`make model`)."""

import argparse
import itertools
import logging
import os
import random
import sys
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from contextlib import nullcontext

from rich.progress import track

from tests.app.counter.protocol.mutations import RULES
from tests.app.counter.protocol.world import KnownLimitError, run_schedule

_SCHEDULES_PER_JOB = 50


def run_schedules(seed, first, rule=""):
    """Run one job's schedules up to the first failure.

    Returns that failure, or None if all pass, and the number of schedules that ended at the known limit.
    """
    logging.disable()
    at_limit = 0
    with RULES[rule]() if rule else nullcontext():
        for number in range(first, first + _SCHEDULES_PER_JOB):
            try:
                run_schedule(f"{seed} {number}", Counter())
            except KnownLimitError:
                at_limit += 1
            except Exception as error:  # without a rule, the protocol may fail in any way
                return f"{error!r}, after {number + 1} schedules", at_limit
    return None, at_limit


def main():
    parser = argparse.ArgumentParser(prog="tests.app.counter.protocol.explore", description=__doc__)
    parser.add_argument(
        "--schedules", type=int, default=200_000, help="number of schedules to run (default: %(default)s)"
    )
    parser.add_argument("--seed", default=str(random.randrange(10**6)), help="seed of a run to reproduce")
    arguments = parser.parse_args()
    print(f"seed {arguments.seed}", flush=True)
    firsts = range(0, arguments.schedules, _SCHEDULES_PER_JOB)
    is_as_expected = True
    for rule in ("", *RULES):
        failure, at_limit = None, 0
        with ProcessPoolExecutor(os.cpu_count()) as processes:
            jobs = processes.map(run_schedules, itertools.repeat(arguments.seed), firsts, itertools.repeat(rule))
            for failure, at_limit_in_job in track(jobs, rule or "unchanged", len(firsts), transient=True):
                at_limit += at_limit_in_job
                if failure:
                    break
            processes.shutdown(cancel_futures=True)
        is_as_expected &= (failure is None) == (rule == "")
        result = f"{failure or 'nothing found'}; {at_limit} schedules ended at the known limit"
        print(f"{rule and 'without: '}{rule or 'unchanged'}: {result}", flush=True)
    return 0 if is_as_expected else 1


if __name__ == "__main__":
    sys.exit(main())
