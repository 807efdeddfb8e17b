"""The Kubernetes client, tested against a fake local API server with a few kinds and scripted responses."""

import json
import socket

import pytest
import yaml

from ha_counter.errors import CommandError
from ha_counter.kube import connection
from ha_counter.kube.cluster import describe
from tests.api_server import eks_server, write_kubeconfig
from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer
from tests.tools.in_memory_kube import InMemoryKube
from tools import waiting
from tools.kube.kube import Kube, delete_and_wait

VERBS = ["create", "delete", "get", "list", "patch"]
CONFIG_MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "app", "name": "settings"}}
PATH = "/api/v1/namespaces/app/configmaps/settings"


def kind(name, plural, *, namespaced=True):
    return {"name": plural, "singularName": name.lower(), "namespaced": namespaced, "kind": name, "verbs": VERBS}


DISCOVERY = {
    "/apis": {
        "kind": "APIGroupList",
        "groups": [
            {
                "name": "apps",
                "versions": [{"groupVersion": "apps/v1", "version": "v1"}],
                "preferredVersion": {"groupVersion": "apps/v1", "version": "v1"},
            }
        ],
    },
    "/api/v1": {
        "kind": "APIResourceList",
        "resources": [
            kind("ConfigMap", "configmaps"),
            kind("Event", "events"),
            kind("Namespace", "namespaces", namespaced=False),
            {**kind("Binding", "bindings"), "verbs": ["create", "delete"]},
            {**kind("ComponentStatus", "componentstatuses"), "verbs": ["get", "list"]},
        ],
    },
    "/apis/apps/v1": {"kind": "APIResourceList", "resources": [kind("Deployment", "deployments")]},
}


def listing(api_version, kind, *names):
    items = [{"metadata": {"name": name}} for name in names]
    return json_answer({"apiVersion": api_version, "kind": f"{kind}List", "items": items})


@pytest.fixture
def server():
    with FakeHttpServer({f"GET {path}": json_answer(listed) for path, listed in DISCOVERY.items()}) as fake_server:
        yield fake_server


@pytest.fixture
def kube(server, tmp_path):
    client = Kube("test", write_kubeconfig(tmp_path, server.url))
    client.kinds("v1"), client.kinds("apps/v1")
    server.requests.clear()
    return client


def test_empty_kubeconfig_variable_selects_default_file(server, home, monkeypatch):
    (home / ".kube").mkdir()
    write_kubeconfig(home, server.url).rename(home / ".kube" / "config")
    monkeypatch.setenv("KUBECONFIG", "")

    kube = Kube("test", "")

    assert "ConfigMap" in kube.kinds("v1")


def test_invalid_kubeconfig_names_line_without_quoting_it():
    with pytest.raises(CommandError, match=r"^the kubeconfig's content has invalid YAML or JSON at line 3$"):
        Kube("test", "users:\n- user:\n    token: sesame: open\n")


def test_hanging_api_server_is_reported(tmp_path, monkeypatch):
    monkeypatch.setattr(connection, "RESPONSE_TIMEOUT", 0.01)
    with socket.socket() as silent_server:
        silent_server.bind(("127.0.0.1", 0))
        silent_server.listen()
        address = f"http://127.0.0.1:{silent_server.getsockname()[1]}"

        with pytest.raises(CommandError, match=f"context test: the API server {address} does not answer: .*timed out"):
            Kube("test", write_kubeconfig(tmp_path, address)).kinds("v1")


def test_rejected_credentials_are_explained(kube, server):
    server.answers[f"GET {PATH}"] = Answer(b"{}", status=401)

    with pytest.raises(CommandError, match=r"^context test: the cluster rejected the credentials; log in again$"):
        kube.get(CONFIG_MAP)


def test_missing_plugin_is_named(tmp_path):
    file = write_kubeconfig(tmp_path, "https://127.0.0.1:1")
    user = {"exec": {"command": "no-aws", "apiVersion": "v1"}}
    file.write_text(yaml.safe_dump({**yaml.safe_load(file.read_text()), "users": [{"name": "test", "user": user}]}))

    with pytest.raises(CommandError, match=r"Log in again, or install no-aws$"):
        Kube("test", file)


@pytest.mark.parametrize("status", [403, 404, 500, 503])
def test_broken_api_group_stops_nothing(server, tmp_path, status):
    server.answers |= {"GET /apis/apps/v1": Answer(status=status), f"GET {PATH}": json_answer(CONFIG_MAP)}
    kube = Kube("test", write_kubeconfig(tmp_path, server.url))

    assert kube.get(CONFIG_MAP) == CONFIG_MAP
    assert server.requests == ["GET /api/v1", f"GET {PATH}"]
    assert [*kube.list_all()] == []


def test_proxy_is_not_used_for_loopback(server, tmp_path, monkeypatch):
    monkeypatch.setenv("HTTP_PROXY", "http://127.0.0.1:1")

    kube = Kube("test", write_kubeconfig(tmp_path, server.url))

    assert "ConfigMap" in kube.kinds("v1")


def test_kubeconfig_proxy_is_used_for_all_hosts(server, tmp_path, monkeypatch):
    """The proxy may be a tunnel to another machine, where the API server listens on that machine's loopback address."""
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    server.answers = {f"GET http://127.0.0.1:1{path}": json_answer(listed) for path, listed in DISCOVERY.items()}

    kube = Kube("test", write_kubeconfig(tmp_path, "http://127.0.0.1:1", **{"proxy-url": server.url}))

    assert "ConfigMap" in kube.kinds("v1")


def test_ca_certificate_needs_no_key_identifier(tmp_path):
    with eks_server(tmp_path) as (server, ca_file):
        server.answers |= {f"GET {path}": json_answer(listed) for path, listed in DISCOVERY.items()}

        kube = Kube("test", write_kubeconfig(tmp_path, server.url, **{"certificate-authority": str(ca_file)}))

        assert "ConfigMap" in kube.kinds("v1")


def test_get_returns_object_or_none(kube, server):
    assert kube.get(CONFIG_MAP) is None
    server.answers[f"GET {PATH}"] = json_answer(CONFIG_MAP)
    assert kube.get(CONFIG_MAP) == CONFIG_MAP


def test_unknown_kind_is_named(kube):
    thing = {"apiVersion": "example.com/v1", "kind": "Thing", "metadata": {"namespace": "app", "name": "one"}}

    with pytest.raises(CommandError, match=r"context test: the cluster has no kind example\.com/v1 Thing"):
        kube.get(thing)


@pytest.mark.parametrize(
    ("call", "expected_request"),
    [
        (lambda kube: kube.get(CONFIG_MAP), f"GET {PATH}"),
        (lambda kube: kube.apply(CONFIG_MAP, "tests"), f"PATCH {PATH}?fieldManager=tests&force=true"),
        (lambda kube: kube.patch(CONFIG_MAP, {}, "tests"), f"PATCH {PATH}?fieldManager=tests"),
        (lambda kube: kube.delete(CONFIG_MAP), f"DELETE {PATH}"),
    ],
)
def test_rejected_request_raises_with_reason(kube, server, call, expected_request):
    server.answers[expected_request] = Answer(b"you may not", 403)

    with pytest.raises(CommandError, match=r"ConfigMap app/settings: you may not"):
        call(kube)


def test_incomplete_response_is_reported(kube, server):
    server.answers[f"GET {PATH}"] = Answer(content_length=1)

    with pytest.raises(CommandError, match=r"ConfigMap app/settings: the API server .* does not answer: "):
        kube.get(CONFIG_MAP)


def test_list_returns_objects_of_one_kind(kube, server):
    server.answers["GET /api/v1/namespaces/app/configmaps?labelSelector=app%3Dweb"] = listing(
        "v1", "ConfigMap", "a", "b"
    )

    assert [item["metadata"]["name"] for item in kube.list("v1", "ConfigMap", "app", "app=web")] == ["a", "b"]


def test_list_all_adds_kind_to_objects(kube, server):
    label = "labelSelector=stack%3Dtest"
    server.answers[f"GET /api/v1/configmaps?{label}"] = listing("v1", "ConfigMap", "one")
    server.answers[f"GET /api/v1/namespaces?{label}"] = Answer(b"no", 403)  # skipped: it can't have any of our objects
    server.answers[f"GET /apis/apps/v1/deployments?{label}"] = listing("apps/v1", "Deployment", "two")

    listed = list(kube.list_all(selector="stack=test"))

    assert sorted((item["apiVersion"], item["kind"], item["metadata"]["name"]) for item in listed) == [
        ("apps/v1", "Deployment", "two"),
        ("v1", "ConfigMap", "one"),
    ]
    assert len(server.requests) == 1 + 3


def test_list_all_in_namespace_skips_cluster_kinds(kube, server):
    assert list(kube.list_all("app")) == []
    assert sorted(server.requests) == [
        "GET /api/v1/namespaces/app/configmaps",
        "GET /apis",
        "GET /apis/apps/v1/namespaces/app/deployments",
    ]


@pytest.mark.parametrize(("dry_run", "query"), [(False, ""), (True, "dryRun=All&")])
def test_apply_takes_over_named_fields(kube, server, dry_run, query):
    server.answers[f"PATCH {PATH}?{query}fieldManager=tests&force=true"] = json_answer(
        {**CONFIG_MAP, "data": {"key": "value"}}
    )

    assert kube.apply(CONFIG_MAP, "tests", dry_run=dry_run)["data"] == {"key": "value"}

    assert (server.headers[-1]["Content-Type"], json.loads(server.bodies[-1])) == (
        "application/apply-patch+yaml",
        CONFIG_MAP,
    )


def test_patch_changes_and_removes_named_fields(kube, server):
    server.answers[f"PATCH {PATH}?fieldManager=tests"] = json_answer(CONFIG_MAP)
    changes = {"data": {"a": "1", "b": None}}

    kube.patch(CONFIG_MAP, changes, "tests")

    assert (server.headers[-1]["Content-Type"], json.loads(server.bodies[-1])) == (
        "application/merge-patch+json",
        changes,
    )


def test_delete_removes_owned_objects_first(kube, server):
    kube.delete(CONFIG_MAP)  # does not exist: nothing to do
    server.answers[f"DELETE {PATH}"] = json_answer({"kind": "Status", "status": "Success"})
    kube.delete(CONFIG_MAP)

    assert json.loads(server.bodies[-1])["propagationPolicy"] == "Foreground"


def test_delete_and_wait_returns_when_gone(monkeypatch):
    monkeypatch.setattr(waiting, "INTERVAL", 0.0)
    answers = [CONFIG_MAP, CONFIG_MAP, None]

    class SlowToDelete(InMemoryKube):
        def get(self, wanted):
            assert self.deleted == [describe(wanted)]
            return answers.pop(0)

    delete_and_wait(SlowToDelete(), CONFIG_MAP)

    assert answers == []
