"""Read the total, and write the incremented total only if no other request has changed it in the meantime."""

import falcon

from etcd.operations import put, unchanged
from lessons.server import interrupt, serve
from lessons.storage import commit, read

TOTAL = b"/lessons/transaction"


def increment(request: falcon.Request) -> int:
    while True:
        total = read(TOTAL)
        value = int(total.value or 0) + 1
        if commit([unchanged(TOTAL, total.mod_revision)], [put(TOTAL, b"%d" % value)]):
            interrupt(request)
            return value


if __name__ == "__main__":
    serve(increment)
