"""The JSON API for clients."""

from collections.abc import Callable, Mapping
from concurrent.futures import Future
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import NoReturn

import falcon

from counter.http.access import Clients, RefusedError
from counter.http.handlers.counters import Counters
from counter.http.handlers.fetch import Fetch
from counter.http.handlers.healthz import Healthz
from counter.http.handlers.increment import Increment
from counter.http.handlers.status import Status
from counter.http.page.page import Page
from counter.http.responses import json_body, serialize_error
from counter.http.telemetry import TelemetryMiddleware
from counter.http.two_step_app import TwoStepApp
from counter.metrics import Metrics
from counter.replica import Replica
from service.falcon_app import FunctionResource


@dataclass(frozen=True)
class Dependencies:
    """The objects and functions that the app needs to answer requests.

    Attributes:
        count_members: Starts to read the number of etcd members. The read needs a quorum.
        is_stopping: Returns whether the replica is shutting down, and so should get no new clients.
        node_and_pod: The names of the replica's `node` and `pod`, which some responses include.
        read_status: Starts to collect the status of the whole system, as JSON.
        requires_key: Whether an increment without an idempotency key is rejected.
    """

    replica: Replica
    clients: Clients
    count_members: Callable[[], Future[int]]
    is_stopping: Callable[[], bool]
    metrics: Metrics
    node_and_pod: Mapping[str, str]
    read_status: Callable[[], Future[bytes]]
    requires_key: bool

    def healthz(self) -> Healthz:
        """Return the health check, which the client port and the metrics port both serve."""
        return Healthz(self.count_members, self.node_and_pod, self.is_stopping, self.replica.advice_on_hold)


def create_app(dependencies: Dependencies) -> TwoStepApp:
    replica, clients, node_and_pod = dependencies.replica, dependencies.clients, dependencies.node_and_pod
    increment = Increment(replica, clients, dependencies.metrics, requires_key=dependencies.requires_key)
    fetch = Fetch(replica, clients, node_and_pod)
    static = json_body("meaning of life = 42", **node_and_pod)
    openapi_document = Path(__file__).with_name("openapi.json").read_bytes()
    resources = {
        "/": Page(),
        "/counters": Counters(replica, clients),
        "/fetch": fetch,
        "/fetch/{name}": fetch,
        "/healthz": dependencies.healthz(),
        "/increment": increment,
        "/increment/{name}": increment,
        "/openapi.json": FunctionResource(lambda: openapi_document),
        "/static": FunctionResource(lambda: static),
        "/status": Status(clients, dependencies.read_status),
    }
    app = TwoStepApp(resources)
    app.falcon_app.add_middleware(TelemetryMiddleware(dependencies.metrics))
    app.falcon_app.add_error_handler(RefusedError, partial(_count_refusal, dependencies.metrics))
    app.falcon_app.set_error_serializer(serialize_error)
    app.falcon_app.add_sink(_answer_server_options, r"\*")
    return app


def _count_refusal(
    metrics: Metrics, _request: falcon.Request, _response: falcon.Response, error: RefusedError, *_: object
) -> NoReturn:
    metrics.request_refused(error.reason)
    raise error


def _answer_server_options(req: falcon.Request, resp: falcon.Response, **_: object) -> None:  # noqa: ARG001
    """Respond to `OPTIONS *`, which applies to the whole server rather than to a resource (RFC 9110 9.3.7)."""
    resp.set_header("Allow", "GET, HEAD, POST, OPTIONS")
