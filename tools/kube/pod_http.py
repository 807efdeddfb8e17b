"""HTTP requests to a workload's pods.

They go through the API server, so they need no node port, and work from anywhere.
"""

import http.client
import json
from collections.abc import Mapping
from typing import Any

from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Object, is_ready
from ha_counter.kube.objects import list_pods, selector_of
from tools.kube.kube import Kube

ANSWER_TIMEOUT = 3.0
BLOCK_SIZE = 1 << 20  # bytes of the body that are read and sent at once


def call_workload(
    kube: Kube,
    namespace: str,
    workload: str,
    port: int,
    method: str,
    path: str,
    body: Any = None,  # noqa: ANN401 - bytes or a file
    headers: Mapping[str, str] | None = None,
    timeout: float = ANSWER_TIMEOUT,
) -> bytes:
    """Send a request to one of a workload's pods, preferring a ready pod, and return the response body.

    Raises CommandError if there is no pod, if it does not answer, or if it returns an error. `workload` is the pods'
    app.kubernetes.io/name label. The call fails after `timeout` seconds without data.
    """
    return call_pod(kube, first_pod(kube, namespace, workload), port, method, path, body, headers, timeout)


def first_pod(kube: Kube, namespace: str, workload: str) -> Object:
    """Return a workload's ready pod, or else an unready pod, which may report what is wrong. Raises CommandError."""
    pods = pods_of(kube, namespace, workload)
    if not pods:
        raise CommandError(f"{workload} has no pod; see `kubectl get pods --namespace {namespace}`")
    return pods[0]


def pods_of(kube: Kube, namespace: str, workload: str) -> list[Object]:
    """Return the pods of a workload that are not being deleted: first the ready ones, then other running ones."""
    pods = list_pods(kube, namespace, selector_of(workload))
    staying = [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]
    return sorted(staying, key=lambda pod: (not is_ready(pod), pod.get("status", {}).get("phase") != "Running"))


def call_pod(
    kube: Kube,
    pod: Object,
    port: int,
    method: str,
    path: str,
    body: Any = None,  # noqa: ANN401 - bytes or a file
    headers: Mapping[str, str] | None = None,
    timeout: float = ANSWER_TIMEOUT,
) -> bytes:
    """Return the pod's response. Raises CommandError if it does not answer, or returns an error."""
    metadata = pod["metadata"]
    workload = metadata["labels"]["app.kubernetes.io/name"]
    forward = kube.forward(metadata["namespace"], metadata["name"], port)
    connection = http.client.HTTPConnection(workload, port, blocksize=BLOCK_SIZE)
    connection.sock = forward.socket(port)
    connection.sock.settimeout(timeout)
    try:
        connection.request(method, path, body, dict(headers or {}))
        response = connection.getresponse()
        content = response.read()
    except (OSError, http.client.HTTPException) as error:
        raise CommandError(f"{workload} does not answer: {forward.error(port) or error}") from error
    finally:
        connection.close()
    if response.status >= 300:
        raise CommandError(f"{workload}: {_error_reason(content)}")
    return content


def _error_reason(content: bytes) -> str:
    """Return the reason from an error response. Falcon puts it in "description", and the counter in "message"."""
    try:
        error = json.loads(content)
        return str(error["description"] if "description" in error else error["message"])
    except ValueError, KeyError, TypeError:
        return content[:200].decode(errors="replace")
