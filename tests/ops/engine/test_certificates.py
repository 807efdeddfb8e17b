import stat
import time

from ops.engine.certificates import CertificateStore
from service.certificate_expiry import own_deadlines
from tests.app.identities import Identities
from tests.ops.engine.small_programs import CLUSTER, SERVICE, error_of

PROGRAM = """
import base64
import pulumi_tls as tls

key = tls.PrivateKey("key", algorithm="ECDSA", ecdsa_curve="P256").private_key_pem
data = {"tls.key": key.apply(lambda pem: base64.b64encode(pem.encode()).decode())}
kept = k8s.core.v1.Secret("kept", metadata=inside, type="kubernetes.io/tls", data=data, opts=cluster)
"""


def test_key_survives_a_failed_run(write, up, kube):
    failing_service = SERVICE.replace('"name": "web"', '"name": "web", "annotations": {"for": kept.metadata.name}')
    config = write(CLUSTER, PROGRAM, failing_service)
    kube.refuses["Service app/web"] = "not now"
    error_of(up, config)
    secrets = kube.names("Secret")
    assert stat.S_IMODE(config.certificates_file.stat().st_mode) == 0o600, "only its owner can read it"

    kube.refuses.clear()
    up(config)
    assert kube.names("Secret") == secrets

    up(write(CLUSTER))
    assert config.certificates_file.read_text() == "{}", "the program has no key any more"


def test_dry_run_creates_no_key(write, preview):
    config = write(CLUSTER, PROGRAM)

    lines = preview(config)

    assert "  PrivateKey key: would be created" in lines
    assert "  Secret app/kept-(known after `up`): would be created" in lines
    assert not config.certificates_file.exists()


def test_changed_or_expired_certificate_is_renewed(tmp_path):
    certificates = CertificateStore(tmp_path / "made.json")
    key = certificates.make("tls:index/privateKey:PrivateKey", "one", {"algorithm": "ECDSA", "ecdsaCurve": "P256"})
    inputs = {"privateKeyPem": key["privateKeyPem"], "allowedUses": [], "validityPeriodHours": 48}

    def is_reused(name, **changes):
        type_ = "tls:index/selfSignedCert:SelfSignedCert"
        new_inputs = {**inputs, "subject": {"commonName": "authority"}, **changes}
        certificates.make(type_, name, {**new_inputs, "subject": {"commonName": "authority"}})
        return certificates.find(type_, name, new_inputs) is not None

    assert is_reused("one")
    assert not is_reused("one", validityPeriodHours=0)
    assert not is_reused("one", subject={"commonName": "other"})


def test_certificate_is_valid_under_strict_rules(tmp_path):
    assert own_deadlines(Identities(tmp_path).make("root")).expires_at > time.time()
