"""Access to each port, as docs/security.md describes it."""

import subprocess

from local.cluster.network import nsenter_command
from tests.e2e.commands import CONNECT, run
from tools.waiting import wait_for

WORKLOADS = {"counter", "etcd", "etcd-controller", "etcd-backup"}
STRANGER, NODE = "stranger", "another node"
OUTSIDE = {STRANGER, NODE}

# The clients that may reach each port, in addition to the pods of its own workload.
REACHED_BY = {
    "etcd 2379": WORKLOADS,
    "etcd 2380": {"etcd-controller"},
    "etcd 2381": OUTSIDE,
    "counter 8080": OUTSIDE,
    "counter 8081": set(),
    "counter 8082": OUTSIDE,
    "etcd-controller 8080": {"etcd"},
    "etcd-controller 8082": {"counter", *OUTSIDE},
    "etcd-backup 8080": {"etcd", "etcd-controller"},
    "etcd-backup 8082": {"counter", *OUTSIDE},
    "nfs 2049": set(),
    f"{STRANGER} 9000": OUTSIDE,
}


def test_each_port_admits_only_its_clients(system, stranger):
    clients = {**{workload: system.pods(workload)[0] for workload in WORKLOADS}, STRANGER: stranger}
    servers = {**{workload: system.pods(workload)[-1] for workload in WORKLOADS}, STRANGER: stranger}
    servers["nfs"] = system.nfs.pods("nfs")[0]
    targets = {address(servers, name): name for name in REACHED_BY}

    def reached():
        """Return the clients that can reach each port.

        A node can always reach all ports of its own pods, so the node connection is made from a different node.
        """
        reached_by = {name: set() for name in REACHED_BY}
        for client, pod in clients.items():
            client_namespace = system.in_namespace(pod["metadata"]["namespace"])
            connect = ("exec", pod["metadata"]["name"], "--", "python", "-c", CONNECT, *targets)
            for target in client_namespace.kubectl(*connect).split():
                reached_by[targets[target]].add(client)
        for target, name in targets.items():
            server_node = servers[name.split()[0]]["spec"]["nodeName"]
            node = next(node for node in system.layout.nodes if node.name != server_node)
            command = [*nsenter_command(node), "python3", "-c", CONNECT, target]
            if subprocess.run(command, check=True, capture_output=True).stdout:
                reached_by[name].add(NODE)
        return reached_by

    expected = {name: clients | {name.split()[0]} - {"nfs"} for name, clients in REACHED_BY.items()}
    # Network policies take effect for a new pod only a moment after the pod has started.
    wait_for("each port reached by those who may", lambda: reached() == expected, timeout=60)


def address(pods, port):
    """Return the address of a port like "etcd 2379"."""
    workload, number = port.split()
    return f"{pods[workload]['status']['podIP']}:{number}"


OPEN_CONNECTIONS = """
import resource, socket, sys
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
idle = [socket.create_connection(target.split(":"), 60) for target in sys.argv[1:] for _ in range(1100)]
print("connected", flush=True)
sys.stdin.read()
"""


def test_idle_connections_do_not_block_probes(system):
    pods = {**{workload: system.pods(workload)[0] for workload in WORKLOADS}, "nfs": system.nfs.pods("nfs")[0]}
    ports = ["counter 8082", "etcd-controller 8082", "etcd-backup 8082", "etcd 2381"]
    [nfs_node] = [node for node in system.layout.nodes if node.name == pods["nfs"]["spec"]["nodeName"]]
    in_node = nsenter_command(nfs_node)  # the NFS server admits no other node
    command = [*in_node, "python3", "-c", OPEN_CONNECTIONS, *(address(pods, port) for port in [*ports, "nfs 2049"])]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline() == b"connected\n"
        for port in ports:
            url = f"http://{address(pods, port)}/{'readyz' if port == 'etcd 2381' else 'healthz'}"
            run([*in_node, "curl", "--noproxy", "*", "--fail", "--silent", "--max-time", "30", url])
        assert "too many connections" in system.nfs.kubectl("exec", "nfs-0", "--", "python", "-m", "nfs.probe")
