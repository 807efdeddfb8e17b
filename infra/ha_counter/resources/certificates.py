"""The system's private CAs, and a certificate for each workload that accepts TLS connections."""

import base64
from collections.abc import Sequence
from dataclasses import dataclass

import pulumi
import pulumi_tls as tls
from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import ObjectMetaArgs

from ha_counter.config.settings import Settings, needed_images
from ha_counter.names import MEMBER_NAMES, Workload
from ha_counter.resources.shared import labels, unprotected

# The etcd user that each certificate identifies. `root` has all permissions, and so does anyone with a shell in a
# member's pod.
_USERS = {
    Workload.ETCD: "root",
    Workload.COUNTER: "counter",
    Workload.CONTROLLER: "controller",
    Workload.BACKUP: "backup",
}

# CAs and certificates have the same lifetime, so no certificate expires before its CA. A shorter lifetime would add no
# security, because Pulumi renews a certificate with the same private key. `make rotate` replaces the keys.
_VALIDITY_HOURS = 10 * 365 * 24


@dataclass(frozen=True)
class _Authority:
    key: tls.PrivateKey
    certificate: tls.SelfSignedCert


class Certificates(pulumi.ComponentResource):
    """The workloads' certificates. Each one is in a separate Secret, which no other workload mounts.

    Pulumi auto-names the Secrets, so a new certificate gets a new Secret, which triggers a rollout of the pods.

    Attributes:
        secret_names: The Secrets' names, by workload.
    """

    def __init__(self, settings: Settings, namespace: pulumi.Input[str], opts: pulumi.ResourceOptions) -> None:
        super().__init__("ha-counter:index:Certificates", "certificates", None, unprotected(opts))
        # The first CA signs the certificates. Pods trust all CAs in the list.
        numbers = settings["etcd_authorities"].split(",")
        hook = pulumi.ResourceHook("authorities", check_authority_change, pulumi.ResourceHookOptions(on_dry_run=True))
        stash = pulumi.Stash(
            "authorities",
            input=",".join(numbers),
            opts=pulumi.ResourceOptions(parent=self, hooks=pulumi.ResourceHookBinding(before_update=[hook])),
        )
        authorities = [self._authority(number, stash) for number in numbers]
        self.secret_names = {
            workload: self._secret(workload, namespace, numbers[0], authorities)
            for workload in _USERS
            if workload.image in needed_images(settings["snapshot_volume"])
        }
        self.register_outputs({})

    def _authority(self, number: str, stash: pulumi.Stash) -> _Authority:
        name = f"authority-{number}"
        key = self._key(name)
        certificate = tls.SelfSignedCert(
            name,
            private_key_pem=key.private_key_pem,
            is_ca_certificate=True,
            set_subject_key_id=True,
            subject=tls.SelfSignedCertSubjectArgs(common_name=f"ha-counter authority {number}"),
            allowed_uses=["cert_signing", "crl_signing"],
            validity_period_hours=_VALIDITY_HOURS,
            opts=pulumi.ResourceOptions(parent=self, depends_on=[stash]),
        )
        return _Authority(key, certificate)

    def _secret(
        self, workload: Workload, namespace: pulumi.Input[str], signer: str, authorities: Sequence[_Authority]
    ) -> pulumi.Output[str]:
        # The resource name includes the signing CA, so a new CA also gives the workload a new private key.
        key = self._key(f"{workload}-{signer}")
        content = {
            "tls.crt": [self._certificate(workload, key, authorities[0]).cert_pem],
            "tls.key": [key.private_key_pem_pkcs8],
            "ca.crt": [authority.certificate.cert_pem for authority in authorities],
        }
        secret = core.Secret(
            f"{workload}-tls",
            metadata=ObjectMetaArgs(namespace=namespace, labels=labels(workload, "certificate")),
            type="kubernetes.io/tls",
            data={file: _secret_data(pems) for file, pems in content.items()},
            opts=pulumi.ResourceOptions(parent=self),
        )
        return secret.metadata.name

    def _certificate(self, workload: Workload, key: tls.PrivateKey, authority: _Authority) -> tls.LocallySignedCert:
        # Clients also connect to members by IP address, and then verify the name `etcd` in the certificate.
        is_member = workload is Workload.ETCD
        request = tls.CertRequest(
            workload,
            private_key_pem=key.private_key_pem,
            subject=tls.CertRequestSubjectArgs(common_name=_USERS[workload]),
            dns_names=[workload, *(["etcd-client", *MEMBER_NAMES, "localhost"] if is_member else [])],
            ip_addresses=["127.0.0.1"] if is_member else None,
            opts=pulumi.ResourceOptions(parent=self),
        )
        return tls.LocallySignedCert(
            workload,
            cert_request_pem=request.cert_request_pem,
            ca_private_key_pem=authority.key.private_key_pem,
            ca_cert_pem=authority.certificate.cert_pem,
            # Every workload is both a server and a client.
            allowed_uses=["digital_signature", "server_auth", "client_auth"],
            validity_period_hours=_VALIDITY_HOURS,
            opts=pulumi.ResourceOptions(parent=self),
        )

    def _key(self, name: str) -> tls.PrivateKey:
        return tls.PrivateKey(name, algorithm="ECDSA", ecdsa_curve="P256", opts=pulumi.ResourceOptions(parent=self))


def check_authority_change(change: pulumi.ResourceHookArgs) -> None:
    """Raise ValueError if old and new pods would not accept each other's certificates."""
    before, after = (str((inputs or {})["input"]).split(",") for inputs in (change.old_inputs, change.new_inputs))
    if before[0] not in after or after[0] not in before:
        raise ValueError(
            f"etcdAuthorities is {','.join(after)!r}, but was {','.join(before)!r}: pods would not trust each other; "
            "set it back, and change it in the three steps of docs/security.md#certificates"
        )


def _secret_data(pems: Sequence[pulumi.Output[str]]) -> pulumi.Output[str]:
    """Return the concatenated PEM blocks in base64, as Secrets require it. A unit test's mocks may return no block."""
    text = pulumi.Output.all(*pems).apply(lambda blocks: "".join(filter(None, blocks)))
    return pulumi.Output.secret(text.apply(lambda pem: base64.b64encode(pem.encode()).decode()))
