"""A check that `nodeNetworks` lets every node reach the NFS server, to mount the backup service's volume."""

import re
from collections.abc import Iterator, Sequence
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network

from ha_counter.config.node_filter import Node
from ha_counter.config.settings import Settings

# With these backends, flannel gives a node's tunnel the first address of the node's pod network, like 10.42.1.0
# (vxlan, ipip and wireguard in flannel's pkg/backend).
_FLANNEL_BACKEND = "flannel.alpha.coreos.com/backend-type"
_FLANNEL_TUNNELS = ("vxlan", "ipip", "wireguard")

# The annotations in which Calico publishes the addresses of a node's tunnels.
_CALICO_TUNNEL = re.compile(r"projectcalico\.org/IPv[46](IPIPTunnel|VXLANTunnel|WireguardInterface)Addr")


def warnings(settings: Settings, nodes: Sequence[Node]) -> Iterator[str]:
    """Yield a warning if nodes would connect to the NFS server from addresses outside `nodeNetworks`."""
    if settings["snapshot_volume"] != "server" or not settings["node_networks"] or len(nodes) < 2:
        return  # a node always reaches its own pods
    networks = [ip_network(each) for each in settings["node_networks"].split(",")]
    missing = [
        str(ip_network(address))
        for node in nodes
        for address in _source_addresses(node)
        if not any(address in network for network in networks)
    ]
    if missing:
        yield (
            "nodeNetworks lacks addresses from which nodes reach pods on other nodes, so the backup service may be "
            f"unable to mount its volume: set it to {','.join([settings['node_networks'], *missing])!r}, or "
            "remove it"
        )


def _source_addresses(node: Node) -> list[IPv4Address | IPv6Address]:
    """Return the node's own address and its tunnel addresses.

    Only addresses of the same IP version as the node's first address are returned, because the cluster's Services use
    that version.
    """
    own = [ip_address(each["address"]) for each in node["status"].get("addresses", []) if each["type"] == "InternalIP"]
    annotations = node["metadata"].get("annotations", {})
    # Canal, RKE2's default network plugin, sets both flannel's and Calico's annotations, but uses only flannel's
    # tunnels.
    if _FLANNEL_BACKEND in annotations:
        pod_networks = node["spec"].get("podCIDRs", []) if annotations[_FLANNEL_BACKEND] in _FLANNEL_TUNNELS else []
        tunnels = [ip_network(each).network_address for each in pod_networks]
    else:
        tunnels = [ip_address(value) for key, value in annotations.items() if value and _CALICO_TUNNEL.fullmatch(key)]
    return [own[0], *(address for address in tunnels if address.version == own[0].version)] if own else []
