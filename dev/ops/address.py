"""Discovery of an address at which this machine can reach the counter's node port."""

from contextlib import suppress

import requests

from ha_counter.errors import CommandError
from tools.kube.kube import Kube
from tools.waiting import wait_for

TIMEOUT = 30.0
# Any node forwards to all replicas, so try only a few: each unreachable node adds seconds of waiting.
MAX_NODES = 3


def answering_address(kube: Kube, namespace: str, port: int | str) -> str | None:
    """Return a host, formatted for a URL, at which a pod of this namespace responds, or None if there is none."""
    print("Looking for an address at which the counter is reachable from this machine ...", flush=True)
    nodes = [f"[{address}]" if ":" in address else address for address in _node_addresses(kube, namespace)]
    session = requests.Session()
    session.trust_env = False  # a proxy to the internet can't reach the nodes

    def find_address() -> str | None:
        pods = {pod["metadata"]["name"] for pod in kube.list("v1", "Pod", namespace)}
        for address in ("127.0.0.1", *nodes):
            with suppress(requests.RequestException, ValueError):
                if session.get(f"http://{address}:{port}/static", timeout=2).json().get("pod") in pods:
                    return address
        return None

    with suppress(CommandError):
        return wait_for("an address that answers", find_address, TIMEOUT)
    return None


def _node_addresses(kube: Kube, namespace: str) -> list[str]:
    """Return the addresses of a few nodes. Without permission to list nodes, use the pods' host IPs."""
    nodes = kube.list_if_permitted("v1", "Node")
    if nodes is None:
        addresses = {pod["status"].get("hostIP") for pod in kube.list("v1", "Pod", namespace)}
        return sorted(addresses - {None})[:MAX_NODES]
    return [
        address["address"]
        for node in nodes[:MAX_NODES]
        for address in node["status"]["addresses"]
        if address["type"] in ("InternalIP", "ExternalIP")
    ]
