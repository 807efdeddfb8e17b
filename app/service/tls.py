"""Mutual TLS, in which both ends of a connection present a certificate and verify the peer's certificate.

Kubernetes mounts the files in one folder: `tls.crt` is the certificate, `tls.key` is its private key, and `ca.crt`
holds the trusted CAs. Intermediate CAs may follow the certificate in `tls.crt`. A certificate's common name is the role
that it was issued for.

An issuer may renew the files in place. Like etcd, this process presents a renewed certificate on new connections, but
trusts the CAs that it has read at startup.

This module uses only the standard library, because the etcd members also import it.
"""

import ssl
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import cached_property, lru_cache
from pathlib import Path
from typing import Any

# The roles that infra/ha_counter/resources/certificates.py writes into certificates. A member's role is "root", because
# etcd grants all permissions to the user with that name.
MEMBER_ROLE = "root"
COUNTER_ROLE = "counter"
CONTROLLER_ROLE = "controller"
BACKUP_ROLE = "backup"


class CertificateError(Exception):
    """A certificate was rejected. The message gives the reason."""


@dataclass(frozen=True)
class Identity:
    """The certificate that this process presents to its peers, and the CAs that it trusts."""

    folder: Path

    @property
    def certificate(self) -> Path:
        return self.folder / "tls.crt"

    @property
    def key(self) -> Path:
        return self.folder / "tls.key"

    @property
    def authorities(self) -> Path:
        return self.folder / "ca.crt"

    @property
    def client_context(self) -> ssl.SSLContext:
        """Return the context for an outgoing connection. Raises OSError and ssl.SSLError."""
        return self._context(ssl.Purpose.SERVER_AUTH, check_hostname=True)

    @property
    def own_server_context(self) -> ssl.SSLContext:
        """Return the context for connecting to a server that uses this same identity. Host names are not verified.

        Raises OSError and ssl.SSLError.
        """
        return self._context(ssl.Purpose.SERVER_AUTH)

    @property
    def server_context(self) -> ssl.SSLContext:
        """Return the context for an incoming connection. Raises OSError and ssl.SSLError."""
        return self._context(ssl.Purpose.CLIENT_AUTH)

    @cached_property
    def trusted_pem(self) -> str:
        """The content of `ca.crt`, which is read only once."""
        # The line feed makes an empty file an error. Given an empty string, Python would trust the system's CAs.
        return self.authorities.read_text("ascii", errors="ignore") + "\n"

    def _context(self, purpose: ssl.Purpose, *, check_hostname: bool = False) -> ssl.SSLContext:
        content = self.certificate.read_bytes() + self.key.read_bytes()
        return _load_context(self, self.trusted_pem, purpose, content, check_hostname=check_hostname)


@lru_cache(maxsize=8)
def _load_context(
    identity: Identity, trusted_pem: str, purpose: ssl.Purpose, _content: bytes, *, check_hostname: bool
) -> ssl.SSLContext:
    """Return a context with the identity's files. `_content` makes the cache miss once the files are renewed."""
    context = ssl.create_default_context(purpose, cadata=trusted_pem)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.verify_mode = ssl.CERT_REQUIRED
    context.check_hostname = check_hostname
    context.load_cert_chain(identity.certificate, identity.key)
    if purpose is ssl.Purpose.CLIENT_AUTH:
        # Disable session tickets. The server would send them unsolicited, and long-lived connections gain little from
        # them.
        context.num_tickets = 0
    return context


def parse_identity(value: str) -> Identity | None:
    """Return the identity in a folder, or None for "", which means no TLS.

    Raises ValueError if a file is missing or invalid, or if the key does not belong to the certificate.
    """
    if not value:
        return None
    identity = Identity(Path(value))
    try:
        identity.client_context  # noqa: B018  # reads all files
    except ssl.SSLError as error:
        raise ValueError(f"has invalid files ({tls_error_text(error)})") from None
    except OSError as error:
        raise ValueError(f"can't be read ({error})") from None
    return identity


# The arguments to `environment.variable` for a settings field that holds the identity.
TLS_DIR_VARIABLE = "TLS_DIR", parse_identity, "the folder with tls.crt, tls.key and ca.crt (no TLS if not set)", ""


def check_role(certificate: Mapping[str, Any] | None, roles: Collection[str]) -> None:
    """Raise CertificateError unless a certificate, as returned by `getpeercert`, has one of these roles."""
    subject = (certificate or {}).get("subject", ())
    role = next((value for part in subject for name, value in part if name == "commonName"), "")
    if role not in roles:
        raise CertificateError(
            f"the certificate of {role!r} is not accepted here: the role must be {' or '.join(roles)}"
        )


def etcd_tls_flags(identity: Identity, prefix: str = "") -> list[str]:
    """Return the flags that make etcd present this identity and require client certificates.

    Pass "peer-" as `prefix` to configure the peer port. Source: https://etcd.io/docs/v3.6/op-guide/security/
    """
    return [
        f"--{prefix}cert-file={identity.certificate}",
        f"--{prefix}key-file={identity.key}",
        f"--{prefix}trusted-ca-file={identity.authorities}",
        f"--{prefix}client-cert-auth=true",
    ]


def tls_error_text(error: Exception) -> str:
    """Return an error's reason, using OpenSSL's message if there is one, such as "certificate has expired"."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return error.verify_message
    if isinstance(error, ssl.SSLError) and error.reason:
        return error.reason.lower().replace("_", " ")
    return str(error)
