"""The state of this machine: everything that a local cluster could leave behind."""

import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from local.layout import RUN_ROOT, STATE_ROOT
from local.machine import cgroups

# The folders in which a cluster's components create files by default.
_FOLDERS = ("/", "/etc", "/etc/docker", "/opt", "/run", "/run/netns", "/usr/libexec", "/var/lib")

# Kernel settings that change on their own: counters, random values, and the settings of temporary veth links.
_UNSTABLE_SETTINGS = re.compile(
    r"fs\..*-(nr|state) |fs\.quota|kernel\.(ns_last_pid|pty\.nr|random|hung_task)|.*_count |.*\.veth"
)

Host = dict[str, set[str]]


def host_state(cluster: str) -> Host:
    """Return everything that exists now, by kind."""
    return {
        "other clusters": {folder.name for folder in RUN_ROOT.glob("*/") if folder.name != cluster},
        # Every process of a cluster is in the cluster's control group, which is removed with its last process.
        "control groups": {str(group) for root in cgroups.hierarchies() for group in root.glob("ha-counter/**/")},
        "processes": {line for line in _lines("ps", "-eo", "args") if f"/{cluster}/" in line},
        "network": {
            *_lines("ip", "netns", "list"),
            *_lines("ip", "-oneline", "link"),
            *_lines("ip", "-oneline", "-4", "address"),
            *_lines("ip", "-4", "route", "show", "table", "all"),
        },
        "mounts": {line for line in Path("/proc/mounts").read_text().splitlines() if " /tmp/" not in line},
        "firewall rules": {*_rules("iptables-save"), *_rules("ip6tables-save")},
        "files": {str(path) for folder in _FOLDERS for path in Path(folder).glob("*") if path != STATE_ROOT},
        "settings": {line for line in _lines("sysctl", "--all") if not _UNSTABLE_SETTINGS.match(line)},
    }


def differences(before: Host, after: Host) -> dict[str, set[str]]:
    """Return everything that appeared or disappeared, by kind. Unchanged kinds are left out.

    If other local clusters are running, return no differences, because those clusters may change the host too, and
    share resources with this one.
    """
    if before["other clusters"] or after["other clusters"]:
        return {}
    changes = {kind: things ^ after[kind] for kind, things in before.items()}
    # Ignore new settings, because they come from kernel modules that stay loaded.
    known_settings = {line.partition(" = ")[0] for line in before["settings"]}
    changes["settings"] = {line for line in changes["settings"] if line.partition(" = ")[0] in known_settings}
    return {kind: things for kind, things in changes.items() if things}


def _rules(command: str) -> Iterator[str]:
    """Return the firewall rules and chains, except the chains whose policy is ACCEPT.

    Such a chain has no effect unless it has rules, and its rules are listed separately.
    """
    return (line.partition(" [")[0] for line in _lines(command) if line[0] in ":-" and " ACCEPT [" not in line)


def _lines(*command: str) -> list[str]:
    """Return what the command prints, or nothing if `make up` has not installed it yet."""
    if shutil.which(command[0]) is None:
        return []
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
