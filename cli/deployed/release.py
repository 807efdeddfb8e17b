"""The check that a deployment's release is recent enough for this command."""

import json
from contextlib import suppress

from cli.deployment import Deployment
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Object
from ha_counter.kube.objects import named
from ha_counter.names import PORTS, Workload
from service import versions
from tools.kube.pod_http import call_pod, pods_of


def require_supported(deployment: Deployment) -> None:
    """Raise CommandError if the deployment is known to run a release before 1.8.0."""
    is_too_old = False
    with suppress(CommandError):  # an outage or a missing permission says nothing about the release
        is_too_old = _is_too_old(deployment)
    if is_too_old:
        raise CommandError(
            f"the deployment in {deployment.location} runs a release before 1.8.0, which this command does not "
            "support. Use the command of the deployment's own release, or upgrade the deployment; see docs/upgrading.md"
        )


def _is_too_old(deployment: Deployment) -> bool:
    kube, namespace = deployment.kube, deployment.namespace
    pods = pods_of(kube, namespace, Workload.COUNTER)
    if not pods:
        replicas = kube.get(named("Deployment", namespace, "counter-deployment"))
        return replicas is not None and "LOOPBACK_PORT" not in _variable_names(replicas["spec"]["template"])
    # Before 1.8.0, only replicas that require tokens have the loopback port. So only those must be asked, unless
    # they get their clients from a ConfigMap, which no such release did.
    variables = _variable_names(pods[0])
    if {"LOOPBACK_PORT", "COUNTER_CLIENTS"} <= variables:
        response = call_pod(kube, pods[0], PORTS[Workload.COUNTER]["metrics"], "GET", "/version")
        return versions.parse(json.loads(response)["release"]) < (1, 8)
    return "LOOPBACK_PORT" not in variables


def _variable_names(pod: Object) -> set[str]:
    """Return the names of the environment variables whose values are part of a pod or its template."""
    variables = [variable for container in pod["spec"]["containers"] for variable in container.get("env", [])]
    return {variable["name"] for variable in variables if "value" in variable}
