"""IRSA and EKS Pod Identity, with the real obstore and a real S3 server. A server on loopback issues the credentials.

In each test, the fixture `no_aws` checks that the metadata service gets no request.
"""

import json
import os
import secrets
import ssl
import threading
import time
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

import pytest

from backup.offsite.bucket import BEGINNING, Bucket
from backup.offsite.credentials import bucket_credentials
from backup.offsite.errors import OffsiteError
from backup.settings import Settings
from local.garage import BUCKET, REGION
from member.messages import DataVersion
from service.environment import SettingsError, parse_environment
from tests.app.environments import BACKUP
from tests.app.identities import Identities
from tests.members.bucket_proxy import bucket_proxy
from tests.ports import unused_port

pytestmark = pytest.mark.usefixtures("no_aws")

ROLE = "arn:aws:iam::111122223333:role/numbers"
LIFETIME = timedelta(seconds=1)
PLACE = {"OFFSITE_URL": f"s3://{BUCKET}", "OFFSITE_REGION": REGION, "OFFSITE_OWNER": "a/b"}


class Issuer(ThreadingHTTPServer):
    """STS, or the EKS Pod Identity Agent. It exchanges only the current token for temporary credentials.

    Attributes:
        access_key: The ID and the secret in the credentials.
        sessions: The expiry time of each session token that the bucket still accepts.
    """

    def __init__(self, token_file):
        super().__init__(("127.0.0.1", 0), _IssuerHandler)
        self.token_file, self.access_key, self.sessions = token_file, ("me", "sesame"), {}
        self.rotate_token()

    def rotate_token(self):
        """Replace the file atomically, as the kubelet does."""
        self.token = secrets.token_hex()
        (new_file := self.token_file.with_suffix(".new")).write_text(self.token)
        new_file.replace(self.token_file)

    def let_sessions_expire(self):
        time.sleep(max(0, (max(self.sessions.values()) - datetime.now(UTC)).total_seconds()))
        self.sessions.clear()

    def issue(self, session_field):
        session, expiry = secrets.token_hex(), datetime.now(UTC) + LIFETIME
        self.sessions[session] = expiry
        key_id, secret = self.access_key
        return {
            "AccessKeyId": key_id,
            "SecretAccessKey": secret,
            session_field: session,
            "Expiration": expiry.isoformat(),
        }

    def check_session(self, _method, headers, _body):
        """Refuse a request to the bucket unless its session is valid."""
        is_valid = headers["x-amz-security-token"] in self.sessions
        return None if is_valid else (400, b"<Error><Code>ExpiredToken</Code></Error>")


class _IssuerHandler(BaseHTTPRequestHandler):
    def do_POST(self):
        """Respond as STS does."""
        query = dict(parse_qsl(urlsplit(self.path).query))
        sent = query["Action"], query["RoleArn"], query["WebIdentityToken"]
        if sent != ("AssumeRoleWithWebIdentity", ROLE, self.server.token):
            error = {"Error": {"Code": "AccessDenied", "Message": "Not authorized"}}
            self._respond(403, _xml({"ErrorResponse": error}))
        else:
            result = {"AssumeRoleWithWebIdentityResult": {"Credentials": self.server.issue("SessionToken")}}
            self._respond(200, _xml({"AssumeRoleWithWebIdentityResponse": result}))

    def do_GET(self):
        """Respond as the agent does."""
        if (self.path, self.headers["Authorization"]) != ("/v1/credentials", self.server.token):
            self._respond(400, "Not authorized\n")
        else:
            self._respond(200, json.dumps(self.server.issue("Token")))

    def _respond(self, status, text):
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())


def _xml(content):
    if isinstance(content, str):
        return content
    return "".join(f"<{tag}>{_xml(inner)}</{tag}>" for tag, inner in content.items())


@pytest.fixture(params=["IRSA", "Pod Identity"])
def issuer(request, no_aws, tmp_path, monkeypatch):
    """Yield a running issuer, and set the variables that aws/amazon-eks-pod-identity-webhook injects."""
    with Issuer(tmp_path / "token") as server:
        injected = {
            "AWS_REGION": "elsewhere",
            "AWS_DEFAULT_REGION": "elsewhere",
            "AWS_STS_REGIONAL_ENDPOINTS": "regional",
        }
        if request.param == "IRSA":
            identity = Identities(tmp_path).make("root")  # obstore calls STS only with TLS
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(identity.certificate, identity.key)
            server.socket = context.wrap_socket(server.socket, server_side=True)
            server.url = f"https://127.0.0.1:{server.server_port}"
            injected |= {"AWS_ROLE_ARN": ROLE, "AWS_WEB_IDENTITY_TOKEN_FILE": str(server.token_file)}
            injected |= {"AWS_ENDPOINT_URL_STS": server.url, "OFFSITE_AUTHORITY": identity.authorities.read_text()}
        else:
            server.url = f"http://127.0.0.1:{server.server_port}/v1/credentials"
            injected["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = server.url
            injected["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = str(server.token_file)
        for name, value in injected.items():
            monkeypatch.setenv(name, value)
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        yield server
        server.shutdown()


def settings_for(endpoint):
    return parse_environment(Settings, {**os.environ, **BACKUP, **PLACE, "OFFSITE_ENDPOINT": endpoint})


def listing_error(endpoint=None):
    with pytest.raises(OffsiteError) as error:
        Bucket(settings_for(endpoint or f"http://127.0.0.1:{unused_port()}")).snapshots(BEGINNING)
    return str(error.value)


def test_expired_credentials_are_renewed_with_rotated_token(issuer, garage):
    issuer.access_key = garage.access_key_id, garage.secret_access_key
    with bucket_proxy(garage.endpoint, issuer.check_session) as url:
        bucket = Bucket(settings_for(url))
        assert bucket.snapshots(BEGINNING) == []
        bucket.add_piece(DataVersion(1, 1), 1, b"first")

        issuer.rotate_token()
        issuer.let_sessions_expire()

        bucket.add_piece(DataVersion(1, 2), 1, b"second")
        assert [b"".join(bucket.read(piece.name)) for piece in bucket.pieces(BEGINNING)] == [b"first", b"second"]


def test_refused_token_names_issuer_and_stays_secret(issuer):
    issuer.token_file.write_text("sesame")

    error = listing_error()

    assert error.startswith(f"the keys are refused: s3://numbers: no credentials from {issuer.url}: 40")
    assert "Not authorized. See docs/" in error
    assert "sesame" not in error


def test_unreachable_issuer_is_named_with_its_proxy(issuer, monkeypatch):
    proxy = f"127.0.0.1:{unused_port()}"
    monkeypatch.setenv("ALL_PROXY", proxy)

    error = listing_error()

    assert f"no credentials from {issuer.url}, through the proxy {proxy}: Connection refused" in error
    assert issuer.token not in error


def test_missing_token_file_is_named(issuer):
    issuer.token_file.unlink()

    assert f"token file '{issuer.token_file}': No such file" in listing_error()


def test_denied_request_blames_the_role(issuer):
    with bucket_proxy("", lambda *_: (403, b"<Error><Code>AccessDenied</Code></Error>")) as url:
        assert listing_error(url).endswith("Check offsiteServiceAccount's role, and the permission s3:ListBucket")


def test_access_key_is_preferred_to_identity(issuer, monkeypatch):
    monkeypatch.setenv("OFFSITE_ACCESS_KEY_ID", "me")
    monkeypatch.setenv("OFFSITE_SECRET_ACCESS_KEY", "sesame")
    with bucket_proxy("", lambda *_: (403, b"")) as url:
        assert "Check offsiteAccessKeyId" in listing_error(url)
    assert issuer.sessions == {}


@pytest.mark.parametrize("irsa", ["", "AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE"])
@pytest.mark.parametrize("agent", ["", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"])
def test_incomplete_identity_never_reaches_metadata_service(monkeypatch, irsa, agent):
    loopback_url = os.environ["AWS_CONTAINER_CREDENTIALS_FULL_URI"]
    monkeypatch.delenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")
    for name in filter(None, (irsa, agent)):
        monkeypatch.setenv(name, loopback_url)

    with pytest.raises(SettingsError, match=r"no workload identity was injected.* `kubectl delete pod pod-1 "):
        Bucket(settings_for(loopback_url)).snapshots(BEGINNING)


@pytest.mark.parametrize("path", ["", "/v2/credentials"])
def test_metadata_service_of_ecs_is_refused(monkeypatch, path):
    """Never create a Bucket here, because no variable can point this service at loopback."""
    monkeypatch.setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "/token")
    monkeypatch.setenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", path)

    with pytest.raises(SettingsError, match="AWS_CONTAINER_CREDENTIALS_RELATIVE_URI is set, but must not be"):
        bucket_credentials(settings_for("http://127.0.0.1"))
