"""The check whether backup's volume hangs.

If the disk of an NFS server hangs, all work on the volume waits, without an error (`_MOUNT_OPTIONS` in
`infra/ha_counter/resources/nfs.py` says why). So the thread that reports this must never use the volume itself.
"""

import os
import threading
from contextlib import suppress
from pathlib import Path

from backup.problems import Problems

# Seconds between two writes, and how long one may take. A busy disk can take seconds.
_INTERVAL = 10.0
_MAX_DURATION = 30.0

_FILE = "volume-check"


def report_hanging_volume(volume: Path, problems: Problems, stopping: threading.Event) -> None:
    """Write a small file every few seconds, and report a problem while that hangs. Returns when backup is stopping."""
    while not stopping.wait(_INTERVAL):
        is_written = threading.Event()
        threading.Thread(target=_write, args=(volume / _FILE, is_written), name=_FILE, daemon=True).start()
        if not is_written.wait(_MAX_DURATION):
            problems.begin("volume", TimeoutError(f"backup's volume has not answered for {_MAX_DURATION:.0f} s"))
            is_written.wait()
            problems.end("volume")


def _write(path: Path, is_written: threading.Event) -> None:
    """Write a file, and wait until it is on the disk."""
    # A volume that returns an error does not hang. The work that gets such errors reports them.
    with suppress(OSError), path.open("wb", buffering=0) as file:
        file.write(b"\n")
        os.fsync(file.fileno())
    is_written.set()
