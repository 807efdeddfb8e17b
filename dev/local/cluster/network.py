"""The cluster's network: a bridge on this machine, a network namespace for each node, and plain routes between them."""

import subprocess
from pathlib import Path

from local.layout import Layout, Node
from local.machine import cgroups
from tools.commands import run


def up(layout: Layout) -> None:
    """Create the network. If any cluster process is running, the network exists, and only the firewall is checked."""
    if not cgroups.process_ids(layout.cgroup):
        down(layout)  # remove the leftovers of an aborted run
        run(["sh", "-c", "\n".join(["set -e", *_bridge_commands(layout), *_machine_commands(layout)])])
    for rule in _firewall_rules(layout):
        # Insert the rule before all others, because another firewall on this machine may block everything.
        run(["sh", "-c", f"iptables --wait --check {rule} || iptables --wait --insert {rule}"])


def down(layout: Layout) -> None:
    """Remove the firewall rules, links and namespaces that `up` created."""
    for rule in _firewall_rules(layout):
        subprocess.run(f"iptables --wait --delete {rule}", shell=True, capture_output=True)  # it may not be there
    for node in (layout.control_plane, *layout.nodes):
        # Delete the link explicitly. The kernel removes a deleted namespace's links only after a delay, so a check
        # right after `down` would still find them.
        if Path("/sys/class/net", node.veth).exists():
            run(["ip", "link", "delete", node.veth])
        if Path("/run/netns", node.netns).exists():
            run(["ip", "netns", "delete", node.netns])
    if Path("/sys/class/net", layout.bridge).exists():
        run(["ip", "link", "delete", layout.bridge])


def nsenter_command(node: Node) -> tuple[str, ...]:
    """Return the command prefix that runs a program in the node's network namespace.

    `ip netns exec` would mount a fresh /sys, which hides the control groups from the kubelet.
    """
    return ("nsenter", f"--net=/run/netns/{node.netns}", "--")


def _bridge_commands(layout: Layout) -> list[str]:
    bridge = layout.bridge
    return [
        f"ip link add {bridge} type bridge",
        f"ip address add {layout.gateway}/24 dev {bridge}",
        f"ip link set {bridge} up",
        # Allow packets from 127.0.0.1, and the replies to them, to be routed over the bridge.
        f"echo 1 > /proc/sys/net/ipv4/conf/{bridge}/route_localnet",
        *(f"ip route add {node.pod_network} via {node.address}" for node in layout.nodes),
    ]


def _machine_commands(layout: Layout) -> list[str]:
    return [
        line
        for node in (layout.control_plane, *layout.nodes)
        for line in (
            f"ip netns add {node.netns}",
            f"ip link add {node.veth} type veth peer name eth0 netns {node.netns}",
            f"ip link set {node.veth} master {layout.bridge} up",
            f"ip -n {node.netns} link set lo up",
            f"ip -n {node.netns} address add {node.address}/24 dev eth0",
            f"ip -n {node.netns} link set eth0 up",
            f"ip -n {node.netns} route add default via {layout.gateway}",
            f"ip netns exec {node.netns} sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'",
            *(
                f"ip -n {node.netns} route add {other.pod_network} via {other.address}"
                for other in layout.nodes
                if other != node
            ),
        )
    ]


def _firewall_rules(layout: Layout) -> list[str]:
    """Return the iptables rules for this machine, without the option that adds or removes them."""
    bridge, port = layout.bridge, layout.registry_port
    rules = [
        # The cluster turns on IP forwarding. Without this rule, other machines on the network could reach the pods,
        # which require no authentication.
        f"FORWARD ! -i {bridge} -o {bridge} -j DROP",
        f"FORWARD -o {bridge} -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT",
        f"FORWARD -i {bridge} -j ACCEPT",
        # Image builds install packages from outside.
        f"POSTROUTING -t nat -s {layout.network} ! -d {layout.network} -j MASQUERADE",
        # The registry listens on 127.0.0.1 only; nodes reach it by this machine's address on the bridge.
        f"PREROUTING -t nat -i {bridge} -d {layout.gateway} -p tcp --dport {port} -j DNAT --to 127.0.0.1:{port}",
        f"INPUT -i {bridge} -p tcp --dport {port} -j ACCEPT",
    ]
    if layout.serves_localhost:
        # The control plane has a kube-proxy, too, so node ports answer there whatever happens to the nodes. No other
        # ports are redirected, because other programs on this machine may listen on 127.0.0.1, too.
        control_plane = layout.control_plane.address
        rules += [
            f"OUTPUT -t nat -d 127.0.0.1 -p tcp --dport 30000:32767 -j DNAT --to {control_plane}",
            f"POSTROUTING -t nat -s 127.0.0.1 -o {bridge} -j MASQUERADE",
        ]
    return rules
