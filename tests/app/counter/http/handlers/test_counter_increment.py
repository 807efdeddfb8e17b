import pytest

from counter.metrics import failure_label
from counter.protocol.inbox import IncrementFailure, PendingIncrement
from etcd import keys

PREFETCH_HEADERS = {
    "Purpose": "prefetch",
    "Sec-Purpose": "prefetch;prerender",
    "X-Sec-Purpose": "prefetch",
    "X-Purpose": "Preview",
    "X-Moz": "prefetch",
    "Next-Router-Prefetch": "1",
    "HX-Preloaded": "true",
}


def expected_body(value, **fields):
    return {"content": f"count value = {value}", "message": "Status OK", "value": value, **fields}


def values(client, *paths, **headers):
    header_fields = {name.replace("_", "-"): value for name, value in headers.items()}
    return [client.simulate_post(path, headers=header_fields).json["value"] for path in paths]


def test_each_increment_has_its_own_value(client):
    assert client.simulate_get("/increment").json == expected_body(1)
    assert client.simulate_post("/increment", body=b"ignored").json == expected_body(2)
    assert client.simulate_get("/increment").headers["x-count-epoch"] == "1"
    assert client.simulate_post("/increment", headers={"Accept": "text/plain"}).text == "4\n"


@pytest.mark.parametrize("requires_key", [True])
@pytest.mark.parametrize(("method", "path"), [("POST", "/increment"), ("GET", "/increment/orders?by=1")])
def test_increment_without_required_key_is_not_counted(client, method, path):
    refusal = client.simulate_request(method, path)
    assert (refusal.status_code, refusal.json["outcome"]) == (400, "not_counted")
    assert "the header Idempotency-Key is missing" in refusal.json["message"]
    assert values(client, path, Idempotency_Key="a") + values(client, path, X_Idempotency_Key="b") == [1, 2]


def test_each_name_is_a_separate_counter(client):
    longest = f"/increment/{'x' * 100}"
    paths = ["/increment", "/increment/orders", "/increment/orders", longest, "/increment/%41.b_c~d-1", "/increment"]
    assert values(client, *paths) == [1, 1, 2, 1, 1, 2]


def test_by_reserves_several_numbers_at_once(client):
    assert client.simulate_post("/increment", params={"by": 1}).json == expected_body(1, first=1)
    assert client.simulate_post("/increment", params={"by": 1_000_000}).json == expected_body(1_000_001, first=2)


def test_increment_counts_only_up_to_its_limit(client, replica):
    assert values(client, "/increment?limit=5&by=4", "/increment?limit=5") == [4, 5]
    refused = client.simulate_post("/increment?limit=5")
    message = "not counted: the total is 5, and 1 more would exceed the limit 5."
    assert (refused.status_code, refused.json) == (
        412,
        {"message": message, "outcome": "not_counted", "total": 5, "limit": 5},
    )
    assert "retry-after" not in refused.headers
    problem = client.simulate_post("/increment?by=3&limit=6", headers={"Accept": "application/problem+json"})
    assert problem.json.items() >= {"status": 412, "total": 5, "limit": 6}.items()
    assert values(client, "/increment?by=2&limit=7", "/increment") == [7, 8]
    assert client.simulate_post("/increment/new?limit=0").json["total"] == 0
    assert "new" not in replica.epoch_state.totals


def test_key_refused_by_limit_can_count_later(client):
    key = {"Idempotency-Key": "a"}
    assert client.simulate_post("/increment?limit=0", headers=key).status_code == 412
    assert values(client, "/increment?limit=1", "/increment?limit=0", Idempotency_Key="a") == [1, 1]


def test_above_skips_only_numbers_not_yet_reached(client):
    queries = ["above=0", "above=41999", "above=41999", "above=42001", "above=7", "", f"above={9 * 10**15}"]
    expected = [1, 42000, 42001, 42002, 42003, 42004, 9 * 10**15 + 1]
    assert values(client, *(f"/increment?{query}" for query in queries)) == expected


def test_all_reserved_numbers_are_above(client):
    assert values(client, "/increment?by=95") == [95]
    assert client.simulate_post("/increment?above=100&by=10").json == expected_body(110, first=101)


def test_above_beyond_limit_leaves_total_unchanged(client):
    assert values(client, "/increment") == [1]
    refused = client.simulate_post("/increment?above=500&limit=500")
    message = "not counted: the total is 1, and 1 more than 500 (`above`) would exceed the limit 500."
    assert (refused.status_code, refused.json["message"], refused.json["total"]) == (412, message, 1)
    assert values(client, "/increment", "/increment?above=499&limit=500") == [2, 500]


def test_retry_keeps_its_value_despite_larger_above(client):
    assert values(client, "/increment?above=10", "/increment?above=20", Idempotency_Key="a") == [11, 11]
    assert values(client, "/increment") == [12]


def test_key_counts_once_per_counter(client):
    paths = ["/increment", "/increment/orders"]
    assert values(client, *paths, *paths, Idempotency_Key="a") == [1, 1, 1, 1]
    assert values(client, *paths, Idempotency_Key='"a"') == [1, 1]
    assert values(client, *paths) == [2, 2]


@pytest.mark.parametrize("is_remembered", [True, False])
def test_only_a_retry_is_marked_as_replayed(client, replica, monkeypatch, is_remembered):
    if not is_remembered:
        monkeypatch.setattr(replica.epoch_state.__class__, "result", lambda *_: None)
    answers = [client.simulate_post("/increment?by=2", headers={"Idempotency-Key": key}) for key in "aab"]
    assert [answer.headers.get("idempotent-replayed") for answer in answers] == [None, "true", None]
    assert answers[1].json == answers[0].json


def test_key_with_another_by_returns_422(client):
    client.simulate_post("/increment", headers={"Idempotency-Key": "a"})
    retry = client.simulate_post("/increment", params={"by": 2}, headers={"Idempotency-Key": "a"})
    assert retry.status_code == 422
    assert values(client, "/increment") == [2]


@pytest.mark.parametrize(
    ("path", "headers", "status", "expected"),
    [
        *[(f"/increment/{name}", {}, 400, "1 to 100 letters") for name in ["", "x" * 101, "a%20b", "a%0A", "%C3%A4"]],
        *[(f"/increment/{name}", {}, 400, "not '.' or '..' alone") for name in [".", "..", "%2E%2e", "../"]],
        *[(f"/increment?by={by}", {}, 400, "from 1 to 1000000") for by in ["0", "1000001", "-1", "1.5", "x", "", "²"]],
        *[(f"/increment?limit={limit}", {}, 400, "from 0 to 90071") for limit in ["", "-1", "5.0", "x", 2**53]],
        *[(f"/increment?above={n}", {}, 400, "0 to 9000000000000000.") for n in ["", "-1", "None", 9 * 10**15 + 1]],
        ("/increment?Above=5", {}, 400, "'Above=5', but must have `above` once, in lowercase"),
        ("/increment?limit=5&limit=6", {}, 400, "'limit=5&limit=6', but must have `limit` once"),
        ("/increment/Z%C3%A4hler", {}, 400, "name is 'Zähler', but must be"),
        ("/increment?by=1,000", {}, 400, "`by` is '1,000', but must be"),
        ("/increment?By=5", {}, 400, "'By=5', but must have `by` once, in lowercase"),
        ("/increment?a=b&by=5&by=6", {}, 400, "'by=5&by=6', but must have `by` once"),
        ("/increment", {"Idempotency-Key": "a b"}, 400, "'a b', but must be 1 to 255 visible characters"),
        ("/increment", {"X-Idempotency-Key": "undefined"}, 400, "'undefined', but must differ from increment to"),
        *[("/increment", {name: value}, 403, "not in advance") for name, value in PREFETCH_HEADERS.items()],
    ],
)
def test_invalid_request_error_says_what_is_valid(client, replica, path, headers, status, expected):
    result = client.simulate_get(path, headers=headers)
    assert (result.status_code, expected in result.json["message"]) == (status, True)
    assert replica.epoch_state.totals == {}


def test_key_with_unknown_value_returns_409(client, store):
    store.put(keys.result_key("", "a"), keys.UNKNOWN_RESULT)
    result = client.simulate_get("/increment", headers={"Idempotency-Key": "a"})
    assert result.status_code == 409
    assert "was counted" in result.json["message"]
    assert result.json["outcome"] == "unknown"


def test_key_above_the_total_returns_409(client, store):
    store.put(keys.result_key("", "a"), b"41999")
    result = client.simulate_get("/increment", headers={"Idempotency-Key": "a"})
    assert (result.status_code, result.json["outcome"]) == (409, "not_counted")
    assert "the counter was deleted" in result.json["message"]


def test_key_header_may_have_x_prefix(client):
    assert values(client, "/increment", "/increment", X_Idempotency_Key="a") == [1, 1]
    assert values(client, "/increment", Idempotency_Key="a") == [1]
    assert values(client, "/increment", Idempotency_Key="b", X_Idempotency_Key="a") == [2]


@pytest.mark.parametrize(
    ("accept", "is_text"),
    [
        ("text/plain, application/problem+json", True),
        ("Text/Plain; charset=utf-8", True),
        ("text/plain, */*; q=0.01", True),
        ("text/plain, */*", True),
        ("application/json;q=0, text/plain", True),
        ("application/json; q=0.5, text/plain; q=0.9", True),
        ("application/json, text/plain, */*", False),
        ("text/plain;q=0", False),
        ("text/plain;q=0.1, */*", False),
        ("text/html, */*;q=0.8", False),
    ],
)
def test_value_has_the_preferred_type(client, accept, is_text):
    assert (client.simulate_post("/increment", headers={"Accept": accept}).text == "1\n") == is_text


def test_refused_problem_type_is_not_used(client):
    result = client.simulate_post("/increment?by=0", headers={"Accept": "application/problem+json;q=0, */*"})
    assert result.headers["content-type"] == "application/json"


@pytest.mark.parametrize(
    ("outcome", "status", "words"),
    [
        (IncrementFailure.NOT_COUNTED, 503, "not counted"),
        (IncrementFailure.UNKNOWN, 503, "unknown: retry with the same Idempotency-Key"),
        (IncrementFailure.INVALID_TOTAL, 503, "not counted: etcd's key n/orders must be a whole number"),
        (IncrementFailure.NO_ROOM, 429, "no room for more keys or counters"),
    ],
)
def test_increment_without_value_returns_its_outcome(
    client, dependencies, replica, monkeypatch, outcome, status, words
):
    increment = PendingIncrement("orders")
    increment.settle(outcome)
    monkeypatch.setattr(replica, "increment", lambda *_: increment)
    result = client.simulate_get("/increment")
    assert (result.status_code, result.headers["retry-after"]) == (status, "1")
    assert words in result.json["message"]
    assert result.json["outcome"] == ("unknown" if outcome is IncrementFailure.UNKNOWN else "not_counted")
    counted = dependencies.metrics.registry.get_sample_value
    assert counted("counter_increments_total", {"outcome": failure_label(outcome)}) == 1


def test_full_etcd_returns_503_with_reason(client, store, replica):
    assert values(client, "/increment") == [1]
    store.is_full = replica.is_etcd_full = True
    for _ in range(2):  # the first request's outcome is unknown, and the second is not counted
        result = client.simulate_get("/increment")
        assert result.status_code == 503
        assert "no room in its database" in result.json["message"]
    assert client.simulate_get("/healthz").status_code == 200
