"""A measure for work that a test can't count, because it happens in C or in the kernel."""

import time
import timeit


def cpu_time(function):
    """Return the least CPU time of five calls. It leaves out the time in which other threads and processes run."""
    return min(timeit.repeat(function, timer=time.thread_time, repeat=5, number=1))
