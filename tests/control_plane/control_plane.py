"""Kubernetes' own API server, scheduler and controllers on 127.0.0.1. Nodes, kubelets and disks are simulated."""

import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import yaml

from local.cluster import binaries
from local.cluster.control_plane import SCHEDULER_RETRY
from tests.ports import unused_ports
from tools.commands import run
from tools.ports import answers_ok
from tools.waiting import wait_for

# The context in the kubeconfig.
CONTEXT = "control-plane"

# The controllers that create, replace and delete pods and the objects that pods depend on. `running` adds the
# StatefulSet controller.
_CONTROLLERS = (
    "clusterrole-aggregation-controller",  # fills the ClusterRole `admin`
    "deployment-controller",
    "disruption-controller",
    "garbage-collector-controller",
    "node-lifecycle-controller",
    "persistentvolume-attach-detach-controller",
    "persistentvolume-binder-controller",
    "persistentvolume-protection-controller",
    "persistentvolumeclaim-protection-controller",
    "pod-garbage-collector-controller",
    "replicaset-controller",
    "resourcequota-controller",
    "serviceaccount-controller",
    "taint-eviction-controller",
)

# The bearer token that the tests and the controllers use. The API server listens only on 127.0.0.1.
_TOKEN = "administrator"


@contextmanager
def running(kubernetes: Path, folder: Path, stateful_set_controller: Path | None) -> Iterator[Path]:
    """Run the control plane while the block runs, and yield its kubeconfig. Logs and data are written to `folder`.

    `stateful_set_controller` replaces the built-in one. Raises CommandError if the API server does not answer.
    """
    ports = unused_ports()
    etcd, peer, port = next(ports), next(ports), next(ports)
    server = f"https://127.0.0.1:{port}"
    certificate, kubeconfig = folder / "certificates/apiserver.crt", folder / "kubeconfig"
    kubeconfig.write_text(_kubeconfig(server, certificate))
    (folder / "tokens.csv").write_text(f"{_TOKEN},administrator,administrator,system:masters\n")
    run(["openssl", "genrsa", "-out", folder / "accounts.key", "2048"])
    with ExitStack() as programs:

        def start(program: str | Path, *options: str) -> None:
            programs.enter_context(_started(kubernetes / program, options, folder))

        start(
            binaries.etcd("etcd"),
            "--data-dir=etcd",
            "--unsafe-no-fsync",
            f"--listen-client-urls=http://127.0.0.1:{etcd}",
            f"--advertise-client-urls=http://127.0.0.1:{etcd}",
            f"--listen-peer-urls=http://127.0.0.1:{peer}",
        )
        start(
            "kube-apiserver",
            f"--etcd-servers=http://127.0.0.1:{etcd}",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            f"--secure-port={port}",
            f"--cert-dir={certificate.parent}",  # the API server creates a self-signed certificate there
            "--service-cluster-ip-range=10.99.0.0/16",
            "--authorization-mode=RBAC",
            "--token-auth-file=tokens.csv",
            "--service-account-issuer=https://kubernetes.default.svc",
            "--service-account-key-file=accounts.key",
            "--service-account-signing-key-file=accounts.key",
            # The API server refuses to register 127.0.0.1 as an endpoint of the Service `kubernetes`.
            "--endpoint-reconciler-type=none",
        )
        wait_for(
            f"the API server answers; its log is in {folder}",
            lambda: certificate.exists() and answers_ok(f"{server}/readyz", certificate),
        )
        as_client = (f"--kubeconfig={kubeconfig}", "--secure-port=0", "--leader-elect=false", "--kube-api-qps=1000")
        start("kube-scheduler", *as_client, SCHEDULER_RETRY)
        controllers = [*_CONTROLLERS]
        if stateful_set_controller:
            start(stateful_set_controller, str(kubeconfig))
        else:
            controllers.append("statefulset-controller")
        start(
            "kube-controller-manager",
            *as_client,
            f"--controllers={','.join(controllers)}",
            # A quota can count a replaced pod twice until its next recalculation, by default for five minutes.
            "--resource-quota-sync-period=30s",
            "--node-monitor-grace-period=24h",  # simulated nodes send no heartbeats; tests mark them as lost
            "--flex-volume-plugin-dir=volume-plugins",  # by default, this folder is created under /usr
        )
        yield kubeconfig


@contextmanager
def _started(program: Path, options: tuple[str, ...], folder: Path) -> Iterator[None]:
    # With `setpriv`, the kernel ends the program if the tests are killed.
    command = ["setpriv", "--pdeathsig=KILL", program, *options]
    with (folder / f"{program.name}.log").open("wb") as log:
        process = subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    try:
        yield
    finally:
        process.kill()
        process.wait()


def _kubeconfig(server: str, certificate: Path) -> str:
    return yaml.safe_dump(
        {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": CONTEXT, "cluster": {"server": server, "certificate-authority": str(certificate)}}],
            "users": [{"name": "administrator", "user": {"token": _TOKEN}}],
            "contexts": [{"name": CONTEXT, "context": {"cluster": CONTEXT, "user": "administrator"}}],
            "current-context": CONTEXT,
        }
    )
