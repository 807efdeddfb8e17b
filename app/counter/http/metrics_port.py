"""Kubernetes' probes and the versions, which a replica serves on its port `metrics`.

Clients can't reach this port, and it has its own connections and threads. So the probes are answered even if there are
too many clients, and they can fail if the loop that serves clients hangs.
"""

from collections.abc import Callable, Mapping

import falcon

from counter.http.api import Dependencies
from counter.http.handlers.healthz import Healthz
from counter.http.responses import json_body
from service.falcon_app import FunctionResource


def resources(
    dependencies: Dependencies, versions: Mapping[str, str], is_hanging: Callable[[], bool]
) -> dict[str, object]:
    """Return Falcon resources by their paths. `is_hanging` returns whether clients are no longer served."""
    healthz = Healthz(dependencies.count_members, dependencies.node_and_pod, dependencies.is_stopping)

    def livez() -> bytes:
        """Fail if clients are not served at all. Without etcd they get errors, but a restart would not help."""
        if is_hanging():
            raise falcon.HTTPServiceUnavailable(description="The loop that serves clients hangs.")
        return b'{"message": "Status OK"}'

    def readyz() -> bytes:
        """Fail if clients are not served, or would get an error from `/healthz`."""
        livez()
        return healthz.response_body(dependencies.count_members())

    version = json_body(f"version = {versions['version']}", **dependencies.node_and_pod, **versions)
    return {
        "/healthz": FunctionResource(readyz),
        "/livez": FunctionResource(livez),
        "/version": FunctionResource(lambda: version),
    }
