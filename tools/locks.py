"""Locks between commands. The kernel releases a lock when its holder exits, even after a crash."""

import fcntl
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


@contextmanager
def held(file: Path) -> Iterator[None]:
    """Hold the file's lock while the block runs. If another command holds it, print which one, and wait.

    Programs that the block starts don't inherit the lock, because they may outlive the command.
    """
    file.parent.mkdir(parents=True, exist_ok=True)
    with file.open("a+", encoding="utf-8") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            lock.seek(0)
            holder = lock.read().strip() or "unknown process"
            print(f"waiting for another command to finish: {holder}", file=sys.stderr)
            fcntl.flock(lock, fcntl.LOCK_EX)
        lock.truncate(0)
        lock.write(f"process {os.getpid()}, {' '.join(sys.orig_argv)}")
        lock.flush()
        yield
