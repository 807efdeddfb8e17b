"""A proxy in front of a real S3 server. It can reject requests as other servers and proxies do, and can add TLS."""

import ssl
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from email.message import Message
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from service.tls import Identity

# A function that takes a request's method, headers and body. It returns the status and body of the proxy's own
# response, or None to forward the request.
Refusal = Callable[[str, Message, bytes], tuple[int, bytes] | None]


def _has_checksum(headers):
    return any(name.lower().startswith(("content-md5", "x-amz-checksum-")) for name in headers)


def with_object_lock(method, headers, _body):
    """Refuse uploads without a checksum, as Amazon S3 does in a bucket with a default retention."""
    message = b"Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests with Object Lock"
    if method == "PUT" and not _has_checksum(headers):
        return 400, b"<Error><Code>InvalidRequest</Code><Message>%s</Message></Error>" % message
    return None


def without_checksums(_method, headers, _body):
    """Refuse requests with a checksum."""
    return (400, b"<Error><Code>InvalidArgument</Code></Error>") if _has_checksum(headers) else None


@contextmanager
def bucket_proxy(
    endpoint: str, refusal: Refusal = lambda *_: None, identity: Identity | None = None, address: str = "127.0.0.1"
) -> Iterator[str]:
    """Run a proxy for the server at `endpoint` during the block, and yield its URL."""

    class Handler(BaseHTTPRequestHandler):
        def forward(self):
            body, headers = self.rfile.read(int(self.headers.get("Content-Length", 0))), []
            if refused := refusal(self.command, self.headers, body):
                status, content = refused
                headers = [("Content-Type", "text/html; charset=utf-8")] if b"<html>" in content else []
            else:
                with closing(HTTPConnection(endpoint.removeprefix("http://"))) as server:
                    server.request(self.command, self.path, body, dict(self.headers))
                    response = server.getresponse()
                    status, headers, content = response.status, response.getheaders(), response.read()
            self.send_response_only(status)
            for name, value in headers:
                if name.lower() not in ("content-length", "transfer-encoding"):
                    self.send_header(name, value)
            self.send_header("Content-Length", str(len(content)))
            self.end_headers()
            self.wfile.write(content)

        do_GET = do_PUT = do_POST = do_DELETE = forward  # noqa: N815 - http.server's names

    with ThreadingHTTPServer((address, 0), Handler) as proxy:
        if identity is not None:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(identity.certificate, identity.key)
            proxy.socket = context.wrap_socket(proxy.socket, server_side=True)
        threading.Thread(target=proxy.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        try:
            yield f"{'https' if identity else 'http'}://{address}:{proxy.server_port}"
        finally:
            proxy.shutdown()
