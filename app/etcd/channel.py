"""gRPC channels to etcd members, and the translation of gRPC errors."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import grpc

from etcd.endpoints import Endpoint, url_host
from etcd.errors import CompactedError, EtcdRefusedError, EtcdUnavailableError

# Default call timeout, in seconds. No HTTP client of the counter waits for a call that uses this default.
CALL_TIMEOUT = 2.0

# The DNS name that every member's certificate contains.
_CERTIFICATE_NAME = "etcd"

_OPTIONS = (
    # A transaction must never be sent twice, and gRPC can't know whether the first one was applied.
    ("grpc.enable_retries", 0),
    # The connect timeout, and the backoff between connection attempts. The defaults (20 s, and up to 120 s) are too
    # long, because a member's pod may come back with a new IP address.
    ("grpc.min_reconnect_backoff_ms", 1000),
    ("grpc.initial_reconnect_backoff_ms", 200),
    ("grpc.max_reconnect_backoff_ms", 1000),
    ("grpc.dns_min_time_between_resolutions_ms", 1000),
    # Close the connection if a member hangs and a ping goes unanswered for a second (ping_timeout), or if packets are
    # lost and nothing is acknowledged for a second (keepalive_timeout, which gRPC uses as TCP_USER_TIMEOUT). etcd
    # closes connections whose pings arrive less than 5 s apart, so the 6 s interval leaves a second for delayed pings.
    # etcd also forbids pings while no call is open, and gRPC sends none then. etcd does not limit concurrent calls.
    # By default, gRPC would send only one ping a minute on an idle watch (max_pings_without_data).
    ("grpc.keepalive_time_ms", 6000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.keepalive_timeout_ms", 1000),
    ("grpc.http2.ping_timeout_ms", 1000),
    # One revision can exceed gRPC's default of 4 MB, because thousands of keys are deleted at once when a lease ends.
    ("grpc.max_receive_message_length", -1),
    # Each channel gets its own connections. By default, all channels of a process share them, and a new channel gets a
    # broken connection again as long as any other channel has it.
    ("grpc.use_local_subchannel_pool", 1),
    # Ignore proxy environment variables, which are meant for traffic that leaves the cluster.
    ("grpc.enable_http_proxy", 0),
)

# These status codes mean that etcd has not applied the request. After any other code, the outcome is unknown. That
# includes a full database (RESOURCE_EXHAUSTED), because etcd applies the transaction that fills the database and still
# returns this error (quotaApplierV3 in etcd's source).
_REFUSAL_CODES = {
    grpc.StatusCode.INVALID_ARGUMENT,
    grpc.StatusCode.FAILED_PRECONDITION,
    grpc.StatusCode.NOT_FOUND,
    grpc.StatusCode.PERMISSION_DENIED,
    grpc.StatusCode.UNAUTHENTICATED,
}

# etcd returns this error if its users changed while it was authenticating the caller. The request was not applied, so
# the call is retried.
_AUTH_CHANGED = "revision of auth store is old"

# The error from a learner, which serves few requests. A voting member would accept the same request.
_LEARNER_REFUSAL = "not supported for learner"


def open_channel(endpoint: Endpoint) -> grpc.Channel:
    """Return a channel to a member. It connects when it is first used, and again after the connection breaks."""
    target = f"dns:///{url_host(endpoint.host)}:{endpoint.port}"
    if (identity := endpoint.identity) is None:
        return grpc.insecure_channel(target, options=_OPTIONS)
    credentials = grpc.ssl_channel_credentials(
        identity.trusted_pem.encode(), identity.key.read_bytes(), identity.certificate.read_bytes()
    )
    return grpc.secure_channel(
        target, credentials, options=(*_OPTIONS, ("grpc.ssl_target_name_override", _CERTIFICATE_NAME))
    )


def call(method: Any, request: Any, timeout: float = CALL_TIMEOUT) -> Any:  # noqa: ANN401  # untyped stubs
    """Call a gRPC stub method.

    Raises EtcdUnavailableError if there is no response within `timeout` seconds, and EtcdRefusedError if etcd rejects
    the request.
    """
    while True:
        try:
            with translate_errors():
                return method(request, timeout=timeout)
        except EtcdRefusedError as error:
            if _AUTH_CHANGED not in str(error):
                raise


@contextmanager
def translate_errors() -> Iterator[None]:
    """Convert gRPC's exceptions to the exceptions in `errors.py`."""
    try:
        yield
    except ValueError as error:  # raised by gRPC if the channel is closed
        raise EtcdUnavailableError(str(error)) from error
    except grpc.RpcError as error:
        code, details = error.code(), str(error.details()).removeprefix("etcdserver: ")
        if code is grpc.StatusCode.OUT_OF_RANGE:
            raise CompactedError(details) from error
        if code in _REFUSAL_CODES and _LEARNER_REFUSAL not in details:
            raise EtcdRefusedError(details) from error
        raise EtcdUnavailableError(f"{code.name}: {details}") from error
