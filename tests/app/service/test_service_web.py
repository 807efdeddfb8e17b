from unittest.mock import patch
from urllib.request import Request

import pytest

from service import web
from service.web import WebError
from tests.app.fake_http_server import Answer, FakeHttpServer


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        (Answer(b'{"description": "it is full"}', 503), "503: it is full"),
        (Answer(b"text", 404), "404: Not Found"),
        (Answer(b"text", content_length=9), "incomplete response"),
    ],
)
def test_error_says_why_call_failed(server, answer, reason):
    server.answers["GET /a"] = answer
    with pytest.raises(WebError, match=reason):
        web.call(f"{server.url}/a", 60)


def test_plain_http_loads_no_system_cas(server):
    server.answers["GET /a"] = Answer(b"text")
    with patch("ssl.SSLContext.load_default_certs") as load:
        assert web.call(f"{server.url}/a", 60) == b"text"
    load.assert_not_called()


def download(url, path):
    with web.send(Request(url), 60) as response:
        web.save(response, path)


def test_lines_are_joined_across_blocks(server, monkeypatch):
    monkeypatch.setattr(web, "_BLOCK_SIZE", 3)
    server.answers["GET /a"] = Answer(b"first\nsecond\ntorn")
    assert [*web.read_lines(f"{server.url}/a", 60)] == [b"first", b"second"]


def test_download_ignores_proxy_from_environment(server, tmp_path, unused_port, monkeypatch):
    monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{unused_port}")
    server.answers["GET /a"] = Answer(b"text" * 1000)
    download(f"{server.url}/a", tmp_path / "file")
    assert (tmp_path / "file").read_bytes() == b"text" * 1000


def test_corrupt_download_is_rejected(server, tmp_path):
    server.answers["GET /a"] = Answer(b"text", sha256="another")
    with pytest.raises(WebError, match="damaged download"):
        download(f"{server.url}/a", tmp_path / "file")


def test_server_with_wrong_certificate_gets_no_request(identities):
    controller = identities.make("controller")
    with FakeHttpServer({"GET /a": Answer(b"text")}, identity=identities.make("root")) as server:
        assert web.call(f"{server.url}/a", 60, controller) == b"text"
    with FakeHttpServer({"GET /a": Answer(b"text")}, identity=identities.make("counter")) as server:
        with pytest.raises(WebError, match=r"certificate is not valid for '127\.0\.0\.1'"):
            web.call(f"{server.url}/a", 60, controller)
        assert server.requests == []
