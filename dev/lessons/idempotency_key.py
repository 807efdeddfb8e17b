"""Store each Idempotency-Key's value in the same transaction as the total, so that a retry gets the same value."""

import uuid

import falcon

from etcd.operations import put, unchanged
from lessons.server import interrupt, serve
from lessons.storage import commit, read

TOTAL = b"/lessons/idempotency-key"


def increment(request: falcon.Request) -> int:
    result_key = result_key_of(request, TOTAL)
    while True:
        total = read(TOTAL)
        if result := read(result_key).value:
            return int(result)
        value = b"%d" % (int(total.value or 0) + 1)
        # Every transaction that writes a result also writes the total, so checking the total's revision covers both.
        if commit([unchanged(TOTAL, total.mod_revision)], [put(TOTAL, value), put(result_key, value)]):
            interrupt(request)
            return int(value)


def result_key_of(request: falcon.Request, total_key: bytes) -> bytes:
    """Return the etcd key that stores the request's value. A request without an Idempotency-Key gets a random key."""
    return b"%s/%s" % (total_key, (request.get_header("Idempotency-Key") or str(uuid.uuid4())).encode())


if __name__ == "__main__":
    serve(increment)
