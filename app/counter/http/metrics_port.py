"""The Kubernetes probe endpoints and /version, which a replica serves on its `metrics` port.

Clients can't reach this port, and it has its own connections and threads. So probes get a response even when clients
overload the replica, and they can report that the event loop for clients hangs.
"""

from collections.abc import Callable, Mapping

import falcon

from counter.http.api import Dependencies
from counter.http.responses import json_body
from service.falcon_app import FunctionResource


def resources(
    dependencies: Dependencies, versions: Mapping[str, str], is_hanging: Callable[[], bool]
) -> dict[str, object]:
    """Return the Falcon resources by path. `is_hanging` returns whether the event loop for clients hangs."""
    healthz = dependencies.healthz()

    def livez() -> bytes:
        """Fail only if the event loop hangs. An etcd outage is no reason to fail, because a restart would not help."""
        if is_hanging():
            raise falcon.HTTPServiceUnavailable(description="The loop that serves clients hangs.")
        return b'{"message": "Status OK"}'

    def readyz() -> bytes:
        """Fail if the event loop hangs, or if `/healthz` on the client port would return an error."""
        livez()
        return healthz.response_body(dependencies.count_members())

    version = json_body(f"version = {versions['version']}", **dependencies.node_and_pod, **versions)
    return {
        "/healthz": FunctionResource(readyz),
        "/livez": FunctionResource(livez),
        "/version": FunctionResource(lambda: version),
    }
