"""The counter's replicas, which remember the count while etcd does not answer."""

import json
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Object
from ha_counter.names import LOOPBACK_PORT
from tools.kube.kube import Kube
from tools.kube.pod_http import call_pod, call_workload, first_pod, pods_of
from tools.waiting import wait_for

# Seconds to wait for a response that needs etcd. The replica itself waits three seconds.
_CALL_TIMEOUT = 15.0


def wait_until_counting(kube: Kube, namespace: str) -> None:
    """Wait until every replica can count. Raises CommandError with the reason if a replica still can't at the timeout.

    Checking pod readiness is not enough, because Kubernetes reports stale readiness after all nodes have restarted.
    """

    def can_count() -> bool:
        for pod in pods_of(kube, namespace, "counter"):
            call_pod(kube, pod, 8080, "GET", "/healthz")
        return True

    wait_for("all replicas are ready to count", can_count)


def status(kube: Kube, namespace: str) -> dict[str, Any]:
    """Return a replica's `/status`. Raises CommandError."""
    return status_of(kube, first_pod(kube, namespace, "counter"))


def status_of(kube: Kube, pod: Object) -> dict[str, Any]:
    """Return this replica's `/status`. Raises CommandError."""
    return _read(kube, pod, "/status")


def count(kube: Kube, namespace: str) -> int | None:
    """Return the count from a replica, or None if no replica returns it."""
    try:
        return int(_read(kube, first_pod(kube, namespace, "counter"), "/fetch")["value"])
    except CommandError, TypeError:  # the value is None if the total is invalid
        return None


def raise_totals(kube: Kube, namespace: str, numbers: Mapping[str, int]) -> dict[str, Any]:
    """Have a replica raise counters, and return its response (see `RaiseTotals`). Raises CommandError."""
    return dict(json.loads(call(kube, namespace, "PUT", "/raise", json.dumps(numbers).encode())))


def call(kube: Kube, namespace: str, method: str, path: str, body: bytes | None = None) -> bytes:
    """Send a request to a replica's loopback port, and return the response's body. Raises CommandError."""
    return call_workload(kube, namespace, "counter", LOOPBACK_PORT, method, path, body, timeout=_CALL_TIMEOUT)


def may_have_only_copy(kube: Kube, namespace: str) -> bool:
    """Return whether the newest count may be lost if the replicas are deleted.

    That is the case if no replica can reach etcd, and at least one replica remembers a count.
    """
    is_remembered = False
    for pod in pods_of(kube, namespace, "counter"):
        if not _is_running(pod):
            continue
        answer = {}
        with suppress(CommandError):
            answer = status_of(kube, pod)
        if answer.get("count") is not None:
            return False
        # Assume that a replica remembers a count if it does not answer.
        is_remembered = is_remembered or answer.get("remembers_count", True)
    return is_remembered


def _read(kube: Kube, pod: Object, path: str) -> dict[str, Any]:
    """GET a path from a replica, and return the JSON response. Raises CommandError."""
    return dict(json.loads(call_pod(kube, pod, LOOPBACK_PORT, "GET", path)))


def _is_running(pod: Object) -> bool:
    """Return whether the counter container is running. Before it starts or after a crash, it remembers no count."""
    return "running" in _counter_container(pod.get("status", {}).get("containerStatuses", [])).get("state", {})


def _counter_container(containers: list[Object]) -> Object:
    """Return the counter container's spec or status, skipping injected sidecars, or {} if it is not listed yet."""
    return next((each for each in containers if each["name"] == "counter"), {})
