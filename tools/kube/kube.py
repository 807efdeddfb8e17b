"""The Kubernetes client for commands. It extends `Cluster` with apply, delete, exec and port forwarding."""

import json
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from http import HTTPStatus
from typing import Any
from urllib.parse import urlencode

from kubernetes.stream.ws_client import ERROR_CHANNEL, STDERR_CHANNEL, STDOUT_CHANNEL, PortForward
from websocket import ABNF, WebSocket, WebSocketBadStatusException, WebSocketException

from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster, Object, RefusedError, describe, refusal_reason
from ha_counter.kube.objects import named
from tools.waiting import wait_for

DELETE_TIMEOUT = 180.0  # seconds
_EXECUTE_TIMEOUT = 60.0

# `list_all` skips a kind on these statuses, because we own no objects of a kind that can't be listed, or whose
# aggregated API server is down.
_NOT_LISTABLE = (
    HTTPStatus.FORBIDDEN,
    HTTPStatus.NOT_FOUND,
    HTTPStatus.METHOD_NOT_ALLOWED,
    HTTPStatus.SERVICE_UNAVAILABLE,
)


class Kube(Cluster):
    """A client for the cluster of one kubeconfig context. All methods raise CommandError."""

    def apply(self, wanted: Object, manager: str, *, dry_run: bool = False) -> Object:
        """Apply the object with server-side apply, and return the live object. Other managers' fields are preserved.

        A dry run changes nothing, and returns the object as it would be.
        """
        query = urlencode({**({"dryRun": "All"} if dry_run else {}), "fieldManager": manager, "force": "true"})
        path = f"{self.path_of(wanted)}?{query}"
        return self.request("PATCH", path, describe(wanted), wanted, "application/apply-patch+yaml")

    def delete(self, item: Object) -> None:
        """Delete the object if it exists. Foreground deletion removes its dependents first."""
        with _ignoring(HTTPStatus.NOT_FOUND):
            self.request("DELETE", self.path_of(item), describe(item), {"propagationPolicy": "Foreground"})

    def list_all(self, namespace: str | None = None, selector: str = "") -> Iterator[Object]:
        """Yield the objects of all kinds. With a namespace, yield only those that are in it."""
        groups = self.request("GET", "/apis", str(self.context))["groups"]
        for api_version in ("v1", *(group["preferredVersion"]["groupVersion"] for group in groups)):
            kinds = {}
            with _ignoring(*_NOT_LISTABLE, HTTPStatus.INTERNAL_SERVER_ERROR):
                kinds = self.kinds(api_version)
            for kind, resource in kinds.items():
                is_in_scope = kind != "Event" and (resource["namespaced"] or not namespace)
                if is_in_scope and {"list", "delete"} <= {*(resource["verbs"] or ())}:
                    with _ignoring(*_NOT_LISTABLE):
                        yield from self.list(api_version, kind, namespace, selector)

    def forward(self, namespace: str, pod: str, port: int) -> PortForward:
        """Return a connection to a pod's port, like `kubectl port-forward`.

        This method succeeds even if nothing listens on the port. The connection is then closed, and its `error` method
        returns the reason.
        """
        connection = self._open(namespace, pod, "portforward", {"ports": port}, f"port {port} can't be reached")
        return PortForward(connection, [port])

    def execute(self, namespace: str, pod: str, container: str, command: Sequence[str]) -> str:
        """Run a command in a container, like `kubectl exec`, and return its stdout. Raises CommandError if it fails."""
        query = {"container": container, "command": command, "stdout": "true", "stderr": "true"}
        channels = defaultdict[int, bytearray](bytearray)
        with closing(self._open(namespace, pod, "exec", query, f"can't run {command[0]}")) as connection:
            connection.settimeout(_EXECUTE_TIMEOUT)
            try:
                # The first byte of each message is the number of its channel.
                while (message := connection.recv_data())[0] != ABNF.OPCODE_CLOSE:
                    channels[message[1][0]] += message[1][1:]
            except (WebSocketException, OSError) as error:
                if not channels[ERROR_CHANNEL]:
                    raise CommandError(f"Pod {namespace}/{pod}: no answer from {command[0]}: {error}") from error
        status = json.loads(channels[ERROR_CHANNEL] or "{}")
        if status.get("status") != "Success":
            last_error = channels[STDERR_CHANNEL].decode(errors="replace").strip().rpartition("\n")[2]
            reason = last_error or status.get("message", "the connection was lost")
            raise CommandError(f"Pod {namespace}/{pod}: {command[0]} failed: {reason}")
        return channels[STDOUT_CHANNEL].decode(errors="replace")

    def _open(self, namespace: str, pod: str, subresource: str, query: Mapping[str, Any], failure: str) -> WebSocket:
        path = f"{self.path_of(named('Pod', namespace, pod))}/{subresource}?{urlencode(query, doseq=True)}"
        try:
            return self._connection.open_websocket(path)
        except WebSocketBadStatusException as error:
            reason = refusal_reason(error.status_code, error.resp_body or b"")
            if error.status_code == HTTPStatus.FORBIDDEN:
                reason += f". You need the permissions `get` and `create` on pods/{subresource}"
            raise CommandError(f"Pod {namespace}/{pod}: {failure}: {reason}") from error
        except (WebSocketException, OSError) as error:
            raise CommandError(f"Pod {namespace}/{pod}: {failure}: {error}") from error


def delete_and_wait(kube: Kube, item: Object) -> None:
    """Delete the object and wait until it is gone. Raises CommandError if it still exists at the timeout."""
    kube.delete(item)
    wait_for(f"{describe(item)} is gone", lambda: kube.get(item) is None, DELETE_TIMEOUT)


@contextmanager
def _ignoring(*statuses: int) -> Iterator[None]:
    try:
        yield
    except RefusedError as error:
        if error.status not in statuses:
            raise
