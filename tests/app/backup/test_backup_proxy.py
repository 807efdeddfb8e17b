"""Bucket errors name a proxy if and only if obstore uses that proxy."""

from types import SimpleNamespace

import pytest

from backup.offsite.bucket import BEGINNING, Bucket
from backup.offsite.errors import OffsiteError
from tests.app.fake_http_server import FakeHttpServer
from tests.ports import unused_port

pytestmark = pytest.mark.usefixtures("no_aws")  # also removes this machine's proxy variables


def error_of(endpoint):
    keys = {"offsite_access_key_id": "me", "offsite_secret_access_key": "key", "offsite_authority": ""}
    place = {"offsite_url": "s3://numbers", "offsite_endpoint": endpoint, "offsite_region": "here"}
    with pytest.raises(OffsiteError) as error:
        Bucket(SimpleNamespace(**keys, **place, offsite_owner="a/b")).snapshots(BEGINNING)
    return str(error.value)


def test_unreachable_proxy_is_named_without_credentials(monkeypatch):
    proxy = f"127.0.0.1:{unused_port()}"
    monkeypatch.setenv("HTTPS_PROXY", f"http://somebody:sesame@{proxy}/")

    error = error_of("https://s3.invalid")

    assert f"at https://s3.invalid, through the proxy {proxy}: " in error
    assert error.endswith("docs/operations.md#behind-a-proxy")
    assert "somebody" not in error
    assert "sesame" not in error


@pytest.mark.parametrize(
    ("host", "variable", "no_proxy", "is_used"),
    [
        ("localhost", "HTTP_PROXY", ".svc,host", True),
        ("localhost", "http_proxy", "", True),
        ("localhost", "ALL_PROXY", "127.0.0.1", True),
        ("localhost", "HTTPS_PROXY", "", False),
        ("localhost", "HTTP_PROXY", ".svc, .localhost", False),
        ("localhost", "HTTP_PROXY", "*", False),
        ("127.0.0.1", "HTTP_PROXY", "*", True),
        ("127.0.0.1", "HTTP_PROXY", "10.0.0.0/8,localhost", True),
        ("127.0.0.1", "HTTP_PROXY", "127.0.0.0/8", False),
    ],
)
def test_proxy_is_named_only_if_used(monkeypatch, host, variable, no_proxy, is_used):
    with FakeHttpServer() as proxy:
        monkeypatch.setenv(variable, f"127.0.0.1:{proxy.port}")
        monkeypatch.setenv("NO_PROXY", no_proxy)

        error = error_of(f"http://{host}:{unused_port()}")

        assert (bool(proxy.requests), "through the proxy" in error) == (is_used, is_used)
