"""A local gRPC server that returns canned responses and records all calls."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any, Self

import grpc

from service.tls import Identity

# A serialized response, or the status code of a failed call, optionally with details.
type CallResult = bytes | grpc.StatusCode | tuple[grpc.StatusCode, str]


@dataclass
class FakeGrpcServer:
    """The server, which runs while it is used as a context manager.

    Attributes:
        answers: The responses by method, such as "/etcdserverpb.KV/Range". Other methods are unimplemented.
        calls: The method and serialized request of each call, the oldest first.
        identity: The server's identity for TLS, or None if it does not use TLS.
        host: The address to listen on, as in a URL.
    """

    answers: dict[str, CallResult] = field(default_factory=dict)
    calls: list[tuple[str, bytes]] = field(default_factory=list)
    identity: Identity | None = None
    host: str = "127.0.0.1"

    def __enter__(self) -> Self:
        self._server = grpc.server(ThreadPoolExecutor(4))
        self._server.add_generic_rpc_handlers((_Handler(self._answer),))
        self.address = f"{self.host}:{self._listen(f'{self.host}:0')}"
        self._server.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.stop(0).wait()

    def requests(self, method: str) -> list[bytes]:
        """Return the serialized requests that one method has received."""
        return [request for called_method, request in self.calls if called_method == method]

    def _listen(self, address: str) -> int:
        if self.identity is None:
            return int(self._server.add_insecure_port(address))
        key, certificate, authorities = (
            file.read_bytes() for file in (self.identity.key, self.identity.certificate, self.identity.authorities)
        )
        credentials = grpc.ssl_server_credentials([(key, certificate)], authorities, require_client_auth=True)
        return int(self._server.add_secure_port(address, credentials))

    def _answer(self, method: str, request: bytes, context: Any) -> bytes:  # untyped
        self.calls.append((method, request))
        result = self.answers.get(method, grpc.StatusCode.UNIMPLEMENTED)
        if not isinstance(result, bytes):
            context.abort(*(result if isinstance(result, tuple) else (result, "an error for this test")))
        return bytes(result)


class _Handler(grpc.GenericRpcHandler):  # type: ignore[misc]  # untyped
    """Handles every method as a unary call with raw bytes."""

    def __init__(self, answer: Callable[[str, bytes, Any], bytes]) -> None:
        self._answer = answer

    def service(self, details: Any) -> Any:  # untyped
        return grpc.unary_unary_rpc_method_handler(
            lambda request, context: self._answer(details.method, request, context)
        )
