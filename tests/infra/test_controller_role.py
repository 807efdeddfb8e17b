"""The controller's role allows exactly those requests to Kubernetes that the controller makes.

The controller's code runs here against a fake API server that records the requests.
"""

from itertools import product

import pytest
from kubernetes import client, config

from controller.decision import DeleteClaim, DeletePod, Scale
from controller.kubernetes_api import KubernetesApi
from ha_counter.config.settings import MAX_MEMBERS
from tests.app.fake_http_server import FakeHttpServer, json_answer

NAMESPACE = "ha-counter"
VERBS = {"GET": "get", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}


def permission(request):
    """Return the group, resource, name and verb of a request to /api/v1/... or /apis/GROUP/VERSION/..."""
    method, path = request.split()
    prefix, _, object_ = path.partition(f"/namespaces/{NAMESPACE}/")
    _, kind, group, *_ = prefix.split("/")
    resource, name, *subresource = object_.split("/")
    return (group if kind == "apis" else "", "/".join([resource, *subresource]), name, VERBS[method])


def role_permissions(role):
    """Return all permissions of a role."""
    return {
        each
        for rule in role["rules"]
        for each in product(rule["apiGroups"], rule["resources"], rule["resourceNames"], rule["verbs"])
    }


@pytest.fixture
def server():
    """A server with the objects that the controller needs: the two ConfigMaps and the StatefulSet."""
    core, apps = f"/api/v1/namespaces/{NAMESPACE}", f"/apis/apps/v1/namespaces/{NAMESPACE}"
    metadata = {"resourceVersion": "1"}
    objects = {
        f"GET {core}/configmaps/etcd-config": {"metadata": metadata, "data": {"members": "3"}},
        f"GET {core}/configmaps/etcd-cluster": {"metadata": metadata},
        f"PUT {core}/configmaps/etcd-cluster": {"metadata": metadata},
        f"GET {apps}/statefulsets/etcd": {
            "metadata": metadata,
            "spec": {
                "replicas": 3,
                "selector": {},
                "serviceName": "etcd",
                "template": {},
                "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}},
            },
            "status": {"replicas": 3},
        },
    }
    with FakeHttpServer({request: json_answer(object_) for request, object_ in objects.items()}) as server:
        yield server


@pytest.fixture
def api(server, monkeypatch):
    def load():
        client.Configuration.set_default(client.Configuration(host=server.url))

    monkeypatch.setattr(client.Configuration, "_default", None)
    monkeypatch.setattr(config, "load_incluster_config", load)
    return KubernetesApi(NAMESPACE)


def test_controller_role_allows_only_its_requests(run, server, api):
    record, version = api.read_record()
    assert api.write_record(record, version, "controller-1 1")
    api.observe(MAX_MEMBERS)
    for member in range(MAX_MEMBERS):
        api.act(DeletePod(member, "a-pod", grace_seconds=0))
        api.act(DeleteClaim(member, "a-claim"))
    api.act(Scale(5, "1"))

    role = run.find("kubernetes:rbac.authorization.k8s.io/v1:Role", "etcd-controller").inputs
    assert {permission(request) for request in server.requests} == role_permissions(role)
