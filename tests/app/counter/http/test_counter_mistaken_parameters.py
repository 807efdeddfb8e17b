"""Increments whose parameters are in the wrong place or have the wrong name. Real clients send such bodies."""

import json

import pytest

FORM = "application/x-www-form-urlencoded"
TEXT = "text/plain;charset=UTF-8"
JSON = "application/json"


def part(name, value, *headers):
    return "\r\n".join(["--b", *headers, f"Content-Disposition: form-data; name={name}", "", value, ""])


# For each client, the Content-Type and the body that it sends.
BODIES_WITH_BY = {
    "curl -d by=10": (FORM, "by=10"),
    "curl -d '{\"by\": 10}'": (FORM, '{"by": 10}'),
    "curl -F by=10": ("multipart/form-data; boundary=b", part('"by"', "10") + "--b--\r\n"),
    "curl --data-binary @FILE": (FORM, "by=10\n"),
    "axios.post(url, {by: 10})": (JSON, '{"by":10}'),
    "axios.post(url, {params: {by: 10}})": (JSON, '{"params":{"by":10}}'),
    "axios.post(url, {params: {by: 10}, headers: {}})": (JSON, '{"params":{"by":10},"headers":{}}'),
    "fetch(url, {method: 'POST', body: 'by=10'})": (TEXT, "by=10"),
    "fetch(url, {method: 'POST', body: JSON.stringify({by: 10})})": (TEXT, '{"by":10}'),
    "Java: BodyPublishers.ofString, Go: NewRequest, Python: requests.post(url, data='by=10')": ("", "by=10"),
    "Go: http.Post": ("text/plain", "by=10"),
    "Python: requests.post(url, json={'by': 10.0})": (JSON, '{"by": 10.0}'),
    "Python: requests.post(url, json={'by': '10'})": (JSON, '{"by": "10"}'),
    ".NET: MultipartFormDataContent": (
        'multipart/form-data; boundary="b"',
        part("by", "10", "Content-Type: text/plain; charset=utf-8") + "--b--\r\n",
    ),
    ".NET: JsonSerializer.Serialize(new { By = 10 })": ("text/plain; charset=utf-8", '{"By":10}'),
    "with other fields": (JSON, '{"event": "order", "by": 10}'),
    "with other fields, as a form": (FORM, "event=order&by=10"),
    "with a limit": (JSON, '{"limit": 500, "by": 10}'),
    "below the range": (JSON, '{"by": -1}'),
    "above the range": (JSON, '{"by": 10000000}'),
}
BODIES_WITH_LIMIT = {
    "JSON": (JSON, '{"limit": 500}'),
    "form": (FORM, "limit=500"),
    "options of axios": (JSON, '{"params":{"limit":500}}'),
    "with a name as `by`": (JSON, '{"limit": 500, "by": "alice"}'),
}
OTHER_BODIES = {
    "webhook with a name as `by`": (JSON, '{"event": "order", "by": "alice"}'),
    "webhook with a `limit`": (JSON, '{"event": "page", "limit": 100, "offset": 0}'),
    "webhook with a threshold": (JSON, '{"sensor": "cellar", "above": 25}'),
    "form with a `limit`": (FORM, "event=&limit=100"),
    "`by` in an inner object": (JSON, '{"order": {"by": 100}}'),
    "`by` that is true": (JSON, '{"by": true}'),
    "`by` that is a deep list": (JSON, '{"by": %s}' % ("[" * 900 + "]" * 900)),
    "`by` with a fraction": (JSON, '{"by": 1.5}'),
    "list": (JSON, '["by", 10]'),
    "number": (JSON, "10"),
    "JSON that is too deep": (JSON, "[" * 60_000),
    "names that end with `by`": (FORM, "standby=100&a=by"),
    "prose": (TEXT, "increased by=10 percent"),
    "bytes": ("application/octet-stream", b"\xff\x00"),
    "file": ("multipart/form-data; boundary=b", part('"file"; filename="by"', "10") + "--b--\r\n"),
    "parts without a boundary": ("multipart/form-data", part('"by"', "10")),
    "parts without an end": ("multipart/form-data; boundary=b", part('"by"', "10")),
    "part whose name is not UTF-8": (
        "multipart/form-data; boundary=b",
        part("\xff", "10").encode("latin-1") + b"--b--",
    ),
}


def post(client, query="", content_type="", body=""):
    return client.simulate_post(
        "/increment", query_string=query, body=body, headers={"Content-Type": content_type} if content_type else {}
    )


@pytest.mark.parametrize(("content_type", "body"), BODIES_WITH_BY.values(), ids=BODIES_WITH_BY)
def test_by_in_the_body_is_refused(client, replica, content_type, body):
    result = post(client, "", content_type, body)
    assert (result.status_code, replica.epoch_state.totals) == (400, {})
    assert result.json["message"] == "`by` is in the body, but belongs in the URL: ?by=N."


@pytest.mark.parametrize(("content_type", "body"), BODIES_WITH_LIMIT.values(), ids=BODIES_WITH_LIMIT)
def test_limit_alone_in_the_body_is_refused(client, replica, content_type, body):
    result = post(client, "", content_type, body)
    assert (result.status_code, replica.epoch_state.totals) == (400, {})
    assert result.json["message"] == "`limit` is in the body, but belongs in the URL: ?limit=N."


@pytest.mark.parametrize("body", ["above=41999", '{"above": 41999, "limit": 50000}', '{"params": {"above": 41999}}'])
def test_above_in_the_body_is_refused(client, body):
    assert post(client, body=body).json["message"] == "`above` is in the body, but belongs in the URL: ?above=N."


@pytest.mark.parametrize(("content_type", "body"), OTHER_BODIES.values(), ids=OTHER_BODIES)
def test_other_bodies_are_ignored(client, content_type, body):
    assert post(client, "", content_type, body).json["value"] == 1


@pytest.mark.parametrize(
    ("query", "body", "misplaced"),
    [
        ("by=2", '{"limit": 1}', "limit"),
        ("by=2", "by=2&limit=1", "limit"),
        ("by=2", '{"params": {"limit": 1}}', "limit"),
        ("by=2&limit=9", '{"limit": 9, "above": 5}', "above"),
    ],
)
def test_parameter_that_the_url_lacks_is_refused(client, replica, query, body, misplaced):
    result = post(client, query, body=body)
    assert (result.status_code, replica.epoch_state.totals) == (400, {})
    assert result.json["message"].startswith(f"`{misplaced}` is in the body")


@pytest.mark.parametrize(
    ("query", "body"),
    [
        ("by=2", {"event": "order", "by": "alice"}),
        ("by=2", {"event": "order", "by": 10, "limit": 1}),
        ("by=2", {"by": 10}),
        ("by=2&limit=9", {"by": 2, "limit": 9}),
    ],
)
def test_webhook_or_copy_of_the_url_counts(client, query, body):
    assert post(client, query, JSON, json.dumps(body)).json["value"] == 2


@pytest.mark.parametrize(
    ("query", "parameter"),
    [
        *[(query, "by") for query in ["amount=5", "amount=+1", "Delta=5", "increment_by=5", "incrementBy=5"]],
        *[(query, "by") for query in ["a=b&count=5", "step=0", "value=10000000", "limit=500&amount=5"]],
        *[(query, "limit") for query in ["limt=500", "limits=500", "limti=500", "max=500", "upper-bound=500"]],
        ("by=2&max=500", "limit"),
        *[(query, "above") for query in ["start=5", "a=b&start_at=5", "min=5", "floor=5", "initialValue=5"]],
        *[(query, "above") for query in ["from=5", "by=2&after=5", "Offset=5&limit=9", "abov=5", "abvoe=5"]],
    ],
)
def test_other_name_of_a_parameter_is_refused(client, replica, query, parameter):
    result = post(client, query)
    assert (result.status_code, replica.epoch_state.totals) == (400, {})
    assert f"but the parameter is called `{parameter}`: ?{parameter}=N." in result.json["message"]


def test_refusal_quotes_the_unknown_parameter(client):
    message = post(client, "utm_source=x&amount=5").json["message"]
    assert message == "The URL has 'amount=5', but the parameter is called `by`: ?by=N."


@pytest.mark.parametrize(
    "query",
    [
        *["_=1766400000", "t=1766400000", "cb=123", "v=2", "utm_source=x", "utm_id=5", "fbclid=IwAR0", "gclid=5"],
        *["page=2", "list=5", "time=5", "account=5", "id=5", "count=true", "n=1766400000", "amount", "5"],
        *[
            "From=%2B15550100&To=%2B15550101",
            "offset=20&page_size=10",
            "from=newsletter",
            "start=2026-01-01",
            "about=5",
        ],
    ],
)
def test_other_parameters_are_ignored(client, query):
    assert post(client, query).json["value"] == 1


def test_other_names_are_ignored_beside_the_parameter(client):
    assert post(client, "by=2&amount=500").json["value"] == 2


@pytest.mark.parametrize(
    "query",
    [
        *("by=2&amp;limit=2", "by=2&amp;amp;limit=2", "limit=9&amp;by=2", "by=2&amp%3Blimit=2", r"a=b\u0026limit=2"),
        *("a=b?limit=2", "a=b;limit=2", "a&?limit=2", "%20limit=2", "limit%20=2", "limit%3D2", "limit[]=2", "by:2"),
        *("by=2&amp;above=2", "above>2"),
    ],
)
def test_garbled_parameter_is_refused(client, replica, query):
    result = post(client, query)
    assert (result.status_code, "garbled" in result.json["message"]) == (400, True)
    assert replica.epoch_state.totals == {}


@pytest.mark.parametrize(
    "query",
    ["sort_by=2", "page[limit]=2", "a=b&amp;c=2", "next=%2F%3Fa%3Db%26limit%3D2", "limit=5&amp;limit=5", "by2=2"],
)
def test_unrelated_parameters_are_not_reported_as_garbled(client, query):
    assert post(client, query).json["value"] == 1


@pytest.mark.parametrize(
    ("query", "body"),
    [
        ("idempotency_key=a", ""),
        ("by=2&Idempotency-Key=17", ""),
        ("a=b&amp;idempotencyKey=a", ""),
        ("", '{"idempotency_key": "a"}'),
        ("by=2", "idempotency-key=a"),
        ("", '{"headers": {"Idempotency-Key": "a"}}'),
    ],
)
def test_key_outside_the_headers_is_refused(client, query, body):
    result = post(client, query, body=body)
    assert (result.status_code, "belongs in the header" in result.json["message"]) == (400, True)

    with_header = client.simulate_post("/increment", query_string=query, body=body, headers={"Idempotency-Key": "a"})
    assert with_header.status_code == 200


def test_webhook_with_its_own_key_counts(client):
    assert post(client, body='{"event": "paid", "idempotency_key": "a"}').json["value"] == 1
