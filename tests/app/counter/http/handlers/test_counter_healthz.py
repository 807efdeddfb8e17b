POD = {"node": "node-1", "pod": "pod-1"}


def test_healthz_returns_number_of_members(client, store):
    store.member_count = 4
    assert client.simulate_get("/healthz").json == {"content": "etcd members = 4", "message": "Status OK", **POD}


def test_stopping_replica_is_not_ready_but_serves(client, stopping):
    stopping.set()
    result = client.simulate_get("/healthz")
    assert result.status_code == 503
    assert "stop" in result.json["message"]
    assert client.simulate_get("/increment").status_code == 200


def test_static_needs_no_etcd(client, store):
    store.is_down = True
    assert client.simulate_get("/static").json == {"content": "meaning of life = 42", "message": "Status OK", **POD}


def test_options_has_the_status_of_get(client, store):
    healthy = client.simulate_options("/healthz")
    store.is_down = True
    unhealthy = client.simulate_options("/healthz")
    assert [(each.status_code, each.headers["allow"]) for each in (healthy, unhealthy)] == [
        (200, "GET, HEAD"),
        (503, "GET, HEAD"),
    ]
