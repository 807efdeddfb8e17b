"""The settings for the bucket, which holds the copy outside the cluster. Their config keys begin with `offsite`."""

import re
import ssl
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address, ip_address
from urllib.parse import urlsplit

from ha_counter.config.rules import unquoted

_DEFAULT_PORTS = {"http": 80, "https": 443}

REHEARSAL_NOTICE = (
    "This is a rehearsal (offsiteReadOnly): it returns duplicates of production's values, and writes nothing to the "
    "bucket. Don't send clients here."
)


@dataclass(frozen=True)
class BucketServer:
    """The server that hosts the bucket. `host` is its name or its IP address."""

    host: str | IPv4Address | IPv6Address
    port: int


def clean(key: str, text: str) -> str:
    """Return a setting's text without copy-and-paste leftovers: surrounding spaces, quotes and a trailing slash."""
    text = unquoted(text)
    if key in ("offsiteUrl", "offsiteEndpoint") and (url := re.fullmatch(r"(\w+)://(.+?)/*", text)):
        return f"{url[1].lower()}://{url[2]}"
    if key == "offsiteEncryption":
        return {"aes256": "AES256", "aws:kms": "aws:kms"}.get(text.lower(), text)
    return text


def check_authority(text: str) -> None:
    """Raise ValueError unless the text is empty, or contains PEM certificates and no private key."""
    if "PRIVATE KEY" in text:
        raise ValueError("it has a private key")
    if text:
        try:
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=text)
        except (ssl.SSLError, TypeError) as error:  # TypeError if it is not ASCII
            raise ValueError("it has no certificate") from error


def parse_endpoint(text: str) -> BucketServer:
    """Return the server that `offsiteEndpoint` names, or Amazon S3 for "". Raises ValueError if pods can't use it."""
    if not re.fullmatch(r"|https?://([\w.-]+|\[[0-9a-fA-F:.]+\])(:[1-9][0-9]*)?", text, re.ASCII):
        raise ValueError("the endpoint is not the URL of a server")
    url = urlsplit(text or "https://s3.amazonaws.com")
    name, port = str(url.hostname), url.port or _DEFAULT_PORTS[url.scheme]
    if re.search("[a-z]", name) and ":" not in name and name != "localhost":
        return BucketServer(name, port)
    address = ip_address(name)
    if address.is_loopback or address.is_link_local or address.is_unspecified:
        raise ValueError("the endpoint is the pod itself, or its node")
    return BucketServer(address, port)
