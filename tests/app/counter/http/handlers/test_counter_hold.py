import pytest
from falcon.testing import TestClient

from counter.http.handlers.hold import HoldSwitch
from service.falcon_app import new_app

FIRST_DECISION = "/hold?count_epoch=1&revision=0"


@pytest.fixture
def replica_timeout():
    """Long enough for the replica to replace its receipt."""
    return 30.0


@pytest.fixture
def operator(replica):
    return TestClient(new_app({"/hold": HoldSwitch(replica)}))


@pytest.mark.parametrize(
    ("path", "key", "outcome"),
    [
        ("/increment", None, "not_counted"),
        ("/increment?above=50", None, "not_counted"),
        ("/increment", "new", "unknown"),
        ("/increment", "counted", "unknown"),
    ],
)
def test_increment_on_hold_gets_503_with_reason(client, operator, path, key, outcome):
    client.simulate_post("/increment", headers={"Idempotency-Key": "counted"})
    operator.simulate_put(FIRST_DECISION)
    assert operator.simulate_get("/hold").json["hold"]["reason"] == "manual"

    result = client.simulate_post(path, headers={"Idempotency-Key": key} if key else {})

    assert (result.status_code, result.headers["retry-after"], result.json["outcome"]) == (503, "1", outcome)
    assert "because an operator has stopped it" in result.json["message"]
    assert client.simulate_get("/fetch").json["value"] == 1


def test_replica_on_hold_is_healthy_and_says_why(client, operator):
    operator.simulate_put(FIRST_DECISION)
    operator.simulate_get("/hold")

    assert "run `ha-counter resume --namespace" in client.simulate_get("/healthz").json["hold"]


def test_resume_must_name_the_current_decision(client, operator):
    revision = operator.simulate_put(FIRST_DECISION).json["revision"]

    assert operator.simulate_delete(f"/hold?count_epoch=7&revision={revision}").status_code == 409
    assert operator.simulate_delete(f"/hold?count_epoch=1&revision={revision - 1}").status_code == 409
    assert "Upgrade the command" in operator.simulate_delete("/hold?count_epoch=1").text
    assert client.simulate_post("/increment").status_code == 503
    assert operator.simulate_delete(f"/hold?count_epoch=1&revision={revision}").status_code == 200
    assert client.simulate_post("/increment").json["value"] == 1


@pytest.mark.parametrize("query", ["", "reason=takeover", "count_epoch=1&revision=0&reason=loss"])
def test_invalid_hold_is_refused(operator, query):
    assert operator.simulate_put(f"/hold?{query}").status_code == 400


@pytest.mark.parametrize("method", ["PUT", "DELETE"])
def test_web_page_cannot_hold_or_resume(operator, method):
    result = operator.simulate_request(method, FIRST_DECISION, headers={"Origin": "http://example.com"})

    assert result.status_code == 403
    assert operator.simulate_get("/hold").json["revision"] == 0
