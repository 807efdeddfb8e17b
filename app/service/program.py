"""Settings shared by all servers, and the internal HTTP server that the backup service and the controller run."""

import json
import logging
import os
import signal
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from prometheus_client import CollectorRegistry

from service.certificate_expiry import deadlines_or_expired, own_deadlines
from service.environment import parse_log_level, parse_nonblank, parse_port, variable
from service.falcon_app import FunctionResource
from service.http_server import HttpServer
from service.metrics_port import serve_metrics
from service.tls import TLS_DIR_VARIABLE, CertificateError, Identity
from service.tls_proxy import start_tls_proxy

_log = logging.getLogger(__name__)


@dataclass(frozen=True, kw_only=True)
class ServerSettings:
    """A server's addresses, log level and TLS identity."""

    pod: str = variable("MY_POD_NAME", parse_nonblank, "the pod's name")
    pod_ip: str = variable("MY_POD_IP", parse_nonblank, "the address at which other pods reach this one")
    port: int = variable("PORT", parse_port, "the TCP port to serve on, 1 to 65535 (default: 8080)", "8080")
    metrics_port: int = variable("METRICS_PORT", parse_port, "the port for metrics and probes (default: 8082)", "8082")
    log_level: str = variable("LOG_LEVEL", parse_log_level, "debug, info, warning or error (default: info)", "info")
    identity: Identity | None = variable(*TLS_DIR_VARIABLE)


def serve(
    app: object,
    settings: ServerSettings,
    roles: Collection[str],
    registry: CollectorRegistry,
    status: Callable[[], Mapping[str, object]],
    **options: Any,  # noqa: ANN401
) -> None:
    """Serve until the process gets SIGTERM or SIGINT. Then exit immediately, without waiting for threads.

    Only pods whose certificates have one of `roles` can reach the WSGI application. The metrics and /status are open to
    all clients. /status returns the result of `status` plus the certificate's deadlines. `options` are passed to
    waitress.
    """
    for signal_number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(signal_number, lambda *_: os._exit(0))
    address = start_tls_proxy(settings.identity, settings.pod_ip, settings.port, roles)
    server = HttpServer(app, settings.port, address, **options)
    status_resource = FunctionResource(
        lambda: json.dumps({**status(), **certificate_fields(settings.identity)}).encode()
    )
    serve_metrics(settings.metrics_port, registry, settings.identity, {"/status": status_resource})
    _log.info("serving on port %s", server.effective_port)
    server.run()


def certificate_fields(identity: Identity | None) -> dict[str, float]:
    """Return the fields of /status that have the certificate's deadlines."""
    if identity is not None:
        with suppress(CertificateError):  # `metrics_port.py` logs certificate errors other than expiry
            deadlines = deadlines_or_expired(lambda: own_deadlines(identity))
            return {"certificate_expires_at": deadlines.expires_at, "certificate_due_at": deadlines.due_at}
    return {}
