from concurrent.futures import Future
from dataclasses import replace
from unittest.mock import Mock

import pytest

from etcd import keys
from etcd.endpoints import Endpoint
from etcd.errors import EtcdRefusedError
from tests.app.counter.replica_settings import SETTINGS


def test_fetch_returns_total_without_counting(client, replica):
    replica.increment("orders", 7).result()
    for path, value in [("/fetch/orders", 7), ("/fetch/orders", 7), ("/fetch/others", 0), ("/fetch", 0)]:
        assert client.simulate_get(path).json == {
            "content": f"count value = {value}",
            "message": "Status OK",
            "node": "node-1",
            "pod": "pod-1",
            "value": value,
        }
    assert client.simulate_get("/fetch").headers["x-count-epoch"] == "1"
    assert client.simulate_get("/fetch/a%20b").status_code == 400


@pytest.mark.parametrize(
    ("accept", "content_type"),
    [
        ("text/plain", "text/plain"),
        ("Text/Plain", "text/plain"),
        ("application/json, text/plain, */*", "application/json"),  # as axios sends it
        ("*/*", "application/json"),
    ],
)
def test_client_accepting_text_gets_bare_number(client, accept, content_type):
    result = client.simulate_get("/fetch", headers={"Accept": accept})
    assert result.headers["content-type"] == content_type
    assert (result.text == "0\n") == (content_type == "text/plain")


def test_refusal_by_etcd_is_explained_only_in_log(client, replica, monkeypatch, caplog):
    read = Future()
    read.set_exception(EtcdRefusedError("a secret"))
    monkeypatch.setattr(replica, "fetch", Mock(return_value=read))
    result = client.simulate_get("/fetch")
    assert (result.status_code, "secret" in result.text, "secret" in caplog.text) == (503, False, True)


@pytest.mark.parametrize("path", ["/fetch/orders", "/increment/orders"])
@pytest.mark.parametrize(
    ("log_folder", "etcdctl"),
    [("", f"kubectl exec etcd-0 --namespace {SETTINGS.namespace} -- etcdctl"), (".run", "etcdctl --endpoints=a:1")],
)
def test_invalid_total_returns_503_with_repair_command(client, store, replica, path, log_folder, etcdctl):
    replica._settings = replace(SETTINGS, log_folder=log_folder, etcd_endpoints=[Endpoint("a", 1)])
    store.put(keys.total_key("orders"), b"1,000")
    result = client.simulate_get(path)
    assert (result.status_code, result.headers["retry-after"]) == (503, "1")
    assert f"run `{etcdctl} put n/orders N`" in result.json["message"]
