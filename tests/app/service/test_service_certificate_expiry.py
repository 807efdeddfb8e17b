import time

import pytest
from cryptography import x509

from service.certificate_expiry import EXPIRED, deadlines_or_expired, needs_restart, own_deadlines
from tests.app.identities import Flaw, Identities


def expiry_of(file, position=0):
    return x509.load_pem_x509_certificates(file.read_bytes())[position].not_valid_after_utc.timestamp()


def test_identity_expires_with_its_certificate(identities):
    identity = identities.make("counter")
    assert own_deadlines(identity).expires_at == expiry_of(identity.certificate)


def test_identity_expires_with_its_ca(tmp_path):
    identity = Identities(tmp_path, authority_days=1).make("counter")
    assert own_deadlines(identity).expires_at == expiry_of(identity.authorities) < expiry_of(identity.certificate)


@pytest.mark.parametrize(
    ("root_days", "intermediate_days", "file", "position"),
    [(9, 9, "tls.crt", 0), (9, 1, "tls.crt", 1), (1, 9, "ca.crt", 0)],
)
def test_identity_expires_with_earliest_of_chain(tmp_path, root_days, intermediate_days, file, position):
    identity = Identities(tmp_path, root_days, intermediate_days).make("counter")
    assert own_deadlines(identity).expires_at == expiry_of(identity.folder / file, position)


@pytest.mark.parametrize(("days", "due_in_days"), [((0, 90), 67.5), ((-80, 20), -5), ((0, 3000), 2910)])
def test_renewal_is_due_relative_to_lifetime(tmp_path, days, due_in_days):
    identity = Identities(tmp_path, authority_days=3650).make("counter", days=days)
    assert (own_deadlines(identity).due_at - time.time()) / 86400 == pytest.approx(due_in_days, abs=0.01)


def test_expired_copy_of_ca_is_ignored(identities):
    identity, outdated = identities.make("counter"), identities.make("counter", Flaw.EXPIRED_AUTHORITY)
    identity.authorities.write_text(outdated.authorities.read_text() + identity.authorities.read_text())
    assert own_deadlines(identity).expires_at == expiry_of(identity.certificate)


def test_renewed_certificate_is_loaded_without_restart(identities):
    identity = identities.make("counter", Flaw.EXPIRED)
    assert deadlines_or_expired(lambda: own_deadlines(identity)) == EXPIRED
    identities.renew(identity, "counter")
    assert (own_deadlines(identity).expires_at, needs_restart(identity)) == (expiry_of(identity.certificate), False)


def test_changed_ca_needs_restart_once_certificate_matches(identities, tmp_path):
    identity, other_issuer = identities.make("counter"), Identities(tmp_path)
    expiry = own_deadlines(identity).expires_at

    identity.authorities.write_text(other_issuer.make("counter").authorities.read_text())
    assert (own_deadlines(identity).expires_at, needs_restart(identity)) == (expiry, False)

    other_issuer.renew(identity, "counter")
    assert needs_restart(identity)
