"""Simulated kubelets. One thread reports the status of all pods to the API server, as real kubelets would."""

import json
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

from kubernetes import client
from kubernetes.client.exceptions import ApiException

from ha_counter.kube.cluster import Object, is_ready
from tests.control_plane.disks import Disks
from tests.control_plane.nodes import Nodes

# Polling interval for pods, in seconds.
_INTERVAL = 0.1

# HTTP status codes for a pod that was deleted or changed concurrently. The next poll gets the pod's current state.
_OUTDATED = (404, 409)


@dataclass(frozen=True)
class Pod:
    """A summary of a pod object from the API server.

    Attributes:
        workload: The value of the label `app.kubernetes.io/name`, such as `etcd`.
        revision: The hash of the pod template.
        node: The node's name, or "" until the pod is scheduled.
        is_ready: Whether the `Ready` condition is true.
    """

    name: str
    uid: str
    workload: str
    revision: str
    node: str
    is_ready: bool
    is_terminating: bool


class Kubelets:
    """All kubelets, for the pods of some namespaces. Tests may change the attributes at any time.

    Attributes:
        readiness_probe: Returns whether a running pod is ready.
        pre_stop_hook: Called before a pod ends. The pod runs until the hook returns or the grace period is over.
        disks: The storage driver, which runs in the kubelets' thread.
    """

    def __init__(self, api: client.ApiClient, nodes: Nodes, namespaces: Sequence[str]) -> None:
        self.readiness_probe: Callable[[Pod], bool] = lambda pod: True
        self.pre_stop_hook: Callable[[Pod], None] = lambda pod: None
        self.disks = Disks(api, nodes)
        self._nodes = nodes
        self._core = client.CoreV1Api(api)
        self._namespaces = namespaces
        self._hooks: dict[str, threading.Thread] = {}  # by the UID of the pod
        self._is_stopping = threading.Event()
        self._loop: Future[None] = Future()

    @contextmanager
    def running(self) -> Iterator[None]:
        """Simulate the kubelets while the block runs. Re-raises any exception from `readiness_probe`."""
        with ThreadPoolExecutor() as threads:
            self._loop = threads.submit(self._run)
            try:
                yield
            finally:
                self._is_stopping.set()
                self._loop.result()

    def pods(self, workload: str) -> list[Pod]:
        """Return the pods of a workload. Re-raises any exception from `readiness_probe`."""
        if self._loop.done():
            self._loop.result()
        return [pod for each in self._list() if (pod := _pod(each)).workload == workload]

    def _run(self) -> None:
        while not self._is_stopping.wait(_INTERVAL):
            for namespace in self._namespaces:
                self.disks.serve(namespace)
            for live in self._list():
                try:
                    self._serve(live, _pod(live))
                except ApiException as error:
                    if error.status not in _OUTDATED:
                        raise

    def _list(self) -> list[Object]:
        """Return all pods as plain JSON, because deserializing them into client objects would use most of a CPU."""
        answers = (self._core.list_namespaced_pod(each, _preload_content=False) for each in self._namespaces)
        return [live for answer in answers for live in json.loads(answer.data)["items"]]

    def _serve(self, live: Object, pod: Pod) -> None:
        if not pod.node:
            return
        passes_probe = self.readiness_probe(pod)  # probe first, because the node may be lost during the probe
        if pod.node in self._nodes.lost:
            if pod.is_ready:
                # Kubernetes changes only `Ready`: MarkPodsNotReady in its pkg/controller/util/node/controller_utils.go
                self._patch_status(live, {"conditions": _conditions(False, "Ready")})
        elif pod.is_terminating and self._has_stopped(live, pod):
            only_this = client.V1Preconditions(uid=pod.uid)
            options = client.V1DeleteOptions(grace_period_seconds=0, preconditions=only_this)
            self._core.delete_namespaced_pod(pod.name, live["metadata"]["namespace"], body=options)
        else:
            self._report(live, pod, passes_probe)

    def _has_stopped(self, live: Object, pod: Pod) -> bool:
        if pod.uid not in self._hooks:
            # If the test has failed, a hook may block forever, so it runs in a daemon thread that is never joined.
            self._hooks[pod.uid] = threading.Thread(target=self.pre_stop_hook, args=(pod,), daemon=True)
            self._hooks[pod.uid].start()
        # `deletionTimestamp` is the end of the grace period, truncated to whole seconds, so add one second.
        end = datetime.fromisoformat(live["metadata"]["deletionTimestamp"]) + timedelta(seconds=1)
        return not self._hooks[pod.uid].is_alive() or datetime.now(UTC) > end

    def _report(self, live: Object, pod: Pod, passes_probe: bool) -> None:
        """Report that a pod runs, and whether it is ready, unless the API server knows that already."""
        if live["status"]["phase"] == "Running" and pod.is_ready == passes_probe:
            return
        containers = [
            {
                "name": container["name"],
                "image": container["image"],
                "imageID": container["image"],
                "ready": passes_probe,
                "restartCount": 0,
                "state": {"running": {"startedAt": live["metadata"]["creationTimestamp"]}},
            }
            for container in live["spec"]["containers"]
        ]
        conditions = _conditions(passes_probe, "ContainersReady", "Ready")
        self._patch_status(live, {"phase": "Running", "conditions": conditions, "containerStatuses": containers})

    def _patch_status(self, live: Object, status: dict[str, Any]) -> None:
        self._core.patch_namespaced_pod_status(
            live["metadata"]["name"], live["metadata"]["namespace"], {"status": status}
        )


def _conditions(is_met: bool, *types: str) -> list[dict[str, str]]:
    now = datetime.now(UTC).isoformat()
    return [{"type": type_, "status": str(is_met), "lastTransitionTime": now} for type_ in types]


def _pod(live: Object) -> Pod:
    labels = live["metadata"]["labels"]
    return Pod(
        name=live["metadata"]["name"],
        uid=live["metadata"]["uid"],
        workload=labels["app.kubernetes.io/name"],
        # StatefulSet pods have the first label, and Deployment pods have the second.
        revision=labels.get("controller-revision-hash") or labels["pod-template-hash"],
        node=live["spec"].get("nodeName", ""),
        is_ready=is_ready(live),
        is_terminating="deletionTimestamp" in live["metadata"],
    )
