"""The times at which certificates expire, and at which they become due for renewal."""

import socket
import ssl
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from service.tls import CertificateError, Identity, tls_error_text

# The maximum number of messages in a handshake.
_MAX_HANDSHAKE_MESSAGES = 6

# OpenSSL's messages for an expired certificate. "Unknown CA" is among them because Pulumi renews an expired CA with the
# same key, and an etcd that still has the expired CA certificate reports the renewed CA as unknown (tested with etcd
# 3.7). No other update causes that error.
_EXPIRY_MESSAGES = ("certificate has expired", "ALERT_CERTIFICATE_EXPIRED", "ALERT_UNKNOWN_CA")

# A certificate is due for renewal in this last share of its lifetime. cert-manager renews it when a third is left:
# https://cert-manager.io/docs/usage/certificate/#reissuance-triggered-by-expiry-renewal
_NOTICE_SHARE = 1 / 4

# A long-lived certificate is due only this many seconds before it expires.
MAX_NOTICE = 90 * 24 * 60 * 60


@dataclass(frozen=True)
class Deadlines:
    """The times at which the first of some certificates expires, and is due for renewal, as Unix timestamps."""

    expires_at: float
    due_at: float


EXPIRED = Deadlines(0.0, 0.0)


def own_deadlines(identity: Identity) -> Deadlines:
    """Return the deadlines of this process's certificate chain.

    Raises CertificateError if peers would reject the certificate now. To find out, this process performs a TLS
    handshake with itself.
    """
    try:
        return _chain_deadlines(_handshake(identity.own_server_context, identity.server_context))
    except OSError as error:
        raise CertificateError(tls_error_text(error)) from error


def ca_deadlines(identity: Identity) -> Deadlines:
    """Return the deadlines of the CAs that this process has read at startup.

    These may be older than `ca.crt`. They still matter, because running members also keep the CAs from their startup.
    """
    return _deadlines(ssl.create_default_context(cadata=identity.trusted_pem).get_ca_certs())


def server_deadlines(identity: Identity, host: str, port: int, timeout: float) -> Deadlines:
    """Return the deadlines of a server's certificate chain.

    Raises CertificateError if the certificate is rejected, and OSError if the server does not respond.
    """
    with socket.create_connection((host, port), timeout) as plain:
        try:
            with identity.client_context.wrap_socket(plain, server_hostname=host) as connection:
                return _chain_deadlines(connection)
        except ssl.SSLCertVerificationError as error:
            raise CertificateError(tls_error_text(error)) from error


def needs_restart(identity: Identity) -> bool:
    """Return whether `ca.crt` has changed since startup, and a new process would have a valid certificate."""
    restarted = Identity(identity.folder)
    try:
        if restarted.trusted_pem == identity.trusted_pem:
            return False
        own_deadlines(restarted)  # raises an error if the new CAs reject the certificate
    except OSError, CertificateError:
        return False
    return True


def is_expiry(error: Exception) -> bool:
    """Return whether an error reports an expired certificate, be it our own, the peer's or a CA's."""
    return any(message in str(error) for message in _EXPIRY_MESSAGES)


def deadlines_or_expired(deadlines: Callable[[], Deadlines]) -> Deadlines:
    """Return a certificate's deadlines, or EXPIRED if it has expired. Raises all other errors of `deadlines`."""
    try:
        return deadlines()
    except CertificateError as error:
        if is_expiry(error):
            return EXPIRED
        raise


def _handshake(client: ssl.SSLContext, server: ssl.SSLContext) -> ssl.SSLObject:
    """Do a TLS handshake in memory, and return the client's end of the connection. Raises ssl.SSLError."""
    to_client, to_server = ssl.MemoryBIO(), ssl.MemoryBIO()
    sides = client.wrap_bio(to_client, to_server), server.wrap_bio(to_server, to_client, server_side=True)
    for _ in range(_MAX_HANDSHAKE_MESSAGES):
        for side in sides:
            with suppress(ssl.SSLWantReadError):
                side.do_handshake()
    return sides[0]


def _chain_deadlines(connection: ssl.SSLSocket | ssl.SSLObject) -> Deadlines:
    """Return the deadlines of the peer's certificate and of the CAs that verified it."""
    # The public `get_verified_chain` returns only DER, which the standard library can't parse.
    chain = connection._sslobj.get_verified_chain()  # type: ignore[union-attr]
    return _deadlines(certificate.get_info() for certificate in chain)


def _deadlines(certificates: Iterable[Mapping[str, Any]]) -> Deadlines:
    periods = [[ssl.cert_time_to_seconds(each[field]) for field in ("notBefore", "notAfter")] for each in certificates]
    return Deadlines(
        expires_at=float(min(end for _, end in periods)),
        due_at=min(end - min(_NOTICE_SHARE * (end - start), MAX_NOTICE) for start, end in periods),
    )
