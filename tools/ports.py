"""Checks of this machine's ports: whether one is free, and whether the program behind it is healthy."""

import socket
import ssl
import urllib.request
from pathlib import Path

LOCALHOST = "127.0.0.1"


def is_taken(port: int) -> bool:
    """Whether another program uses this port.

    Being able to bind the port is not enough, because a local cluster redirects connections to its node ports. So this
    function also checks that a test connection arrives.
    """
    try:
        with (
            socket.create_server((LOCALHOST, port)) as server,
            socket.create_connection((LOCALHOST, port), timeout=1) as client,
        ):
            server.settimeout(1)
            return bool(server.accept()[1] != client.getsockname())
    except OSError:
        return True


def answers_ok(url: str, ca_file: Path | None = None) -> bool:
    """Whether a GET request returns 200. For HTTPS, `ca_file` is the CA certificate to verify the server with."""
    # Ignore any configured HTTP proxy, because it can't reach this machine's local ports.
    handlers: list[urllib.request.BaseHandler] = [urllib.request.ProxyHandler({})]
    try:
        if ca_file:
            handlers.append(urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=ca_file)))
        with urllib.request.build_opener(*handlers).open(url, timeout=2.0) as response:
            return bool(response.status == 200)
    except OSError:
        return False
