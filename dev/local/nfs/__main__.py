"""The program that kubelets run as `mount -t nfs`. It mounts an export, and leaves a FUSE daemon running."""

import argparse
import logging
import os
import socket
import sys

NFS_PORT = 2049

# The mount options that our volumes use (see nfs(5)), each with its required value, or None if any value is allowed.
# Other options are rejected rather than silently ignored.
SUPPORTED = {"soft": "", "nfsvers": "4.1", "timeo": None, "retrans": None}


def main() -> None:
    parser = argparse.ArgumentParser(prog="mount.nfs", description=__doc__.splitlines()[0])
    parser.add_argument("source", metavar="HOST:/PATH", help="the NFS export to mount")
    parser.add_argument("target", metavar="FOLDER", help="the mount point")
    parser.add_argument(
        "-o", dest="options", default="soft", help="mount options, such as soft,nfsvers=4.1,timeo=25,retrans=2"
    )
    parser.add_argument("--log", default=os.devnull, help="the log file for errors after mounting")
    arguments = parser.parse_args()
    logging.basicConfig(filename=arguments.log, format=f"%(asctime)s {arguments.target}: %(message)s")
    try:
        _mount(arguments.source, arguments.target, arguments.options)
    except (OSError, ValueError, RuntimeError) as error:
        sys.exit(f"mount.nfs: {arguments.source}: {error}")


def _mount(source: str, target: str, words: str) -> None:
    host, _, path = source.partition(":/")
    options = dict(word.partition("=")[::2] for word in words.split(","))
    unsupported = [name for name, value in options.items() if SUPPORTED.get(name, name) not in (None, value)]
    if unsupported or "soft" not in options:
        raise ValueError(f"options {words}: only soft, nfsvers=4.1, timeo and retrans are supported")
    timeout = int(options.get("timeo", 600)) / 10
    with socket.create_connection((host, NFS_PORT), timeout):
        pass  # otherwise a server that is down would be noticed only by the pods

    import mfusepy  # needs a library that is installed with the first cluster

    from local.nfs.filesystem import Filesystem

    files = Filesystem(host, path, timeout, int(options.get("retrans", 2)), lambda: mfusepy.fuse_get_context()[:2])
    # This call mounts the folder, then forks. In the daemon, it returns once the folder is unmounted. All users may
    # access the mount, and the kernel enforces the file modes.
    mfusepy.FUSE(files, target, fsname=source, subtype="nfs", allow_other=True, default_permissions=True)
    os._exit(0)  # skip cleanup, because closing the connection could wait for a server that is down


if __name__ == "__main__":
    main()
