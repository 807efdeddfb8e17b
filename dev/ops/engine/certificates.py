"""Keys and certificates, as Pulumi's `tls` provider creates them (https://www.pulumi.com/registry/packages/tls/).

Each key or certificate is saved as soon as it is created, in a file that only its owner can read. So if a run fails
later, the next run does not replace keys that pods already use.
"""

import datetime
import hashlib
import ipaddress
import json
import threading
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from tools import files

# The outputs that the program may read.
OUTPUTS = ("privateKeyPem", "privateKeyPemPkcs8", "certRequestPem", "certPem")

_USES = {"client_auth": ExtendedKeyUsageOID.CLIENT_AUTH, "server_auth": ExtendedKeyUsageOID.SERVER_AUTH}

Json = dict[str, Any]


class CertificateStore:
    """The saved keys, certificate signing requests and certificates of a stack, by resource."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._lock = threading.Lock()
        self._entries: dict[str, Json] = json.loads(file.read_text(encoding="utf-8")) if file.exists() else {}
        self._requested: set[str] = set()

    def find(self, type_: str, name: str, inputs: Json) -> Json | None:
        """Return the outputs saved for these inputs, or None if there are none or they have expired."""
        self._requested.add(f"{type_} {name}")
        entry = self._entries.get(f"{type_} {name}")
        if entry is None or entry["inputs"] != _hash(inputs) or _has_expired(entry["outputs"]):
            return None
        outputs: Json = entry["outputs"]
        return outputs

    def make(self, type_: str, name: str, inputs: Json) -> Json:
        """Create the key, request or certificate, save its outputs, and return them."""
        outputs = _MAKERS[type_](inputs)
        with self._lock:
            self._entries[f"{type_} {name}"] = {"inputs": _hash(inputs), "outputs": outputs}
            self._save()
        return outputs

    def contains_any(self, authorities: str) -> bool:
        """Return whether the PEM bundle `authorities` contains any of the saved certificates."""
        certificates = [entry["outputs"].get("certPem") for entry in self._entries.values()]
        return any(certificate in authorities for certificate in certificates if certificate)

    def delete_unused(self) -> None:
        """Delete the entries that this run did not use. Call this only after a complete run of the program."""
        self._entries = {name: entry for name, entry in self._entries.items() if name in self._requested}
        self._save()

    def _save(self) -> None:
        files.write(self._file, json.dumps(self._entries), mode=0o600)


def _hash(inputs: Json) -> str:
    return hashlib.sha256(json.dumps(inputs, sort_keys=True).encode()).hexdigest()


def _has_expired(outputs: Json) -> bool:
    end = outputs.get("validityEndTime")
    return end is not None and datetime.datetime.fromisoformat(end) <= datetime.datetime.now(datetime.UTC)


def _make_key(inputs: Json) -> Json:
    assert inputs == {"algorithm": "ECDSA", "ecdsaCurve": "P256"}, "this engine supports only ECDSA P-256 keys"
    key = ec.generate_private_key(ec.SECP256R1())
    forms = {
        "privateKeyPem": serialization.PrivateFormat.TraditionalOpenSSL,
        "privateKeyPemPkcs8": serialization.PrivateFormat.PKCS8,
    }
    return {
        name: key.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption()).decode()
        for name, form in forms.items()
    }


def _make_request(inputs: Json) -> Json:
    names = [
        *(x509.DNSName(name) for name in inputs.get("dnsNames") or []),
        *(x509.IPAddress(ipaddress.ip_address(address)) for address in inputs.get("ipAddresses") or []),
    ]
    request = (
        x509.CertificateSigningRequestBuilder()
        .subject_name(_subject(inputs))
        .add_extension(x509.SubjectAlternativeName(names), critical=False)
        .sign(_load_key(inputs["privateKeyPem"]), hashes.SHA256())
    )
    return {"certRequestPem": request.public_bytes(serialization.Encoding.PEM).decode()}


def _make_self_signed(inputs: Json) -> Json:
    key, subject = _load_key(inputs["privateKeyPem"]), _subject(inputs)
    builder = x509.CertificateBuilder().subject_name(subject).issuer_name(subject).public_key(key.public_key())
    identifier = x509.SubjectKeyIdentifier.from_public_key(key.public_key())
    return _sign(builder.add_extension(identifier, critical=False), key, inputs)


def _make_locally_signed(inputs: Json) -> Json:
    request = x509.load_pem_x509_csr(inputs["certRequestPem"].encode())
    authority = x509.load_pem_x509_certificate(inputs["caCertPem"].encode())
    identifier = authority.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value
    builder = (
        x509.CertificateBuilder()
        .subject_name(request.subject)
        .issuer_name(authority.subject)
        .public_key(request.public_key())
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(identifier), critical=False)
    )
    for extension in request.extensions:
        builder = builder.add_extension(extension.value, critical=extension.critical)
    return _sign(builder, _load_key(inputs["caPrivateKeyPem"]), inputs)


def _sign(builder: x509.CertificateBuilder, key: ec.EllipticCurvePrivateKey, inputs: Json) -> Json:
    uses = inputs["allowedUses"]
    start = datetime.datetime.now(datetime.UTC).replace(microsecond=0)
    end = start + datetime.timedelta(hours=inputs["validityPeriodHours"])
    if extended := [_USES[use] for use in uses if use in _USES]:
        builder = builder.add_extension(x509.ExtendedKeyUsage(extended), critical=False)
    usage = x509.KeyUsage(
        digital_signature="digital_signature" in uses,
        key_cert_sign="cert_signing" in uses,
        crl_sign="crl_signing" in uses,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )
    certificate = (
        builder.serial_number(x509.random_serial_number())
        .not_valid_before(start)
        .not_valid_after(end)
        .add_extension(x509.BasicConstraints(ca=inputs.get("isCaCertificate", False), path_length=None), critical=True)
        .add_extension(usage, critical=True)
        .sign(key, hashes.SHA256())
    )
    return {
        "certPem": certificate.public_bytes(serialization.Encoding.PEM).decode(),
        "validityStartTime": start.isoformat(),
        "validityEndTime": end.isoformat(),
    }


def _subject(inputs: Json) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, inputs["subject"]["commonName"])])


def _load_key(pem: str) -> ec.EllipticCurvePrivateKey:
    key = serialization.load_pem_private_key(pem.encode(), password=None)
    assert isinstance(key, ec.EllipticCurvePrivateKey), "_make_key creates only EC keys"
    return key


_MAKERS: Mapping[str, Callable[[Json], Json]] = {
    "tls:index/privateKey:PrivateKey": _make_key,
    "tls:index/certRequest:CertRequest": _make_request,
    "tls:index/selfSignedCert:SelfSignedCert": _make_self_signed,
    "tls:index/locallySignedCert:LocallySignedCert": _make_locally_signed,
}
