"""A node: a network namespace and a mount namespace with its own containerd, kubelet, kube-proxy and firewall.

Some flags and settings differ from those of a plain installation, because the nodes share one kernel, one file system
and one set of control groups. The comments name the reason.
"""

import json
import sys
from pathlib import Path
from shlex import quote

import yaml

from ha_counter.config.node_filter import ZONE
from local.cluster import binaries
from local.cluster.network import nsenter_command
from local.layout import Layout, Node
from local.machine import cgroups, daemons, host
from tools import files

PAUSE_IMAGE = "registry.k8s.io/pause:3.10"
CNI_PROGRAMS = "/usr/lib/cni"


def start(layout: Layout, node: Node) -> None:
    """Start the node if it is not running."""
    pods = f"{layout.cgroup}/pods/{node.name}"
    cgroups.create(pods)
    programs: dict[str, list[object]] = {
        f"containerd-{node.name}": ["containerd", f"--config={_containerd_config(layout, node)}", "--log-level=warn"],
        f"kubelet-{node.name}": [
            *("env", f"PATH={_program_folder(layout, node)}:{daemons.PATH}", binaries.kubernetes("kubelet")),
            f"--config={_kubelet_config(layout, node, pods)}",
            f"--kubeconfig={layout.kubeconfig}",
            f"--hostname-override={node.name}",
            f"--node-ip={node.address}",
            f"--node-labels={ZONE}={node.zone}",
        ],
        f"kube-proxy-{node.name}": kube_proxy(layout, node.name),
        f"firewall-{node.name}": [
            *("env", f"NODE_NAME={node.name}", binaries.helper("firewall")),
            f"--kubeconfig={layout.kubeconfig}",
            f"--service-cluster-ip-range={layout.service_network}",
        ],
    }
    daemons.start(
        layout, programs, prefix=nsenter_command(node), mounts=host.private_folders(node.folder, node.run_folder)
    )


def kube_proxy(layout: Layout, name: str) -> list[object]:
    """Return the command that makes Services work in one network namespace."""
    return [
        binaries.kubernetes("kube-proxy"),
        f"--kubeconfig={layout.kubeconfig}",
        f"--cluster-cidr={layout.network}",
        f"--hostname-override={name}",
        # Zero keeps the kernel's own values, because they apply to the whole machine.
        *("--conntrack-max-per-core=0", "--conntrack-min=0"),
        *("--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0"),
    ]


def _containerd_config(layout: Layout, node: Node) -> Path:
    folder = node.folder / "containerd"
    # Use the cluster's registry as a mirror for all registries, so that manifests can name images as in any other
    # cluster.
    files.write(
        folder / "certs.d/_default/hosts.toml",
        f'[host."http://{layout.gateway}:{layout.registry_port}"]\n  capabilities = ["pull", "resolve"]\n',
    )
    # Pods have point-to-point links, so all traffic is routed. Services therefore also work between pods of a node, and
    # from a pod to itself, without a bridge's hairpin mode.
    addresses = {
        "type": "host-local",
        "ranges": [[{"subnet": str(node.pod_network)}]],
        "routes": [{"dst": "0.0.0.0/0"}],
        "dataDir": str(node.folder / "pod-addresses"),
    }
    network = {"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "ptp", "mtu": 1500, "ipam": addresses}]}
    files.write(folder / "cni/10-pods.conflist", json.dumps(network))
    config = folder / "config.toml"
    files.write(
        config,
        f"""\
version = 2
root = "{folder}/root"
state = "{node.run_folder}/containerd"

[grpc]
  address = "{node.run_folder}/containerd.sock"

[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "{PAUSE_IMAGE}"
  # Some machines don't let a process set an OOM score lower than its own.
  restrict_oom_score_adj = true

  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "{CNI_PROGRAMS}"
    conf_dir = "{folder}/cni"

  [plugins."io.containerd.grpc.v1.cri".registry]
    config_path = "{folder}/certs.d"
""",
    )
    return config


def _kubelet_config(layout: Layout, node: Node, pods: str) -> Path:
    config = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "authentication": {"x509": {"clientCAFile": str(layout.pki / "ca.crt")}},
        "containerRuntimeEndpoint": f"unix://{node.run_folder}/containerd.sock",
        "clusterDomain": "cluster.local",
        "clusterDNS": [str(layout.control_plane.address)],
        "resolvConf": "",
        "volumePluginDir": "/var/lib/kubelet/volume-plugins",
        "cgroupRoot": f"/{pods}",
        "enforceNodeAllocatable": [],
        # Some machines don't permit setting a negative out-of-memory score.
        "featureGates": {"KubeletInUserNamespace": True},
        "failSwapOn": False,
        # All kubelets share this machine's disk. With the default thresholds, which are percentages, they would evict
        # pods although there is enough free space.
        "evictionHard": {"memory.available": "100Mi", "nodefs.available": "1Gi", "imagefs.available": "1Gi"},
        "imageGCHighThresholdPercent": 100,
        "imageGCLowThresholdPercent": 99,
    }
    file = node.folder / "kubelet.yaml"
    files.write(file, yaml.safe_dump(config))
    return file


def _program_folder(layout: Layout, node: Node) -> Path:
    """Return a folder of wrapper programs for the kubelet's PATH.

    The wrapper for mount(8) mounts NFS with `dev/local/nfs`, because the kernel may have no NFS client.
    """
    # FUSE_LIBRARY_NAME is needed if FUSE 2 is installed, too. MALLOC_ARENA_MAX saves memory, because each malloc arena
    # holds on to the memory that its threads free.
    variables = "FUSE_LIBRARY_NAME=fuse3 MALLOC_ARENA_MAX=2"
    log = daemons.log_file(layout, f"nfs-{node.name}")
    script = f"""\
#!/bin/sh
[ "$1 $2" = "-t nfs" ] || exec /bin/mount "$@"
shift 2
exec env {variables} {quote(sys.executable)} -m local.nfs --log={log} "$@"
"""
    folder = node.folder / "programs"
    files.write(folder / "mount", script, mode=0o755)
    # Make systemd-run fail. With the real one, the kubelet would run mounts outside the cluster's control group, and
    # `down` would not kill their processes.
    files.write(folder / "systemd-run", "#!/bin/sh\nexit 1\n", mode=0o755)
    return folder
