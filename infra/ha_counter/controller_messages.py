"""The controller's urgent messages as warnings of `pulumi up`, which otherwise only says that members are not ready."""

import asyncio
from contextlib import suppress

import pulumi

from ha_counter.errors import CommandError
from ha_counter.kube import Cluster
from ha_counter.outputs import cluster_address
from ha_counter.settings import Settings
from ha_counter.shared import PORTS, Workload

# Seconds between two questions to the controller. Members that wait for nothing are ready sooner.
_INTERVAL = 20.0


async def warn_until_deployed(members: pulumi.Resource, settings: Settings, namespace: str) -> None:
    """Warn with each new urgent message of the controller, until Pulumi is done with the members' StatefulSet."""
    address = await cluster_address(settings)
    if address is None or pulumi.runtime.is_dry_run():
        return
    deployed, last_message = asyncio.ensure_future(members.urn.future()), ""
    while not (await asyncio.wait([deployed], timeout=_INTERVAL))[0]:
        message = await asyncio.to_thread(_urgent_message, *address, namespace)
        if message and message != last_message:
            pulumi.log.warn(f"The members are not ready yet. The controller says: {message}")
            last_message = message
    await deployed  # otherwise asyncio would log a failure as never retrieved


def _urgent_message(kubeconfig: str, context: str, namespace: str) -> str:
    """Return the controller's message, or "" if it is not urgent, or if the controller can't be asked."""
    with suppress(CommandError):
        port = PORTS[Workload.CONTROLLER]["metrics"]
        path = f"/api/v1/namespaces/{namespace}/services/{Workload.CONTROLLER}:{port}/proxy/status"
        status = Cluster(context, kubeconfig).find(path, "the controller")
        if status and status["urgent"]:
            return str(status["says"])
    return ""
