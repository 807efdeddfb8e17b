"""Detection of the proxy that obstore uses to reach the bucket.

obstore's errors don't name the proxy, so this module reimplements its proxy selection rules.

Source: src/client/proxy/matcher.rs of hyper-util, which obstore uses.
"""

import os
from contextlib import suppress
from ipaddress import ip_address, ip_network
from urllib.parse import urlsplit


def proxy_for(endpoint: str) -> str:
    """Return the host and port of the proxy configured for a URL, without credentials, or "" if there is none."""
    url = urlsplit(endpoint)
    if any(_is_exempt(url.hostname or "", entry.strip().lower()) for entry in _variable("no_proxy").split(",")):
        return ""
    proxy = _variable(f"{url.scheme}_proxy") or _variable("all_proxy")
    return proxy.rpartition("@")[2].rpartition("://")[2].rstrip("/")


def _variable(name: str) -> str:
    return os.environ.get(name.upper(), os.environ.get(name, ""))


def _is_exempt(host: str, entry: str) -> bool:
    """Return whether a NO_PROXY entry matches a host. IP addresses match by network, and host names by domain."""
    try:
        address = ip_address(host)
    except ValueError:
        return entry == "*" or f".{host}".endswith(f".{entry.removeprefix('.')}")
    with suppress(ValueError):
        return address in ip_network(entry, strict=False)
    return False
