"""The control plane: etcd, the API server, the controllers, DNS, and the volume provisioner.

They run in a network namespace of their own, so that none of them listens on this machine's addresses.
"""

from local.cluster import binaries
from local.cluster.network import nsenter_command
from local.cluster.node import kube_proxy
from local.layout import Layout
from local.machine import cgroups, daemons
from tools import files
from tools.kube.kube import Kube
from tools.ports import answers_ok

CORE_FILE = """\
. {{
    errors
    kubernetes cluster.local in-addr.arpa ip6.arpa {{
        kubeconfig {kubeconfig}
    }}
    cache 5
    loadbalance
}}
"""

# When a claim is bound, the scheduler may retry its pod before its own cache has the change. By default, the next retry
# comes after five minutes, when a rollout has already timed out.
SCHEDULER_RETRY = "--pod-max-in-unschedulable-pods-duration=30s"

# Each claim gets a folder on the node that the scheduler chose for the pod (toolchain/provisioner).
STORAGE_CLASS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
    "provisioner": "ha-counter/local",
    "volumeBindingMode": "WaitForFirstConsumer",
}


def start(layout: Layout) -> None:
    """Start the control plane, unless it is running. Raises CommandError if the API server is not ready in time."""
    pki, folder = layout.pki, layout.control_plane.folder
    dns = folder / "Corefile"
    files.write(dns, CORE_FILE.format(kubeconfig=layout.kubeconfig))
    kubeconfig = f"--kubeconfig={layout.kubeconfig}"
    programs: dict[str, list[object]] = {
        # If this machine crashes, the local cluster's objects may be lost. In return, etcd never waits for a disk.
        "etcd": [binaries.etcd("etcd"), f"--data-dir={folder / 'etcd'}", "--unsafe-no-fsync"],
        "kube-apiserver": [
            binaries.kubernetes("kube-apiserver"),
            f"--advertise-address={layout.control_plane.address}",
            "--etcd-servers=http://127.0.0.1:2379",
            f"--service-cluster-ip-range={layout.service_network}",
            "--authorization-mode=Node,RBAC",
            "--allow-privileged=true",
            f"--client-ca-file={pki}/ca.crt",
            f"--tls-cert-file={pki}/kube-apiserver.crt",
            f"--tls-private-key-file={pki}/kube-apiserver.key",
            f"--kubelet-client-certificate={pki}/admin.crt",
            f"--kubelet-client-key={pki}/admin.key",
            # By default, the API server would resolve the node names, which are not in DNS.
            "--kubelet-preferred-address-types=InternalIP",
            "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
            f"--service-account-key-file={pki}/service-account.key",
            f"--service-account-signing-key-file={pki}/service-account.key",
        ],
        "kube-controller-manager": [
            binaries.kubernetes("kube-controller-manager"),
            kubeconfig,
            # Without this file, pods can't verify the API server's certificate.
            f"--root-ca-file={pki}/ca.crt",
            f"--service-account-private-key-file={pki}/service-account.key",
            # Detect a lost node sooner than Kubernetes' default of 40 s, to speed up the tests of node loss.
            "--node-monitor-grace-period=16s",
            "--leader-elect=false",
            f"--flex-volume-plugin-dir={layout.state_folder / 'volume-plugins'}",  # by default in /usr
        ],
        "kube-scheduler": [binaries.kubernetes("kube-scheduler"), kubeconfig, "--leader-elect=false", SCHEDULER_RETRY],
        "provisioner": [binaries.helper("provisioner"), kubeconfig, f"--root={layout.state_folder / 'volumes'}"],
        "coredns": [binaries.helper("coredns"), f"-conf={dns}"],
        # kube-proxy needs the name of an existing node. Otherwise it waits half a minute for that node.
        "kube-proxy-localhost": kube_proxy(layout, layout.nodes[0].name),
    }
    daemons.start(layout, programs, prefix=nsenter_command(layout.control_plane))
    daemons.wait_until(layout, "the API server answers", lambda: api_server_answers(layout))
    Kube(layout.name, layout.kubeconfig).apply(STORAGE_CLASS, "ha-counter-local")


def api_server_answers(layout: Layout) -> bool:
    """Return whether the API server is ready."""
    return bool(cgroups.process_ids(layout.cgroup)) and answers_ok(f"{layout.api_server}/readyz", layout.pki / "ca.crt")
