from falcon.testing import TestClient

from service.falcon_app import new_app


class Empty:
    def on_get(self, _request, _response):
        """Respond without a body."""


def test_unknown_path_is_truncated_in_error():
    result = TestClient(new_app({"/empty": Empty()})).simulate_get("/" + "x" * 100)
    assert result.status_code == 404
    assert result.json["description"] == f"There is no /{'x' * 79} here, only /empty."


def test_wrong_method_error_lists_allowed_methods():
    result = TestClient(new_app({"/empty": Empty()})).simulate_post("/empty")
    assert (result.status_code, result.headers["allow"]) == (405, "GET, OPTIONS")
    assert result.json["description"] == "/empty takes GET, OPTIONS, but not POST."


def test_error_ignores_the_accept_header():
    """Falcon would take long to parse some values."""
    result = TestClient(new_app({})).simulate_get("/", headers={"Accept": "text/xml"})
    assert (result.content_type, result.json["title"]) == ("application/json", "404 Not Found")
