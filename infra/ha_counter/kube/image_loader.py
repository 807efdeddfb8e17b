"""Loading images into the nodes of a cluster on this machine, with the cluster's own tool."""

import re
import shutil
import subprocess
import time
from collections.abc import Sequence

import pulumi

from ha_counter.kube.kubeconfig import contexts_of

# Patterns for minikube's log lines, and for its reports of nodes that did not get an image. minikube exits with 0 even
# after such a failure.
_LOG_LINE = re.compile(r"^[IWE]\d{4} .*\n", re.MULTILINE)
_FAILED_NODES = re.compile(r"\] (Failed to load \S.*|failed pushing to: \S.*)")


def load_into_nodes(images: Sequence[str], context: str, kubeconfig: str) -> None:
    """Copy images into the nodes of a cluster on this machine. Raises RuntimeError with the program's output."""
    loader = loader_command(context, kubeconfig)
    if not loader or not images:
        return
    command = [*loader, *images]
    if shutil.which(command[0]) is None:
        raise RuntimeError(f"imageDelivery is 'load', which needs `{command[0]}`, and that is not on PATH")
    pulumi.log.info(f"copying {len(images)} images into the nodes with `{command[0]}`, which may take minutes")
    started = time.monotonic()
    result = subprocess.run(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8", check=False, timeout=600.0
    )
    if result.returncode != 0:
        output = _LOG_LINE.sub("", result.stdout).strip()
        raise RuntimeError(f"`{' '.join(command)}` failed with exit code {result.returncode}: {output}")
    if failures := _FAILED_NODES.findall(result.stdout):
        raise RuntimeError(f"`{' '.join(command)}`: {'; '.join(failures)}")
    pulumi.log.info(f"copied the images into the nodes in {time.monotonic() - started:.0f} s")


def loader_command(context: str, kubeconfig: str) -> list[str]:
    """Return the command that copies images into a cluster's nodes, without the image arguments.

    The command is empty if the nodes share Docker's image store.

    Raises RuntimeError if no command is known for the cluster.
    """
    entry = contexts_of(kubeconfig).get(context, {})
    # Go by the cluster's name, which its tool has chosen, because users may rename the context.
    cluster = str(entry.get("cluster", context))
    if any(each["extension"].get("provider") == "minikube.sigs.k8s.io" for each in entry.get("extensions") or ()):
        return ["minikube", "image", "load", "--alsologtostderr", "--profile", cluster]
    if cluster in ("docker-desktop", "orbstack", "rancher-desktop"):
        return []
    tool, _, name = cluster.partition("-")
    if tool == "kind":
        return ["kind", "load", "docker-image", "--name", name]
    if tool == "k3d":
        return ["k3d", "image", "import", "--cluster", name]
    raise RuntimeError(
        f"imageDelivery is 'load', which supports kind, k3d, minikube, Docker Desktop, OrbStack and Rancher Desktop, "
        f"but not the cluster {cluster!r} of context {context!r}: set imageDelivery to push, and set registry"
    )
