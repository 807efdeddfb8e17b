"""The unauthenticated `metrics` port. It reports the process's health, but exposes no data and accepts no commands."""

import logging
import threading
from collections.abc import Mapping

from prometheus_client import (
    CONTENT_TYPE_LATEST,
    CollectorRegistry,
    Gauge,
    ProcessCollector,
    disable_created_metrics,
    generate_latest,
)

from service.certificate_expiry import EXPIRED, Deadlines, own_deadlines
from service.falcon_app import FunctionResource, new_app
from service.http_server import HttpServer
from service.tls import CertificateError, Identity

_log = logging.getLogger(__name__)


def serve_metrics(
    port: int,
    registry: CollectorRegistry,
    identity: Identity | None,
    resources: Mapping[str, object],
    address: str = "",
) -> None:
    """Serve /metrics, /healthz and `resources` in threads until the process ends. Raises OSError if the port is taken.

    Also adds process metrics and the certificate's deadlines to `registry`. `resources` maps paths to Falcon
    resources.
    """
    # Otherwise each Prometheus counter would get an unneeded `_created` series.
    disable_created_metrics()  # type: ignore[no-untyped-call]
    ProcessCollector(registry=registry)
    if identity is not None:
        Gauge(
            "ha_counter_certificate_expiry_timestamp_seconds",
            "Time at which the certificate expires, as a Unix timestamp, or 0 if peers would reject it.",
            registry=registry,
        ).set_function(lambda: _deadlines_of(identity).expires_at)
        Gauge(
            "ha_counter_certificate_due_timestamp_seconds",
            "Time from which the certificate is due for renewal, as a Unix timestamp, or 0 if peers would reject it.",
            registry=registry,
        ).set_function(lambda: _deadlines_of(identity).due_at)
        _deadlines_of(identity)  # log an invalid certificate at startup
    # Don't log clients that disconnect, nor requests that wait a moment for a thread.
    logging.getLogger("waitress").setLevel(logging.ERROR)
    routes = {
        "/metrics": FunctionResource(lambda: generate_latest(registry), CONTENT_TYPE_LATEST),
        # /healthz does not check the process's dependencies, because restarting the process would not fix them.
        "/healthz": FunctionResource(lambda: b'{"status": "ok"}'),
        **resources,
    }
    server = HttpServer(new_app(routes), port, address, ident=None)  # no Server header
    threading.Thread(target=server.run, name="metrics port", daemon=True).start()


def _deadlines_of(identity: Identity) -> Deadlines:
    try:
        return own_deadlines(identity)
    except CertificateError as error:
        _log.error(
            "the certificate in %s would be rejected by peers: %s. Renew it with `pulumi up` or your own issuer",
            identity.folder,
            error,
        )
        return EXPIRED
