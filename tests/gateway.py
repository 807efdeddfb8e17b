"""lighttpd as a gateway on 127.0.0.1. It responds with 411 to an HTTP/1.1 POST that has no Content-Length."""

import socket
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from tests.app.identities import Identities
from tests.ports import unused_port
from tests.waiting import wait_until

SCHEMES = ["http", "https"]

_LIGHTTPD = Path("/usr/sbin/lighttpd")
_TLS_MODULE = Path("/usr/lib/lighttpd/mod_openssl.so")

# The variables that name the trusted CAs for curl, requests, urllib and Node.js.
_CA_VARIABLES = ["CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE", "SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS"]

# HTTP/2 is off, because it needs no Content-Length, and curl would choose it over TLS.
_CONFIG = """
server.modules = ("mod_proxy", "mod_openssl")
server.document-root = "{folder}"
server.bind = "127.0.0.1"
server.port = {port}
server.feature-flags = ("server.h2proto" => "disable")
proxy.server = ("" => (("host" => "127.0.0.1", "port" => {backend_port})))
ssl.engine = "{tls}"
ssl.pemfile = "{identity.certificate}"
ssl.privkey = "{identity.key}"
"""


@contextmanager
def running_gateway(scheme: str, backend_url: str) -> Iterator[str]:
    """Run a gateway during the block, and yield its URL. Meanwhile, the environment makes clients trust its CA."""
    if not _TLS_MODULE.exists():
        pytest.skip("install lighttpd and lighttpd-mod-openssl, or run `make promtool` as root")
    with tempfile.TemporaryDirectory() as folder, pytest.MonkeyPatch.context() as patch:
        identity, port = Identities(Path(folder)).make("root"), unused_port()
        for name in _CA_VARIABLES:
            patch.setenv(name, str(identity.authorities))
        tls = "enable" if scheme == "https" else "disable"
        config = Path(folder) / "lighttpd.conf"
        config.write_text(
            _CONFIG.format(
                folder=folder, port=port, backend_port=urlsplit(backend_url).port, tls=tls, identity=identity
            )
        )
        with subprocess.Popen(["setpriv", "--pdeathsig=KILL", _LIGHTTPD, "-D", "-f", config]) as process:
            try:
                wait_until(lambda: _is_listening(port))
                yield f"{scheme}://127.0.0.1:{port}"
            finally:
                process.kill()


def _is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
