"""Read the total, add one and write it, under a lock that all processes share."""

import time

import falcon

from etcd.operations import put, unchanged
from lessons.server import interrupt, serve
from lessons.storage import commit, grant_lease, read, revoke_lease, write

TOTAL = b"/lessons/etcd-lock"
LOCK = b"/lessons/lock"

# TTL of the lock's lease, in seconds. If a process dies, etcd deletes its lock after this time.
LEASE = 5


def increment(request: falcon.Request) -> int:
    lease = acquire_lock()
    value = int(read(TOTAL).value or 0) + 1
    interrupt(request)
    write(TOTAL, value)
    revoke_lease(lease)  # revoking the lease deletes the lock
    return value


def acquire_lock() -> int:
    """Wait until no other process has the lock, take it, and return its lease."""
    while True:
        lease = grant_lease(LEASE)
        if commit([unchanged(LOCK, 0)], [put(LOCK, b"", lease)]):  # revision 0 means that the key does not exist
            return lease
        revoke_lease(lease)
        time.sleep(0.1)


if __name__ == "__main__":
    serve(increment)
