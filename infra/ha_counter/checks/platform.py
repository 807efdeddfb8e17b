"""The platform that images are built for. Unless the settings name one, it is detected from the usable nodes."""

import pulumi

from ha_counter.config.node_filter import ARCHITECTURE, Node, NodeFilter, parse_filter
from ha_counter.config.settings import Settings
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster


def detect_platform(settings: Settings) -> str | None:
    """Return the platform of the cluster's nodes. If the nodes can't be listed, log a warning and return None.

    Listing fails behind some proxies. Raises pulumi.RunError if the nodes have several architectures.
    """
    context = settings["context"] or None
    try:
        nodes = Cluster(settings["context"], settings["kubeconfig"]).list("v1", "Node")
    except CommandError as error:
        pulumi.log.warn(
            f"The nodes of context {context!r} can't be listed, so images are built for this machine's architecture. "
            f"Set `platform` if the nodes have a different architecture. ({error})"
        )
        return None
    return common_platform(nodes, parse_filter(settings["node_selector"], settings["tolerations"]), context)


def common_platform(nodes: list[Node], node_filter: NodeFilter, context: str | None) -> str:
    """Return the platform of the usable nodes. Raises pulumi.RunError if they have several architectures."""
    platforms = sorted({f"linux/{node['status']['nodeInfo']['architecture']}" for node in node_filter.usable(nodes)})
    if len(platforms) > 1:
        raise pulumi.RunError(
            f"The nodes of context {context!r} have several architectures, but images are built for only one: set "
            f"`platform` to {' or '.join(platforms)}. Pods will then run only on nodes of that platform"
        )
    # There may be no nodes yet, because some clusters create their first node only when a pod needs it.
    return platforms[0] if platforms else f"linux/{node_filter.labels.get(ARCHITECTURE, 'amd64')}"


def node_selector(platform: str | None) -> dict[str, str]:
    """Return labels that select the nodes for a platform's images. `make render` uses the architecture "any"."""
    architecture = platform.split("/")[1] if platform else "any"
    architecture_label = {} if architecture == "any" else {ARCHITECTURE: architecture}
    return {"kubernetes.io/os": "linux", **architecture_label}
