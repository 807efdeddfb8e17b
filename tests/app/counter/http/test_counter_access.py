"""Tokens and permissions, tested with the real server on a local port."""

import http.client
import json
import threading
from contextlib import closing
from dataclasses import replace
from unittest.mock import Mock

import pytest
from falcon.inspect import inspect_compiled_router
from prometheus_client import generate_latest

from counter.http.access import Clients, parse_clients, token_hash
from counter.http.api import create_app
from counter.http.handlers import counters
from counter.http.server import Server
from service.logs import JsonFormatter
from service.sockets import listen
from tests.app.counter.http.running_server import serving
from tests.app.counter.replica_settings import SETTINGS
from tests.waiting import TIMEOUT

# Each client's token is its name.
PERMISSIONS = {
    "shop": {"count": ["orders", "tickets-*", ""], "read": ["invoices"]},
    "other": {"count": ["other"], "read": []},
    "reports": {"count": [], "read": ["*"]},
}

# RULES lists, for each route, the methods that need a token, with the expected status for each entry of TOKENS. Methods
# that are not listed need no token.
TOKENS = (None, "wrong", "other", "shop", "reports")
COUNT = dict.fromkeys(["GET", "POST"], (401, 401, 403, 200, 403))
READ = dict.fromkeys(["GET", "HEAD"], (401, 401, 403, 200, 200))
RULES = {
    "/increment": COUNT,
    "/increment/{name}": COUNT,
    "/fetch": READ,
    "/fetch/{name}": READ,
    "/counters": dict.fromkeys(["GET", "HEAD"], (401, 401, 200, 200, 200)),
    "/status": dict.fromkeys(["GET", "HEAD"], (401, 401, 403, 403, 200)),
    "/": {},
    "/healthz": {},
    "/openapi.json": {},
    "/static": {},
}


@pytest.fixture
def clients():
    entries = {
        name: {"tokens": [token_hash(name), token_hash(f"{name}2")], **PERMISSIONS[name]} for name in PERMISSIONS
    }
    return parse_clients(json.dumps(entries))


@pytest.fixture
def dependencies(dependencies):
    """The app's dependencies, with the calls that read or change counters wrapped in mocks."""
    replica = dependencies.replica
    replica.increment, replica.fetch = Mock(wraps=replica.increment), Mock(wraps=replica.fetch)
    replica.fetch_page = Mock(wraps=replica.fetch_page)
    return replace(dependencies, read_status=Mock(wraps=dependencies.read_status))


def etcd_calls(dependencies):
    replica = dependencies.replica
    return sum(
        each.call_count for each in (replica.increment, replica.fetch, replica.fetch_page, dependencies.read_status)
    )


@pytest.fixture
def send(dependencies):
    """Return a function that sends a request, and returns the response. All requests share one connection."""
    server = Server(create_app(dependencies), listen(0), threading.Event())
    connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=TIMEOUT)

    def send(method, target, token=None, **headers):
        headers |= {"Authorization": f"Bearer {token}"} if token else {}
        connection.request(method, target, headers={name.replace("_", "-"): text for name, text in headers.items()})
        response = connection.getresponse()
        response.text = response.read().decode()
        return response

    with serving(server), closing(connection):
        yield send


def test_every_route_has_a_rule(dependencies):
    assert {route.path for route in inspect_compiled_router(create_app(dependencies)._router)} == RULES.keys()


@pytest.mark.parametrize("route", RULES)
def test_each_method_follows_its_rule(send, dependencies, route):
    for method in ("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"):
        statuses = []
        for token in TOKENS:
            calls = etcd_calls(dependencies)
            response = send(method, route.format(name="orders"), token)
            statuses.append(response.status)
            assert (etcd_calls(dependencies) > calls) == (method in RULES[route] and response.status == 200)
            assert (response.getheader("WWW-Authenticate") or "").startswith("Bearer ") == (response.status == 401)
        is_served = method == "OPTIONS" or (method in ("GET", "HEAD") and not RULES[route])
        assert tuple(statuses) == RULES[route].get(method, (200 if is_served else 405,) * len(TOKENS)), method


@pytest.mark.parametrize("action", ["increment", "fetch"])
@pytest.mark.parametrize(
    "target",
    [
        "/{}/%6Frders",
        "/{}/orders/",
        "/{}%2Forders",
        "/{}//orders//",
        "//{}/orders",
        "/{}/orders?name=other",
        "http://counter.example/{}/orders",
    ],
)
def test_all_spellings_get_the_same_decision(send, replica, action, target):
    replica.increment("orders", by=40).result()

    responses = [send("GET", target.format(action), token) for token in (None, "other", "shop")]

    assert [response.status for response in responses] == [401, 403, 200]
    assert json.loads(responses[2].text)["value"] == replica.epoch_state.total_of("orders").value >= 40


@pytest.mark.parametrize(
    "name", ["other/../orders", "other%2F..%2Forders", "other/orders", "other%00", "other*", "Other", "others", "o"]
)
def test_allowed_name_grants_no_other_counter(send, dependencies, name):
    assert send("POST", f"/increment/{name}", "other").status in (400, 403, 404)
    assert etcd_calls(dependencies) == 0


def test_refusal_names_client_and_counter_only(send):
    assert send("POST", "/increment/orders?by=777", "shop", Idempotency_Key="k").status == 200

    retries = [send("POST", "/increment/orders?by=777", token, Idempotency_Key="k") for token in ("other", "wrong")]

    assert [json.loads(retry.text) for retry in retries] == [
        {"message": "The client 'other' may not increment the counter 'orders'.", "outcome": "not_counted"},
        {"message": "No client has this token. Send the token, not its hash.", "outcome": "not_counted"},
    ]


@pytest.mark.parametrize("headers", [{}, {"Idempotency_Key": "a"}])
def test_earlier_requests_grant_no_permissions(send, headers):
    """The server has a fast path for requests that resemble the previous one on their connection."""
    requests = [
        ("orders", "shop", 200),
        ("other", "shop", 403),
        ("orders", "shop", 200),
        ("orders", "shoq", 401),
        ("orders", "shop2", 200),
        ("orders", "other", 403),
        ("orders", "shop", 200),
        ("orders", None, 401),
    ]

    assert [
        (name, token, send("GET", f"/increment/{name}", token, **headers).status) for name, token, _ in requests
    ] == (requests)


@pytest.mark.parametrize(
    ("header", "status"),
    [
        ("bearer shop", 200),
        ("BEARER   shop  ", 200),
        ("shop", 401),
        ("Bearer", 401),
        ("Basic shop", 401),
        ("Bearer SHOP", 401),
        ("Bearer shop, Bearer other", 401),
        ("Bearer sh\xf6p", 401),
        (f"Bearer {token_hash('shop')}", 401),
    ],
)
def test_header_is_read_as_rfc_6750_says(send, header, status):
    assert send("GET", "/fetch/orders", Authorization=header).status == status


@pytest.mark.parametrize("clients", [Clients()])
def test_without_clients_authorization_is_ignored(send):
    assert [send("POST", "/increment", token).status for token in TOKENS] == [200] * len(TOKENS)


@pytest.mark.parametrize("size", [1, 2, 3, 10])
@pytest.mark.parametrize("prefix", ["", "i", "orders", "ordersX", "tick", "tickets-", "tickets-b", "other"])
def test_pages_are_filled_with_readable_counters(send, replica, monkeypatch, size, prefix):
    readable = ["", "invoices", "orders", "tickets-", "tickets-a", "tickets-b", "tickets-b2"]
    for name in [*readable, "a", "b", "c", "invoices2", "orders2", "other", "tickets", "tickets.", "z"]:
        replica.increment(name).result()
    monkeypatch.setattr(counters, "PAGE_SIZE", size)
    expected = [name for name in readable if name.startswith(prefix)]

    for after in ["", *readable[1:], "b", "other"]:
        page = json.loads(send("GET", f"/counters?prefix={prefix}&after={after}", "shop").text)["counters"]
        assert [each["name"] for each in page] == [name for name in expected if name > after or not after][:size]


def test_only_new_keys_and_counters_are_additions(send, dependencies):
    for name, key in [("orders", "a"), ("orders", "a"), ("orders", "b"), ("orders", None), ("tickets-a", None)]:
        send("POST", f"/increment/{name}", "shop", **({"Idempotency-Key": key} if key else {}))
    assert dependencies.metrics.registry.get_sample_value("counter_client_additions_total", {"client": "shop"}) == 3


def test_above_is_addition_only_for_new_counter(send, dependencies):
    for above in (41999, 42000, 50000):
        send("POST", f"/increment/orders?above={above}", "shop")
    assert dependencies.metrics.registry.get_sample_value("counter_client_additions_total", {"client": "shop"}) == 1


def test_client_with_token_uses_the_reserve(send, store, replica):
    store.database_size = SETTINGS.max_database_bytes + 1
    replica.room.update(store.database_size, counters=0)
    assert send("POST", "/increment/orders", "shop", **{"Idempotency-Key": "a"}).status == 200


def test_debug_log_explains_each_value(send, caplog):
    caplog.set_level("DEBUG", "counter.http")
    for path in ("/increment/orders?by=2", "/increment/orders?by=2", "/increment/orders"):
        send("POST", path, "shop2", **{"Idempotency-Key": "shop/order,17"})

    lines = [json.loads(JsonFormatter("pod").format(each)) for each in caplog.records if "POST" in each.getMessage()]
    assert [(line["value"], line["replayed"]) for line in lines[:2]] == [(2, False), (2, True)]
    assert lines[0].items() >= {"client": "shop", "counter": "orders", "by": 2, "key": "shop/order,17"}.items()
    assert lines[2]["value"] is None
    assert "shop2" not in json.dumps(lines)


@pytest.mark.parametrize(
    ("path", "token", "status", "name"),
    [
        ("/increment/orders", "other2", 403, "other"),
        ("/fetch/orders", "other2", 403, "other"),
        ("/status", "other2", 403, "other"),
        ("/increment/other?by=0", "other2", 400, "other"),
        ("/counters", "other2", 200, "other"),
        ("/increment/orders", "stranger", 401, None),
    ],
)
def test_debug_log_names_client_but_no_token(send, caplog, path, token, status, name):
    caplog.set_level("DEBUG", "counter.http")
    send("GET", "/fetch", "shop")  # the next request on this connection must not inherit the name
    assert send("GET", path, token).status == status

    lines = [JsonFormatter("pod").format(each) for each in caplog.records if "GET" in each.getMessage()]
    assert [json.loads(line)["client"] for line in lines] == ["shop", name]
    assert token not in lines[1]
    assert token_hash(token) not in lines[1]


def test_metrics_have_only_known_labels(send, dependencies):
    for token in (None, "stranger", "stranger", "other", "shop", "shop2"):
        send("POST", "/increment/tickets-stranger", token)

    lines = generate_latest(dependencies.metrics.registry).decode().splitlines()
    assert {line for line in lines if line.startswith(("counter_client_increments_total", "counter_refusals_t"))} == {
        'counter_client_increments_total{client="shop"} 2.0',
        'counter_client_increments_total{client="other"} 0.0',
        'counter_client_increments_total{client="reports"} 0.0',
        'counter_refusals_total{reason="no_token"} 1.0',
        'counter_refusals_total{reason="unknown_token"} 2.0',
        'counter_refusals_total{reason="not_allowed"} 1.0',
    }
    assert [line for line in lines if "stranger" in line] == []
    assert 'counter_http_requests_total{code="401",route="/increment"} 3.0' in lines, "IncrementsInvalid reads this"
