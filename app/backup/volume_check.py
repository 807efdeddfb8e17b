"""Detection of a hanging snapshot volume.

If the NFS server's disk hangs, all I/O on the volume blocks without an error (`_MOUNT_OPTIONS` in
`infra/ha_counter/resources/nfs.py` says why). So the thread that reports the hang must never access the volume itself.
"""

import os
import threading
from contextlib import suppress
from pathlib import Path

from backup.problems import Problems

# Seconds between test writes.
_INTERVAL = 10.0

# Seconds after which a test write counts as hanging. A busy disk can take several seconds.
_MAX_DURATION = 30.0

_FILE = "volume-check"


def report_hanging_volume(volume: Path, problems: Problems, stopping: threading.Event) -> None:
    """Write a small file periodically, and report a problem while a write hangs. Returns once `stopping` is set."""
    while not stopping.wait(_INTERVAL):
        is_written = threading.Event()
        threading.Thread(target=_write, args=(volume / _FILE, is_written), name=_FILE, daemon=True).start()
        if not is_written.wait(_MAX_DURATION):
            problems.begin("volume", TimeoutError(f"the snapshot volume has not responded for {_MAX_DURATION:.0f} s"))
            is_written.wait()
            problems.end("volume")


def _write(path: Path, is_written: threading.Event) -> None:
    """Write a file, and wait until it is on the disk."""
    # Ignore errors, because a volume that returns one is not hanging. Other operations report the errors that they get.
    with suppress(OSError), path.open("wb", buffering=0) as file:
        file.write(b"\n")
        os.fsync(file.fileno())
    is_written.set()
