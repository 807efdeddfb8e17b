"""Preflight checks of the config, the account's permissions and Docker. The Pulumi program does all other checks."""

import re
import shlex
from contextlib import suppress

import docker
import pulumi

from ha_counter.checks.permissions import describe_missing_namespace, describe_missing_permission
from ha_counter.config.keys import SECRET_KEYS
from ha_counter.config.node_filter import parse_filter
from ha_counter.config.parsing import from_config
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import RefusedError, is_ready
from ha_counter.kube.objects import PART_OF_SELECTOR, is_part_of_counter, list_pods, members_config
from local.docker_images import docker_client, require_builder
from ops import retained
from ops.stack_config import ENCRYPTED, PROJECT, StackConfig
from ops.target import Target
from tools.kube.kube import Kube


def check_config(config: StackConfig) -> None:
    """Validate the config with the Pulumi program's parser. Raises CommandError that lists all problems.

    Only the Pulumi CLI can read Pulumi environments and encrypted values. If the config uses them, validation is left
    to the program when it runs.
    """
    encrypted = {key.removeprefix(f"{PROJECT}:") for key, value in config.values.items() if value == ENCRYPTED}
    if encrypted - SECRET_KEYS:  # SECRET_KEYS accept any text, so the placeholder passes
        return
    pulumi.runtime.set_all_config(dict(config.values))
    try:
        from_config(PROJECT)
    except pulumi.RunError as error:
        raise CommandError(str(error)) from error


def check_permissions(target: Target) -> None:
    """Raise CommandError if the cluster or the account's permissions don't suit the setting `createNamespace`.

    A live stack passes, and gets a warning from the Pulumi program.
    """
    with suppress(RefusedError):
        if is_part_of_counter(target.kube.get(members_config(target.namespace))):
            return
    describe_problem = describe_missing_permission if target.config.creates_namespace else describe_missing_namespace
    if problem := describe_problem(target.kube, target.namespace):
        raise CommandError(problem)


def check_nodes_answer(config: StackConfig, kube: Kube) -> None:
    """Raise CommandError if pods of the deployment are on an unreachable node, where Kubernetes can't stop them.

    Kubernetes notices the loss of a node only after 50 seconds.
    """
    nodes = kube.list_if_permitted("v1", "Node") or []
    lost_nodes = {node["metadata"]["name"] for node in nodes if not is_ready(node)}
    stuck_pods = [
        f"{pod['metadata']['name']} on {pod['spec']['nodeName']}"
        for namespace in retained.namespaces(kube, config)
        for pod in list_pods(kube, namespace, PART_OF_SELECTOR)
        if pod["spec"].get("nodeName") in lost_nodes
    ]
    if stuck_pods:
        raise CommandError(
            f"Nothing was deleted, because these pods are on nodes that do not answer: {', '.join(stuck_pods)}.\n"
            "Start the nodes (in a kind or local cluster, `make up` does this), and run the command again. If a node "
            "is permanently lost, delete it first: "
            f"{shlex.join(['kubectl', '--context', config['context'], 'delete', 'node'])} NAME"
        )


def check_builder(target: Target) -> None:
    """Raise CommandError if the built-in engine can't build images for the nodes. Pulumi has its own builder."""
    config = target.config
    if config["imageDelivery"] == "existing":
        return
    all_nodes = target.kube.list_if_permitted("v1", "Node") or []
    nodes = parse_filter(config["nodeSelector"], config["tolerations"]).usable(all_nodes)
    platforms = {config["platform"] or f"linux/{node['status']['nodeInfo']['architecture']}" for node in nodes}
    # If the nodes have different platforms, the Pulumi program tells the user to set `platform`.
    require_builder(platforms.pop() if len(platforms) == 1 else config["platform"] or None)


def check_registry(config: StackConfig) -> None:
    """Raise CommandError if images are to be pushed to a registry that the Docker engine can't reach.

    An error from the registry is fine: most registries require credentials, and the image may not exist yet.
    """
    if config["imageDelivery"] != "push":
        return
    try:
        docker_client().images.get_registry_data(f"{config['registry']}/ha-counter-counter")
    except docker.errors.DockerException as error:
        if re.search(r"dial tcp|Client\.Timeout", str(error)):
            raise CommandError(
                f"registry {config['registry']!r} is unreachable, so Docker can't push the images: correct "
                f"`registry` in Pulumi.{config.stack}.yaml, or choose another stack (for kind: STACK=kind): {error}"
            ) from error
