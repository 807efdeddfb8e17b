from tests.app.fake_http_server import Answer, FakeHttpServer
from tools.ports import answers_ok


def test_answers_ok_only_for_status_200(monkeypatch):
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")  # answers_ok must ignore this proxy
    with FakeHttpServer({"GET /well": Answer(), "GET /ill": Answer(status=503)}) as server:
        assert answers_ok(f"{server.url}/well")
        assert not answers_ok(f"{server.url}/ill")
    assert not answers_ok(f"{server.url}/well")
