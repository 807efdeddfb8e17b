"""The message when a pod returns an error. `tests/e2e` shows that requests go through the API server."""

import json

import pytest

from ha_counter.errors import CommandError
from ha_counter.kube.objects import PART_OF
from tests.app.fake_http_server import Answer, FakeHttpServer
from tests.tools.in_memory_kube import InMemoryKube
from tools.kube.pod_http import call_workload

NAMESPACE = "ha-counter"


@pytest.mark.parametrize(
    "body",
    [
        json.dumps({"title": "503 Service Unavailable", "description": "etcd is down"}),  # the backup service's errors
        json.dumps({"message": "etcd is down"}),  # the counter's errors
        "etcd is down",
    ],
)
def test_error_gives_pods_reason(body):
    kube = InMemoryKube()
    metadata = {"namespace": NAMESPACE, "name": "counter-1", "labels": {"app.kubernetes.io/name": "counter", **PART_OF}}
    kube.put({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "status": {}})
    with FakeHttpServer({"GET /status": Answer(body.encode(), status=503)}) as server:
        kube.ports[NAMESPACE, "counter-1", 8080] = server.port
        with pytest.raises(CommandError, match=r"^counter: etcd is down$"):
            call_workload(kube, NAMESPACE, "counter", 8080, "GET", "/status")
