"""The Debian packages that the cluster needs. Missing ones are installed."""

import os
import shutil
from collections.abc import Mapping
from pathlib import Path

from ha_counter.errors import CommandError
from tools import files
from tools.commands import run
from tools.folders import cache_root

# Each key is a file or command that exists if the package is installed. The value is the package's name.
PACKAGES = {
    "containerd": "containerd",
    "runc": "runc",
    "dockerd": "docker.io",
    "docker-registry": "docker-registry",
    "debootstrap": "debootstrap",
    "/usr/lib/cni/ptp": "containernetworking-plugins",
    "iptables": "iptables",
    "ipset": "ipset",
    "ip": "iproute2",
    "nsenter": "util-linux",
    "openssl": "openssl",
    "fusermount3": "fuse3",  # its library mounts NFS volumes for the nodes
    "curl": "curl",  # for the commands of the tour and the docs
    "hey": "hey",  # load generator for the walk-through
    "wrk": "wrk",  # load generator for `make bench`
}


def missing(packages: Mapping[str, str] = PACKAGES) -> list[str]:
    """Return the names of the packages to install, and of those whose installation was interrupted."""
    return [
        package
        for file_or_command, package in packages.items()
        if _marker(package).exists() or not (Path(file_or_command).exists() or shutil.which(file_or_command))
    ]


def _marker(package: str) -> Path:
    """Return the path of a file that exists while a package is being installed."""
    return cache_root() / "installing" / package


def install(packages: list[str]) -> None:
    """Install the packages with apt, and disable their systemd services.

    Otherwise docker-registry would run as a service without authentication.

    Raises CommandError if that is not possible.
    """
    if not packages:
        return
    if shutil.which("apt-get") is None:
        raise CommandError(
            f"missing: {', '.join(packages)}; there is no apt-get here to install them. With Docker and kind, `make up "
            "STACK=kind` needs none of them"
        )
    # With SYSTEMD_OFFLINE, systemctl starts no services (https://systemd.io/ENVIRONMENT/).
    environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive", "SYSTEMD_OFFLINE": "1"}
    # After an interruption, apt refuses to work until dpkg has finished the installation. A failure of `apt-get update`
    # is ignored, because the other sources may still have the packages if one is unreachable. The timeout is for
    # automatic updates, which may hold dpkg's lock.
    options = "--yes --no-install-recommends --option=DPkg::Lock::Timeout=600"
    script = f"dpkg --configure -a; apt-get update; apt-get install {options} {' '.join(packages)}"
    for package in packages:
        files.write(_marker(package), "")
    run(["sh", "-c", script], env=environment)
    installed = map(Path, run(["dpkg", "--listfiles", *packages]).splitlines())
    services = [file.name for file in installed if file.suffix in (".service", ".socket") and "@" not in file.name]
    if services and shutil.which("systemctl"):
        run(["systemctl", "disable", *services], env=environment)
    for package in packages:
        _marker(package).unlink()
