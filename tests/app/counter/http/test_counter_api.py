"""Behavior that all paths have in common. Each path also has a test file of its own."""

import json
import logging
from unittest.mock import Mock

import pytest

from service.logs import JsonFormatter

PATHS = ["/", "/counters", "/fetch", "/healthz", "/increment", "/openapi.json", "/static", "/status"]
NAMED = ["/fetch/orders", "/increment/orders"]
ALLOWED = {path: "GET, POST" if path.startswith("/increment") else "GET, HEAD" for path in [*PATHS, *NAMED]}
MEDIA_PROBLEM = "application/problem+json"


@pytest.mark.parametrize("path", [*PATHS[1:], *NAMED])
def test_responses_are_json_and_must_not_be_cached(client, path):
    result = client.simulate_get(path)
    assert (result.status_code, result.headers["content-type"]) == (200, "application/json")
    assert result.headers["cache-control"] == "no-store"


@pytest.mark.parametrize("path", ["/counters", "/fetch", "/healthz", "/increment"])
def test_missing_etcd_returns_503_with_retry_after(client, store, path):
    store.is_down = True
    result = client.simulate_get(path)
    assert (result.status_code, result.headers["retry-after"]) == (503, "1")
    assert "etcd" in result.json["message"]
    assert "192.0.2.1" not in result.text, "clients must not see internal addresses"


def test_unknown_path_returns_404_with_all_paths(client):
    result = client.simulate_get("/increment/orders/x")
    assert (result.status_code, result.headers["content-type"]) == (404, "application/json")
    assert all(path in result.json["message"] for path in ["/increment/orders/x", *PATHS, "/fetch/{name}"])


@pytest.mark.parametrize("path", ["/counters", "/healthz", "/static", "/status", *NAMED])
def test_trailing_slash_is_ignored(client, path):
    assert client.simulate_get(f"{path}/").json.keys() == client.simulate_get(path).json.keys()


def test_error_is_problem_json_if_accepted(client):
    result = client.simulate_get("/nothing", headers={"Accept": f"application/json, {MEDIA_PROBLEM}"})
    assert (result.status_code, result.headers["content-type"]) == (404, MEDIA_PROBLEM)
    assert (result.json["title"], result.json["status"]) == ("Not Found", 404)
    assert "There is no /nothing here" in result.json["detail"]


@pytest.mark.parametrize(
    ("path", "headers"),
    [
        (f"/{'n' * 10_000}", {}),
        (f"/fetch/{'n' * 10_000}", {}),
        (f"/increment?by={'1' * 10_000}", {}),
        ("/increment", {"Idempotency-Key": "k" * 10_000}),
    ],
)
def test_error_truncates_long_input(client, path, headers):
    result = client.simulate_get(path, headers=headers)
    assert 400 <= result.status_code < 500
    assert len(result.json["message"]) < 300


@pytest.mark.parametrize(("path", "allowed"), ALLOWED.items())
def test_options_lists_methods_and_others_return_405(client, replica, path, allowed):
    assert client.simulate_options(path).headers["allow"] == allowed
    for method in {"POST", "PUT", "DELETE", "HEAD"} - set(allowed.split(", ")):
        result = client.simulate_request(method, path)
        assert (result.status_code, result.headers["allow"]) == (405, f"{allowed}, OPTIONS")
    assert replica.epoch_state.totals == {}
    if "HEAD" in allowed:
        head, get = client.simulate_head(path), client.simulate_get(path)
        assert (head.status_code, head.content) == (200, b"")
        assert head.headers["content-length"] == get.headers["content-length"]


def test_request_id_is_in_response_and_log(client, caplog, monkeypatch):
    monkeypatch.setattr(caplog.handler, "formatter", JsonFormatter("pod-1"))
    with caplog.at_level(logging.DEBUG, "counter.http"):
        ids = [
            client.simulate_get("/static", headers={"X-Request-Id": given}).headers["x-request-id"]
            for given in ["order-17", "two words", "x" * 65]
        ]
    assert ids[0] == "order-17"
    assert len({*ids, "two words", "x" * 65}) == 5
    lines = [json.loads(line) for line in caplog.text.splitlines()]
    assert [line["request_id"] for line in lines if line["message"].startswith("GET /static 200 0.0")] == ids


def test_request_ids_show_no_order(client):
    ids = [client.simulate_get("/static").headers["x-request-id"] for _ in range(300)]
    assert len({each[:16] for each in ids}) == len({each[-16:] for each in ids}) == 300
    assert ids != sorted(ids)


def test_unexpected_error_is_explained_only_in_log(client, replica, monkeypatch, caplog):
    monkeypatch.setattr(replica, "increment", Mock(side_effect=RuntimeError("a secret")))
    result = client.simulate_get("/increment")
    assert result.status_code == 500
    assert "secret" not in result.text
    assert "RuntimeError: a secret" in caplog.text
