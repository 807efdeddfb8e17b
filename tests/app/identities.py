"""TLS certificates for the programs under test, issued in the same way as in a local deployment."""

import shutil
import tempfile
from collections.abc import Iterable, Mapping
from datetime import UTC, datetime, timedelta
from enum import Enum, auto
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ops.engine.certificates import CertificateStore
from service.tls import Identity

# For each role, the names and addresses at which its server is reached.
_NAMES: Mapping[str, Mapping[str, list[str]]] = {
    "root": {"dnsNames": ["etcd", "etcd0", "localhost"], "ipAddresses": ["127.0.0.1"]},
    "counter": {"dnsNames": ["counter"]},
    "controller": {"dnsNames": ["controller"]},
    "backup": {"dnsNames": ["backup"]},
    "stranger": {"dnsNames": ["stranger"]},
    "kubernetes": {"ipAddresses": ["127.0.0.1"]},
}

_DAY = timedelta(days=1)


class Flaw(Enum):
    """The flaws that a certificate can have. All identities trust the same CA, even if another CA signed theirs."""

    EXPIRED = auto()
    UNKNOWN_AUTHORITY = auto()
    EXPIRED_AUTHORITY = auto()  # the identity trusts an expired certificate with the valid CA's key
    KEY_MISMATCH = auto()
    WITHOUT_KEY_IDENTIFIERS = auto()  # the CA certificate lacks them too, as on Amazon EKS


class Identities:
    """Creates identities in subfolders of `folder`. Their certificates are valid for two days.

    With `intermediate_days`, an intermediate CA signs them. `tls.crt` then has that CA too, and `ca.crt` has the root.
    """

    def __init__(self, folder: Path, authority_days: int = 3, intermediate_days: int = 0) -> None:
        self._folder = folder
        self._certificates = CertificateStore(folder / "made.json")
        self._authority = self._make_authority("authority", authority_days)
        self._unknown_authority = self._make_authority("another authority", authority_days)
        self._intermediate = self._make_intermediate(intermediate_days) if intermediate_days else None

    def make(self, role: str, flaw: Flaw | None = None, days: tuple[int, int] | None = None) -> Identity:
        """Create an identity. With `KEY_MISMATCH`, its files can't even be loaded.

        `days` are the start and the end of the certificate's validity, relative to now.
        """
        authorities = self._authority["certPem"]
        authority = self._unknown_authority if flaw is Flaw.UNKNOWN_AUTHORITY else self._intermediate or self._authority
        key = self._make_key()
        request = self._make(
            "certRequest:CertRequest",
            {"privateKeyPem": key["privateKeyPem"], "subject": {"commonName": role}, **_NAMES[role]},
        )
        certificate = self._make(
            "locallySignedCert:LocallySignedCert",
            {
                "certRequestPem": request["certRequestPem"],
                "caPrivateKeyPem": authority["privateKeyPem"],
                "caCertPem": authority["certPem"],
                "allowedUses": ["digital_signature", "server_auth", "client_auth"],
                "validityPeriodHours": 48,
            },
        )["certPem"]
        if days is not None:
            certificate = _sign_again(certificate, authority, days[0] * _DAY, days[1] * _DAY)
        if flaw is Flaw.EXPIRED:
            certificate = _sign_again(certificate, authority, -2 * _DAY, -_DAY)
        elif flaw is Flaw.EXPIRED_AUTHORITY:
            authorities = _sign_again(authorities, self._authority, -2 * _DAY, -_DAY)
        elif flaw is Flaw.KEY_MISMATCH:
            key = self._make_key()
        elif flaw is Flaw.WITHOUT_KEY_IDENTIFIERS:
            removed_extensions = x509.SubjectKeyIdentifier, x509.AuthorityKeyIdentifier
            certificate = _sign_again(certificate, authority, -_DAY, _DAY, removed_extensions)
            authorities = _sign_again(authorities, authority, -_DAY, _DAY, removed_extensions)
        identity = Identity(Path(tempfile.mkdtemp(prefix=f"{role}-", dir=self._folder)))
        identity.certificate.write_text(certificate + (authority["certPem"] if self._intermediate else ""))
        identity.key.write_text(key["privateKeyPemPkcs8"])
        identity.authorities.write_text(authorities)
        return identity

    def renew(self, identity: Identity, role: str) -> None:
        """Replace an identity's files in place, as cert-manager does."""
        shutil.copytree(self.make(role).folder, identity.folder, dirs_exist_ok=True)

    def _make_authority(self, name: str, days: int) -> dict[str, str]:
        key = self._make_key()
        certificate = self._make(
            "selfSignedCert:SelfSignedCert",
            {
                "privateKeyPem": key["privateKeyPem"],
                "isCaCertificate": True,
                "subject": {"commonName": name},
                "allowedUses": ["cert_signing", "crl_signing"],
                "validityPeriodHours": 24 * days,
            },
        )
        return key | certificate

    def _make_intermediate(self, days: int) -> dict[str, str]:
        intermediate = self._make_authority("intermediate", days)
        root = x509.load_pem_x509_certificate(self._authority["certPem"].encode())
        root_id = root.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value
        added = [x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(root_id)]
        certificate = _sign_again(intermediate["certPem"], self._authority, timedelta(), days * _DAY, added=added)
        return intermediate | {"certPem": certificate}

    def _make_key(self) -> dict[str, str]:
        return self._make("privateKey:PrivateKey", {"algorithm": "ECDSA", "ecdsaCurve": "P256"})

    def _make(self, type_: str, inputs: dict[str, Any]) -> dict[str, str]:
        return self._certificates.make(f"tls:index/{type_}", "one", inputs)


def _sign_again(
    certificate: str,
    authority: Mapping[str, str],
    start: timedelta,
    end: timedelta,
    removed: tuple[type, ...] = (),
    added: Iterable[x509.ExtensionType] = (),
) -> str:
    """Return the same certificate, but with other extensions, and valid from `start` to `end`, relative to now."""
    original, now = x509.load_pem_x509_certificate(certificate.encode()), datetime.now(UTC)
    builder = (
        x509.CertificateBuilder()
        .issuer_name(x509.load_pem_x509_certificate(authority["certPem"].encode()).subject)
        .subject_name(original.subject)
        .public_key(original.public_key())
        .serial_number(original.serial_number)
        .not_valid_before(now + start)
        .not_valid_after(now + end)
    )
    for extension in original.extensions:
        if not isinstance(extension.value, removed):
            builder = builder.add_extension(extension.value, critical=extension.critical)
    for value in added:
        builder = builder.add_extension(value, critical=False)
    key = serialization.load_pem_private_key(authority["privateKeyPem"].encode(), password=None)
    assert isinstance(key, ec.EllipticCurvePrivateKey)
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()
