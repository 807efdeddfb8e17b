"""The port on which `ha-counter` reads the status and the count, raises counters and holds counting, without a token.

It listens only on the pod's loopback address, so it is reached with `kubectl port-forward`. A separate port is needed
because the client port can't trust loopback connections, which may come from a service mesh proxy.
"""

import json
import threading

from counter.http.api import Dependencies
from counter.http.handlers.hold import HoldSwitch
from counter.http.handlers.raise_totals import RaiseTotals
from counter.http.responses import result
from counter.protocol.queries import total_query
from service.falcon_app import FunctionResource, new_app
from service.http_server import HttpServer


def serve_loopback(port: int, dependencies: Dependencies) -> None:
    """Serve the port in background threads until the process exits. Raises OSError if the port is in use."""
    replica = dependencies.replica

    def fetch() -> bytes:
        query = total_query("")
        return json.dumps({"value": result(replica.fetch(query))[query].get("", 0)}).encode()

    resources = {
        "/fetch": FunctionResource(fetch),
        "/hold": HoldSwitch(replica),
        "/raise": RaiseTotals(replica),
        "/status": FunctionResource(lambda: result(dependencies.read_status())),
    }
    server = HttpServer(new_app(resources), port, "127.0.0.1", threads=2)
    threading.Thread(target=server.run, name="loopback port", daemon=True).start()
