import time

import pytest
from cryptography import x509

from service import web
from service.tls import EXPIRED, CertificateError, check_role, deadlines_or_expired, parse_identity
from tests.app.identities import Flaw, Identities


def expiry_of(file, position=0):
    return x509.load_pem_x509_certificates(file.read_bytes())[position].not_valid_after_utc.timestamp()


def test_identity_expires_with_its_certificate(identities):
    identity = identities.make("counter")
    assert identity.expires_at() == expiry_of(identity.certificate)


def test_identity_expires_with_its_ca(tmp_path):
    identity = Identities(tmp_path, authority_days=1).make("counter")
    assert identity.expires_at() == expiry_of(identity.authorities) < expiry_of(identity.certificate)


@pytest.mark.parametrize(
    ("root_days", "intermediate_days", "file", "position"),
    [(9, 9, "tls.crt", 0), (9, 1, "tls.crt", 1), (1, 9, "ca.crt", 0)],
)
def test_identity_expires_with_earliest_of_chain(tmp_path, root_days, intermediate_days, file, position):
    identity = Identities(tmp_path, root_days, intermediate_days).make("counter")
    assert identity.expires_at() == expiry_of(identity.folder / file, position)


@pytest.mark.parametrize(("days", "due_in_days"), [((0, 90), 67.5), ((-80, 20), -5), ((0, 3000), 2910)])
def test_renewal_is_due_relative_to_lifetime(tmp_path, days, due_in_days):
    identity = Identities(tmp_path, authority_days=3650).make("counter", days=days)
    assert (identity.deadlines().due_at - time.time()) / 86400 == pytest.approx(due_in_days, abs=0.01)


def test_expired_copy_of_ca_is_ignored(identities):
    identity, outdated = identities.make("counter"), identities.make("counter", Flaw.EXPIRED_AUTHORITY)
    identity.authorities.write_text(outdated.authorities.read_text() + identity.authorities.read_text())
    assert identity.expires_at() == expiry_of(identity.certificate)


def test_renewed_certificate_is_loaded_without_restart(identities):
    identity = identities.make("counter", Flaw.EXPIRED)
    assert deadlines_or_expired(identity.deadlines) == EXPIRED
    identities.renew(identity, "counter")
    assert (identity.expires_at(), identity.needs_restart()) == (expiry_of(identity.certificate), False)


def test_changed_ca_needs_restart_once_certificate_matches(identities, tmp_path):
    identity, other_issuer = identities.make("counter"), Identities(tmp_path)
    expiry = identity.expires_at()

    identity.authorities.write_text(other_issuer.make("counter").authorities.read_text())
    assert (identity.expires_at(), identity.needs_restart()) == (expiry, False)

    other_issuer.renew(identity, "counter")
    assert identity.needs_restart()


def test_file_that_disappears_is_certificate_error(identities):
    identity = parse_identity(str(identities.make("counter").folder))
    identity.key.unlink()
    with pytest.raises(CertificateError, match="No such file"):
        identity.expires_at()
    with pytest.raises(web.WebError, match="No such file"):
        web.call("https://127.0.0.1:1", 1, identity)


def test_identity_is_parsed_from_its_folder(identities):
    identity = identities.make("counter")
    assert parse_identity(str(identity.folder)) == identity
    assert parse_identity("") is None


def test_key_of_another_certificate_is_rejected(identities):
    folder = identities.make("counter", Flaw.KEY_MISMATCH).folder
    with pytest.raises(ValueError, match=r"has invalid files \(key values mismatch\)"):
        parse_identity(str(folder))


@pytest.mark.parametrize("file", ["tls.crt", "tls.key", "ca.crt"])
def test_missing_or_invalid_file_is_rejected(identities, file):
    folder = identities.make("counter").folder
    for content in ("something else", ""):
        (folder / file).write_text(content)
        with pytest.raises(ValueError, match=r"has invalid files \(.+\)"):
            parse_identity(str(folder))
    (folder / file).unlink()
    with pytest.raises(ValueError, match=r"can't be read \(.*No such file"):
        parse_identity(str(folder))


def test_common_name_is_the_role():
    subject = ((("organizationName", "counter"),), (("commonName", "root"),))
    check_role({"subject": subject}, ["root"])


@pytest.mark.parametrize("certificate", [None, {}, {"subject": ((("organizationName", "root"),),)}])
def test_certificate_without_common_name_has_no_role(certificate):
    with pytest.raises(CertificateError):
        check_role(certificate, ["root"])
