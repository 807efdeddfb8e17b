"""The cost of a neighboring client that retries old idempotency keys, compared with one that sends new keys."""

from concurrent.futures import ThreadPoolExecutor

from bench.baselines import standalone_counter
from bench.load import run_load
from bench.ratio import Ratio, compare
from counter.protocol.epoch_state import MAX_RESULTS
from tools.ports import LOCALHOST

CONNECTIONS = 12  # per client
ROUNDS = 7

_PORT = 19996
_ORDERS, _TICKETS = (f"http://{LOCALHOST}:{_PORT}/increment/{name}" for name in ("orders", "tickets"))


def measure_old_keys(seconds: int) -> tuple[Ratio, int]:
    """Return a client's rate beside old keys as a multiple of its rate beside new keys, and its number of errors."""
    errors = []

    def measure(has_old_keys: bool, number: int) -> float:
        prefix = f"{'old' if has_old_keys else 'new'}-{number}-"
        with ThreadPoolExecutor(1) as thread:
            neighbor = thread.submit(run_load, _TICKETS, CONNECTIONS, seconds, keys=prefix)
            load = run_load(_ORDERS, CONNECTIONS, seconds)
        neighbor.result()
        errors.append(load.errors)
        return load.rate

    with standalone_counter(_PORT):
        _count_and_forget([f"old-{number}-" for number in range(1, ROUNDS + 1)], seconds)
        return compare("old keys", ROUNDS, measure), int(sum(errors))


def _count_and_forget(prefixes: list[str], seconds: int) -> None:
    """Count more keys with each prefix than a round retries. Then count others, until the replicas forget them."""
    print("counting the keys to retry")
    for prefix in prefixes:
        run_load(_TICKETS, 10 * CONNECTIONS, seconds, keys=prefix)
    counted = 0.0
    while counted < MAX_RESULTS:
        counted += seconds * run_load(_TICKETS, 10 * CONNECTIONS, seconds, keys=f"{counted}-").rate
