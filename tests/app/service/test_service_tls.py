import pytest

from service import web
from service.certificate_expiry import own_deadlines
from service.tls import CertificateError, check_role, parse_identity
from tests.app.identities import Flaw


def test_file_that_disappears_is_certificate_error(identities):
    identity = parse_identity(str(identities.make("counter").folder))
    identity.key.unlink()
    with pytest.raises(CertificateError, match="No such file"):
        own_deadlines(identity)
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
    with pytest.raises(CertificateError):
        check_role({"subject": subject}, ["counter"])


@pytest.mark.parametrize("certificate", [None, {}, {"subject": ((("organizationName", "root"),),)}])
def test_certificate_without_common_name_has_no_role(certificate):
    with pytest.raises(CertificateError):
        check_role(certificate, ["root"])
