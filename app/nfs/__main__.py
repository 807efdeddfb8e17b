"""The entry point of the NFS server's container: `python -m nfs` prepares the volume, then execs nfs-ganesha."""

import os
import sys
from pathlib import Path

from nfs.probe import PROBE_CONTENT, PROBE_FILE

# The settings for nfs-ganesha are in ganesha.conf, next to this file.
_VOLUME = Path("/data")
_COMMAND = ["/usr/bin/ganesha.nfsd", "-F", "-L", "STDOUT", "-p", "/run/ganesha.pid"]

# The ID of the user that all clients act as (`Anonymous_Uid` in ganesha.conf).
_CLIENT_USER = 65532


def prepare(volume: Path) -> None:
    """Create the folders that ganesha.conf names, and the file that the probe reads. Raises OSError."""
    (volume / "recovery").mkdir(exist_ok=True)
    export_dir = volume / "snapshots"
    export_dir.mkdir(exist_ok=True)
    # Otherwise the folder would belong to root, and clients could not write to it.
    os.chown(export_dir, _CLIENT_USER, _CLIENT_USER)
    (export_dir / PROBE_FILE).write_bytes(PROBE_CONTENT)


if __name__ == "__main__":
    try:
        prepare(_VOLUME)
        # Replace this process with nfs-ganesha, so that the server receives the signals from Kubernetes.
        os.execv(_COMMAND[0], [*_COMMAND, "-f", str(Path(__file__).with_name("ganesha.conf"))])
    except OSError as error:
        sys.exit(f"the NFS server can't be started: {error}")
