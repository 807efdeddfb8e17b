"""Read the total, add one and write it, under a lock that is local to this process."""

from threading import Lock

import falcon

from lessons.server import serve
from lessons.storage import read, write

TOTAL = b"/lessons/process-lock"

lock = Lock()


def increment(_request: falcon.Request) -> int:
    with lock:
        value = int(read(TOTAL).value or 0) + 1
        write(TOTAL, value)
    return value


if __name__ == "__main__":
    serve(increment)
