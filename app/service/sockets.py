"""Listening sockets for IPv4 and IPv6, bound to one address or to all of this machine's addresses."""

import resource
import socket
from contextlib import suppress

# Seconds for which a server accepts no connections after the process has run out of file descriptors.
ACCEPT_PAUSE = 0.5

# macOS reports no hard limit for open files, but may refuse a soft limit above OPEN_MAX (see its setrlimit(2)).
_OPEN_MAX = 10240


def listen(port: int, address: str = "") -> socket.socket:
    """Return a socket that listens on a port, or on any free one if `port` is 0. Raises OSError.

    Without `address`, it listens at all addresses of this machine.
    """
    if address:
        return socket.create_server((address, port), family=socket.AF_INET6 if ":" in address else socket.AF_INET)
    if socket.has_dualstack_ipv6():
        return socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True)
    return socket.create_server(("", port))


def raise_open_file_limit() -> None:
    """Raise the open file limit, if the system allows it. Each connection needs a file, and the default may be 256."""
    soft_limit, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = max(soft_limit, _OPEN_MAX) if hard_limit == resource.RLIM_INFINITY else hard_limit
    with suppress(ValueError, OSError):
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard_limit))
