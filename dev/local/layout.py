"""A local cluster's names, folders, addresses and ports, all derived from its name and its index."""

import contextlib
import json
import os
import re
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from ipaddress import IPv4Network
from pathlib import Path

from ha_counter.errors import CommandError
from tools import files, locks
from tools.folders import cache_root

STATE_ROOT = Path("/var/lib/ha-counter")
RUN_ROOT = Path("/run/ha-counter")
LOCK_ROOT = Path("/run/lock/ha-counter")
DEFAULT_NAME = "ha-counter"
DEFAULT_SIZE = 3
MAX_SIZE = 9
MAX_CLUSTERS = 16
ZONES = ("a", "b", "c")
NAME_PATTERN = re.compile(r"[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?")

# Clusters have 10.201.0.0/16, 10.202.0.0/16, ... None of these networks is visible outside this machine.
FIRST_SECOND_OCTET = 201
FIRST_REGISTRY_PORT = 5001


class Node:
    """One machine of the cluster: a network namespace and a mount namespace."""

    def __init__(self, layout: Layout, name: str, host: int, pods: int, zone: str = "") -> None:
        """`host` is the last octet of the node's address, and `pods` is the third octet of its pod network."""
        self.name = name
        self.zone = zone
        self.netns = f"{layout.name}-{name}"
        self.veth = f"{layout.bridge}-{host}"
        self.address = layout.network[host]
        self.pod_network = IPv4Network(f"{layout.network[pods << 8]}/24")
        self.folder = layout.state_folder / name  # kept until the cluster is destroyed
        self.run_folder = layout.run_folder / name  # kept until the node's processes stop


@dataclass
class Layout:
    """A cluster's name, its index on this machine, and its node count. All other attributes derive from these."""

    name: str
    index: int
    size: int = DEFAULT_SIZE

    def __post_init__(self) -> None:
        self.state_folder = STATE_ROOT / self.name  # API objects, volumes and logs, kept until `destroy`
        self.run_folder = RUN_ROOT / self.name  # sockets, kept until the processes stop
        # Image layers and pushed images. They make the next `up` fast, so `destroy` keeps them.
        self.cache = cache_root() / "clusters" / self.name
        self.logs = self.state_folder / "logs"
        self.pki = self.state_folder / "pki"
        self.kubeconfig = self.pki / "admin.kubeconfig"
        self.docker_socket = self.run_folder / "docker.sock"
        # The control group of all the cluster's processes, relative to the root of each hierarchy.
        self.cgroup = f"ha-counter/{self.name}"

        # Machines have 10.x.0.0/25, image builds 10.x.0.128/25, pods 10.x.N.0/24, Services 10.x.128.0/20.
        self.network = IPv4Network(f"10.{FIRST_SECOND_OCTET + self.index}.0.0/16")
        self.node_network = IPv4Network(f"{self.network[0]}/25")
        self.build_network = IPv4Network(f"{self.network[128]}/25")
        self.service_network = IPv4Network(f"{self.network[128 << 8]}/20")
        self.bridge = f"hac{self.index}"
        self.gateway = self.network[1]  # this machine, as the cluster sees it
        self.control_plane = Node(self, "control-plane", host=2, pods=0)
        self.nodes = [
            Node(self, f"node{n}", host=10 + n, pods=n, zone=ZONES[(n - 1) % len(ZONES)])
            for n in range(1, self.size + 1)
        ]
        self.api_server = f"https://{self.control_plane.address}:6443"
        self.registry_port = FIRST_REGISTRY_PORT + self.index
        self.registry = f"localhost:{self.registry_port}"  # as used in image references on this machine
        # Whether 127.0.0.1:NODEPORT on this machine is forwarded to this cluster. Only one cluster can have that.
        self.serves_localhost = self.index == 0

    @property
    def environment(self) -> dict[str, str]:
        """The environment variables that clients need to reach the cluster and its Docker engine."""
        unproxied = os.environ.get("NO_PROXY") or os.environ.get("no_proxy")
        no_proxy = f"{unproxied},{self.network}" if unproxied else str(self.network)
        return {
            "KUBECONFIG": str(self.kubeconfig),
            "DOCKER_HOST": f"unix://{self.docker_socket}",
            # If both are set, Go programs read NO_PROXY, and Python programs read no_proxy.
            "NO_PROXY": no_proxy,
            "no_proxy": no_proxy,
        }

    def set_environment(self) -> None:
        """Set the variables of `environment` for this process and its children."""
        os.environ.update(self.environment)


def find_layout(name: str) -> Layout | None:
    """Return the layout of a cluster, or None if this machine has no such cluster."""
    if not NAME_PATTERN.fullmatch(name):
        return None
    try:
        values = json.loads((STATE_ROOT / name / "cluster.json").read_text(encoding="utf-8"))
        return Layout(name, values["index"], values["size"])
    except FileNotFoundError, NotADirectoryError:
        return None


def existing_layout(name: str) -> Layout:
    """Return the layout of a cluster. Raises CommandError if it does not exist, or if this user may not use it."""
    layout = find_layout(name)
    if layout is None:
        raise CommandError(
            f"there is no local cluster {name!r}: run `make up` to create it. For a kind cluster, add STACK=kind"
        )
    if layout.pki.exists() and not os.access(layout.pki, os.X_OK):
        raise CommandError(f"local cluster {name!r} requires root; use sudo")
    return layout


def find_or_create(name: str, size: int | None = None) -> Layout:
    """Return the cluster's layout. A new cluster gets the lowest free index, and `size` nodes.

    Raises CommandError if the name is invalid, if there are too many clusters, and if the cluster exists with another
    number of nodes.
    """
    _check_name(name)
    with clusters_locked():
        if existing := find_layout(name):
            if size not in (None, existing.size):
                raise CommandError(f"cluster {name!r} has {existing.size} nodes, not {size}; destroy it first")
            return existing
        taken = {other.index for folder in STATE_ROOT.glob("*") if (other := find_layout(folder.name))}
        index = min(set(range(MAX_CLUSTERS)) - taken, default=None)
        if index is None:
            raise CommandError(f"cluster {name!r}: there are {MAX_CLUSTERS} clusters already; destroy one first")
        layout = Layout(name, index, size or DEFAULT_SIZE)
        files.write(layout.state_folder / "cluster.json", json.dumps({"index": layout.index, "size": layout.size}))
        return layout


def _check_name(name: str) -> None:
    """Raise CommandError if the name is invalid. It becomes part of paths whose content is deleted."""
    if not NAME_PATTERN.fullmatch(name):
        raise CommandError(f"cluster name {name!r}: up to 40 lower-case letters, digits and inner dashes are allowed")


def release(layout: Layout) -> None:
    """Remove the cluster's folders and free its index."""
    # The folder is renamed first, so that a half-deleted cluster is never mistaken for a complete one.
    layout.state_folder.rename(_removed(layout.name))
    _remove_leftovers(layout.name)


def _removed(name: str) -> Path:
    return STATE_ROOT / f"{name}.removed"  # no cluster's name has a dot


def _remove_leftovers(name: str) -> None:
    shutil.rmtree(_removed(name), ignore_errors=True)
    with contextlib.suppress(OSError):  # there are other clusters, or there never was one
        STATE_ROOT.rmdir()


def clusters_locked() -> contextlib.AbstractContextManager[None]:
    """Lock the state that all clusters share. The lock is only held briefly."""
    return locks.held(LOCK_ROOT / "clusters.lock")


@contextlib.contextmanager
def locked(name: str) -> Iterator[None]:
    """Lock a cluster for a command that changes it. If another command holds the lock, name that command and wait.

    This also finishes an aborted removal of the cluster. Raises CommandError if the name is invalid.
    """
    _check_name(name)
    with locks.held(LOCK_ROOT / "clusters" / f"{name}.lock"):
        _remove_leftovers(name)
        yield
