"""Use a single transaction to count all increments that are waiting."""

from dataclasses import dataclass
from threading import Lock

import falcon

from etcd.operations import put, unchanged
from lessons.idempotency_key import result_key_of
from lessons.server import serve
from lessons.storage import commit, read, read_numbers

TOTAL = b"/lessons/batches"


@dataclass(eq=False)
class Increment:
    """A request that is waiting to be counted. `value` is 0 until it has been counted."""

    result_key: bytes
    value: int = 0


waiting: list[Increment] = []
lock = Lock()


def increment(request: falcon.Request) -> int:
    own = Increment(result_key_of(request, TOTAL))
    waiting.append(own)
    with lock:  # while one request counts, the others wait here
        if not own.value:
            count_batch()
    return own.value


def count_batch() -> None:
    batch = waiting.copy()
    while True:
        total = read(TOTAL)
        value = int(total.value or 0)
        results = read_numbers(each.result_key for each in batch)
        for each in batch:
            if each.result_key not in results:
                value += 1
                results[each.result_key] = value
        operations = [put(key, b"%d" % number) for key, number in {TOTAL: value, **results}.items()]
        if commit([unchanged(TOTAL, total.mod_revision)], operations):
            break
    for each in batch:
        each.value = results[each.result_key]
        waiting.remove(each)


if __name__ == "__main__":
    serve(increment)
