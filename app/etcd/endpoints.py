"""The client endpoints of the etcd members."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from urllib.parse import urlsplit

from service import program
from service.environment import SettingsError, parse_environment, variable
from service.tls import Identity


@dataclass(frozen=True)
class Endpoint:
    """One member's client endpoint: a host name or IP address, and a TCP port.

    `identity` holds this process's client certificate. It is None without TLS.
    """

    host: str
    port: int
    identity: Identity | None = None


def url_host(host: str) -> str:
    """Return a host as it is written in a URL, with an IPv6 address in brackets."""
    return f"[{host}]" if ":" in host else host


def parse_endpoints(endpoint_urls: str) -> tuple[Endpoint, ...]:
    """Parse comma-separated URLs. Raises ValueError with a message like "has 'etcd0'"."""
    endpoints = []
    for url in (urlsplit(each.strip()) for each in endpoint_urls.split(",")):
        if not (url.hostname and url.port):
            raise ValueError(f"has {url.geturl()!r}")
        endpoints.append(Endpoint(url.hostname, url.port))
    return tuple(endpoints)


_ENDPOINTS = "ETCD_ENDPOINTS"


@dataclass(frozen=True, kw_only=True)
class EtcdSettings(program.ServerSettings):
    """The settings of a program that uses etcd."""

    etcd_endpoints: tuple[Endpoint, ...] = variable(
        _ENDPOINTS,
        parse_endpoints,
        "URLs like https://etcd0:2379, one for each member, separated by commas (http:// if TLS_DIR is not set)",
    )


def read_settings[Settings: EtcdSettings](settings: type[Settings], environment: Mapping[str, str]) -> Settings:
    """Parse a program's settings, and attach its TLS identity to each endpoint.

    Raises SettingsError if a variable is invalid, or if the endpoints' URL scheme does not match TLS_DIR.
    """
    parsed, endpoint_urls = parse_environment(settings, environment), environment[_ENDPOINTS]
    if endpoint_urls.startswith("https:") != (parsed.identity is not None):
        allowed_urls = "http:// without TLS_DIR, https:// with it"
        raise SettingsError([f"{_ENDPOINTS}={endpoint_urls!r} does not match TLS_DIR: it must be {allowed_urls}"])
    return replace(
        parsed, etcd_endpoints=tuple(replace(one, identity=parsed.identity) for one in parsed.etcd_endpoints)
    )
