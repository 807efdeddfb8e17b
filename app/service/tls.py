"""Mutual TLS, with which both ends of a connection show a certificate, and check the other's.

Kubernetes mounts the files in one folder: `tls.crt` is the certificate, `tls.key` its key, and `ca.crt` has the
authorities that are trusted. The common name of a certificate is the role that it was made for.

Standard library only, because members of etcd use this module, too.
"""

import socket
import ssl
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

# The roles, as infra/ha_counter/resources/certificates.py writes them into certificates. A member's is "root", because
# etcd lets the user of that name do everything.
MEMBER_ROLE = "root"
COUNTER_ROLE = "counter"
CONTROLLER_ROLE = "controller"
BACKUP_ROLE = "backup"

# The maximum number of messages in a handshake.
_MAX_MESSAGES = 6

# OpenSSL's words for an expired certificate. Pulumi renews an expired authority with the same key. An etcd that still
# has the expired one calls the new one unknown (tried with etcd 3.7). No other update leads to an unknown authority.
_EXPIRY_WORDS = ("certificate has expired", "ALERT_CERTIFICATE_EXPIRED", "ALERT_UNKNOWN_CA")


class CertificateError(Exception):
    """A certificate is not accepted. The text gives the reason."""


@dataclass(frozen=True)
class Identity:
    """The certificate that this process shows to others, and the authorities that it trusts."""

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

    @cached_property
    def client_context(self) -> ssl.SSLContext:
        """Return the context for outgoing connections. Raises OSError and ssl.SSLError."""
        return self._context(ssl.Purpose.SERVER_AUTH)

    @property
    def own_server_context(self) -> ssl.SSLContext:
        """Return the context for connections to a server with this same identity, whatever host names it has.

        Raises OSError and ssl.SSLError.
        """
        context = self._context(ssl.Purpose.SERVER_AUTH)
        context.check_hostname = False
        return context

    @cached_property
    def server_context(self) -> ssl.SSLContext:
        """Return the context for incoming connections. Raises OSError and ssl.SSLError."""
        context = self._context(ssl.Purpose.CLIENT_AUTH)
        context.verify_mode = ssl.CERT_REQUIRED
        # Session tickets would arrive unasked, and they are of little use, because connections here last long.
        context.num_tickets = 0
        return context

    def expires_at(self) -> float:
        """Return when the certificate expires, or its authority if that is earlier, in seconds since 1970.

        Raises CertificateError if others would not accept the certificate now. To find out, this process does a TLS
        handshake with itself.
        """
        context = self.own_server_context
        try:
            certificate = _handshake(context, self.server_context)
        except ssl.SSLError as error:
            raise CertificateError(tls_error_text(error)) from error
        [authority] = [each for each in context.get_ca_certs() if each["subject"] == certificate["issuer"]]
        return min(_expiry_time(certificate), _expiry_time(authority))

    def authorities_expire_at(self) -> float:
        """Return when the first of the trusted authorities expires, in seconds since 1970."""
        return min(map(_expiry_time, self.client_context.get_ca_certs()))

    def server_expires_at(self, host: str, port: int, timeout: float) -> float:
        """Return when the certificate of a server expires, in seconds since 1970.

        Raises CertificateError if it is not accepted now, and OSError if the server does not answer.
        """
        with socket.create_connection((host, port), timeout) as plain:
            try:
                with self.client_context.wrap_socket(plain, server_hostname=host) as connection:
                    return _expiry_time(connection.getpeercert() or {})
            except ssl.SSLCertVerificationError as error:
                raise CertificateError(tls_error_text(error)) from error

    def _context(self, purpose: ssl.Purpose) -> ssl.SSLContext:
        context = ssl.create_default_context(purpose, cafile=str(self.authorities))
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        context.load_cert_chain(self.certificate, self.key)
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


# The arguments of `environment.variable` for a field with the identity.
TLS_DIR_VARIABLE = "TLS_DIR", parse_identity, "the folder with tls.crt, tls.key and ca.crt (no TLS if not set)", ""


def check_role(certificate: Mapping[str, Any] | None, roles: Collection[str]) -> None:
    """Raise CertificateError unless a certificate, as returned by `getpeercert`, has one of these roles."""
    subject = (certificate or {}).get("subject", ())
    role = next((value for part in subject for name, value in part if name == "commonName"), "")
    if role not in roles:
        raise CertificateError(f"the certificate of {role!r} is not accepted here, only that of {' or '.join(roles)}")


def etcd_tls_flags(identity: Identity, prefix: str = "") -> list[str]:
    """Return the flags with which etcd shows this identity to its clients, and requires a certificate from them.

    `prefix`: "peer-" for the port that other members use. Source: https://etcd.io/docs/v3.6/op-guide/security/
    """
    return [
        f"--{prefix}cert-file={identity.certificate}",
        f"--{prefix}key-file={identity.key}",
        f"--{prefix}trusted-ca-file={identity.authorities}",
        f"--{prefix}client-cert-auth=true",
    ]


def tls_error_text(error: Exception) -> str:
    """Return the reason of an error, if possible in OpenSSL's words, like "certificate has expired"."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return error.verify_message
    if isinstance(error, ssl.SSLError) and error.reason:
        return error.reason.lower().replace("_", " ")
    return str(error)


def is_expiry(error: Exception) -> bool:
    """Return whether an error says that a certificate has expired: ours, the other side's, or that of an authority."""
    return any(words in str(error) for words in _EXPIRY_WORDS)


def expiry_or_zero(expires_at: Callable[[], float]) -> float:
    """Return when a certificate expires, or 0 if it has expired. Raises all other errors of `expires_at`."""
    try:
        return expires_at()
    except CertificateError as error:
        if is_expiry(error):
            return 0.0
        raise


def _handshake(client: ssl.SSLContext, server: ssl.SSLContext) -> Mapping[str, Any]:
    """Do a TLS handshake in memory, and return the certificate that the client sees. Raises ssl.SSLError."""
    to_client, to_server = ssl.MemoryBIO(), ssl.MemoryBIO()
    sides = client.wrap_bio(to_client, to_server), server.wrap_bio(to_server, to_client, server_side=True)
    for _ in range(_MAX_MESSAGES):
        for side in sides:
            with suppress(ssl.SSLWantReadError):
                side.do_handshake()
    return sides[0].getpeercert() or {}


def _expiry_time(certificate: Mapping[str, Any]) -> float:
    return float(ssl.cert_time_to_seconds(certificate["notAfter"]))
