"""The bucket's client with a real S3 server. A proxy adds the requirements of other servers."""

import secrets
from functools import partial
from itertools import chain, cycle, repeat
from types import SimpleNamespace

import pytest

from backup.offsite.bucket import BEGINNING, Bucket
from backup.offsite.errors import OffsiteError
from local.garage import BUCKET, REGION
from member.messages import DataVersion
from tests.app.identities import Identities
from tests.infra.component import ARGS
from tests.infra.program_run import DEPLOYMENT, run_program
from tests.members.bucket_proxy import bucket_proxy, with_object_lock, without_checksums

pytestmark = pytest.mark.slow

KMS_KEY = "arn:aws:kms:eu-central-1:111122223333:key/0a1b2c3d-0000-4000-8000-0a1b2c3d4e5f"
SNAPSHOT = f"snapshots/E000001-R{1:020}-C{1:016x}-20300101T000000Z-00/a/b.db"
WEB_PAGE = b"<html><body>Sign in</body></html>"
ACCESS_DENIED = b"<Error><Code>AccessDenied</Code></Error>"
ANY_KEY = SimpleNamespace(access_key_id="me", secret_access_key="sesame")


def server_with(*responses):
    """Return a proxy without an S3 server, which sends these responses in order, and then repeats the last one."""
    answers = chain(responses, repeat(responses[-1]))
    return bucket_proxy("", lambda *_: next(answers))


def bucket_behind(url, garage, **settings):
    keys = {"offsite_access_key_id": garage.access_key_id, "offsite_secret_access_key": garage.secret_access_key}
    place = {"offsite_url": f"s3://{BUCKET}", "offsite_endpoint": url, "offsite_region": REGION, "offsite_owner": "a/b"}
    return Bucket(SimpleNamespace(**{"offsite_authority": ""} | place | keys | settings))


@pytest.mark.parametrize("size", [100, 11 << 20], ids=["one request", "multipart"])
@pytest.mark.parametrize("refusal", [with_object_lock, without_checksums])
def test_checksums_are_sent_only_where_required(garage, refusal, size):
    content = secrets.token_bytes(size)
    with bucket_proxy(garage.endpoint, refusal) as url:
        bucket = bucket_behind(url, garage)

        bucket.add_piece(DataVersion(1, 1), 1, content)

        [piece] = bucket.pieces(BEGINNING)
        assert b"".join(bucket.read(piece.name)) == content


def test_custom_ca_is_trusted_only_if_set(garage, tmp_path):
    identity = Identities(tmp_path).make("root")
    with bucket_proxy(garage.endpoint, identity=identity) as url:
        with pytest.raises(OffsiteError, match="set offsiteAuthority"):
            bucket_behind(url, garage).snapshots(BEGINNING)
        assert bucket_behind(url, garage, offsite_authority=identity.authorities.read_text()).snapshots(BEGINNING) == []


@pytest.mark.parametrize("domain", ["s3.test", "example.test"], ids=["virtual host", "server named like the bucket"])
def test_host_may_begin_with_bucket_name(garage, monkeypatch, domain):
    objects = garage.client()
    objects.put(SNAPSHOT, b"data")
    with bucket_proxy(garage.endpoint, with_object_lock) as url:
        monkeypatch.setenv("HTTP_PROXY", url)  # so that the host name needs no DNS
        monkeypatch.setenv("NO_PROXY", "127.0.0.1")
        new_bucket = partial(bucket_behind, f"http://{BUCKET}.{domain}", garage)  # any method may be the first

        assert [stored.name for stored in new_bucket().snapshots(BEGINNING)] == [SNAPSHOT]
        assert b"".join(new_bucket().read(SNAPSHOT)) == b"data"
        new_bucket().add_piece(DataVersion(1, 2), 1, b"lines")
        assert [piece.version for piece in new_bucket().pieces(BEGINNING)] == [DataVersion(1, 2)]

    assert [each["path"].partition("/")[0] for each in objects.list().collect()] == ["journal", "snapshots"]


@pytest.mark.parametrize(
    ("responses", "message"),
    [
        ([(403, ACCESS_DENIED)], "^the bucket refuses a request: .* s3:GetObject for numbers/numbers, and s3:List"),
        ([(403, b"<Error><Code>InvalidAccessKeyId</Code></Error>")], "^the keys are refused"),
        ([(404, b"<Error><Code>NoSuchKey</Code></Error>"), (403, ACCESS_DENIED)], "^the keys are refused"),
    ],
    ids=["detection is denied", "wrong key", "listing is denied"],
)
def test_denied_virtual_host_detection_names_the_permission(no_aws, monkeypatch, responses, message):
    with server_with(*responses) as url:
        monkeypatch.setenv("HTTP_PROXY", url)  # so that the host name needs no DNS
        with pytest.raises(OffsiteError, match=message):
            bucket_behind(f"http://{BUCKET}.s3.test", ANY_KEY).snapshots(BEGINNING)


@pytest.mark.parametrize(
    ("call", "permission"),
    [
        (lambda bucket: bucket.snapshots(BEGINNING), "s3:ListBucket"),
        (lambda bucket: list(bucket.read(SNAPSHOT)), "s3:GetObject"),
        (lambda bucket: bucket.add_piece(DataVersion(1, 1), 1, b"lines"), "s3:PutObject"),
    ],
)
def test_denied_request_names_its_permission(no_aws, call, permission):
    with server_with((403, ACCESS_DENIED)) as url, pytest.raises(OffsiteError, match=f"the permission {permission}"):
        call(bucket_behind(url, ANY_KEY))


def test_redirect_to_another_region_names_the_setting(garage):
    """Amazon S3 sends this redirect without a Location header."""
    with (
        bucket_proxy(garage.endpoint, lambda *_: (301, b"<Error><Code>PermanentRedirect</Code></Error>")) as url,
        pytest.raises(OffsiteError, match=r"^the bucket refuses a request: .* Correct offsiteRegion"),
    ):
        bucket_behind(url, garage).snapshots(BEGINNING)


@pytest.mark.parametrize(
    "responses",
    [
        [(200, WEB_PAGE)],
        [(200, b"<!DOCTYPE html><html><body>Sign in<br></body></html>")],
        [(200, b"")],
        [(200, WEB_PAGE), (404, WEB_PAGE)],
    ],
    ids=["valid XML", "invalid XML", "empty", "only one page"],
)
def test_web_server_is_not_an_empty_bucket(no_aws, responses):
    with (
        server_with(*responses) as url,
        pytest.raises(OffsiteError, match=r"^the bucket does not answer: .* not from an S3 server.* offsiteEndpoint"),
    ):
        bucket_behind(url, ANY_KEY).snapshots(BEGINNING)


def test_maintenance_page_is_not_taken_for_data(garage):
    page = None
    with bucket_proxy(garage.endpoint, lambda *_: page) as url:
        bucket = bucket_behind(url, garage)
        bucket.add_piece(DataVersion(1, 1), 1, b"lines")
        [piece] = bucket.pieces(BEGINNING)

        page = 200, WEB_PAGE

        with pytest.raises(OffsiteError, match="not from an S3 server"):
            list(bucket.pieces(BEGINNING))
        with pytest.raises(OffsiteError, match="not from an S3 server"):
            list(bucket.read(piece.name))
        with pytest.raises(OffsiteError, match="not from an S3 server"):
            bucket.add_piece(DataVersion(1, 2), 1, b"lines")


@pytest.mark.parametrize(
    ("names", "missing_object"),
    [([], (403, ACCESS_DENIED)), ([SNAPSHOT], (404, WEB_PAGE))],
    ids=["key is limited to the prefix", "gateway has its own error pages"],
)
def test_listing_tolerates_other_errors_for_missing_objects(garage, names, missing_object):
    for name in names:
        garage.client().put(name, b"data")
    answers = cycle([None, missing_object])
    with bucket_proxy(garage.endpoint, lambda *_: next(answers)) as url:
        bucket = bucket_behind(url, garage)

        assert [stored.name for stored in bucket.snapshots(BEGINNING)] == names
        assert list(bucket.pieces(BEGINNING)) == []


@pytest.mark.parametrize(
    ("encryption", "size", "expected"),
    [("AES256", 100, ["AES256", None]), ("aws:kms", 100, ["aws:kms", None]), (KMS_KEY, 11 << 20, ["aws:kms", KMS_KEY])],
)
def test_encryption_setting_satisfies_the_bucket_policy(garage, monkeypatch, encryption, size, expected):
    def policy(method, headers, body):
        """Like Amazon S3, expect the headers only in the request that creates an object, and not in its parts."""
        creates_object = (method, len(body)) in (("PUT", size), ("POST", 0))
        sent = [headers["x-amz-server-side-encryption"], headers["x-amz-server-side-encryption-aws-kms-key-id"]]
        is_allowed = sent == (expected if creates_object else [None, None])
        return None if is_allowed else (403, ACCESS_DENIED)

    config = {"offsiteUrl": "s3://numbers", "offsiteAccessKeyId": "me", "offsiteSecretAccessKey": "sesame"}
    backup = run_program(ARGS | config | {"offsiteEncryption": encryption}).find(DEPLOYMENT, "etcd-backup")
    with bucket_proxy(garage.endpoint, policy) as url:
        with pytest.raises(OffsiteError, match="may require offsiteEncryption"):
            bucket_behind(url, garage).add_piece(DataVersion(1, 1), 1, bytes(size))
        for variable in backup.inputs["spec"]["template"]["spec"]["containers"][0]["env"]:
            monkeypatch.setenv(variable["name"], variable.get("value", ""))
        bucket = bucket_behind(url, garage)

        bucket.add_piece(DataVersion(1, 1), 1, bytes(size))

        [piece] = bucket.pieces(BEGINNING)
        assert b"".join(bucket.read(piece.name)) == bytes(size)
