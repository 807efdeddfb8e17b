"""The backup service's settings."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

from etcd.endpoints import EtcdSettings
from service.environment import SettingsError, parse_boolean, parse_folder, variable, whole_number

_MAX_INTERVAL = 24 * 60 * 60

MAX_DATABASE_BYTES = 8 * 1024**3  # the largest database that etcd recommends

_SERVER_URL = r"https?://([-\w.]+|\[[0-9a-fA-F:]+\])(:[0-9]+)?"
_STACK = r"[-\w.]+/[-\w.]+"


def _matching(pattern: str) -> Callable[[str], str]:
    """Return a parser that accepts an empty string or a match of `pattern`, and otherwise raises ValueError."""

    def parse(value: str) -> str:
        if value and not re.fullmatch(pattern, value, re.ASCII):
            raise ValueError("is invalid")
        return value

    return parse


def _parse_endpoint(value: str) -> str:
    """Validate and return a URL without a path. An invalid URL would make obstore panic."""
    url = _matching(_SERVER_URL)(value)
    if urlsplit(url).port == 0:  # `port` raises ValueError itself if it is too large
        raise ValueError("has an invalid port")
    return url


@dataclass(frozen=True, kw_only=True)
class Settings(EtcdSettings):
    """The backup service's settings. The volume at `snapshots_dir` may be missing, full or hanging at any time."""

    namespace: str = variable("MY_POD_NAMESPACE", str, "the namespace of this pod, for commands in messages", "")
    snapshots_dir: Path = variable(
        "SNAPSHOTS_DIR", parse_folder, "the absolute path of the folder for snapshots and journal"
    )
    scratch_dir: Path = variable("SCRATCH_DIR", parse_folder, "the absolute path of a folder for temporary files")
    snapshot_interval: int = variable(
        "SNAPSHOT_INTERVAL",
        whole_number(1, _MAX_INTERVAL),
        f"seconds between two snapshots, 1 to {_MAX_INTERVAL} (default: 300)",
        "300",
    )
    max_upload_bytes: int = variable(
        "MAX_UPLOAD_BYTES",
        whole_number(1),
        f"the size of the largest file that a member can restore (default: {MAX_DATABASE_BYTES})",
        str(MAX_DATABASE_BYTES),
    )
    offsite_url: str = variable(
        "OFFSITE_URL", _matching(r"s3://[-\w.]+(/[^/\s]+)*"), "like s3://BUCKET/PREFIX (no bucket if not set)", ""
    )
    offsite_endpoint: str = variable(
        "OFFSITE_ENDPOINT", _parse_endpoint, "the S3 server's URL, without a path (default: Amazon's)", ""
    )
    offsite_region: str = variable(
        "OFFSITE_REGION", _matching(r"[-\w.]+"), "the bucket's region (default: us-east-1)", "us-east-1"
    )
    offsite_authority: str = variable(
        "OFFSITE_AUTHORITY",
        _matching(r"(?s).*-----BEGIN CERTIFICATE-----.+"),
        "the S3 server's CA certificate, as PEM (default: only public CAs are trusted)",
        "",
    )
    offsite_access_key_id: str = variable("OFFSITE_ACCESS_KEY_ID", str.strip, "the bucket's access key ID", "")
    offsite_secret_access_key: str = variable("OFFSITE_SECRET_ACCESS_KEY", str.strip, "the secret access key", "")
    offsite_owner: str = variable("OFFSITE_OWNER", _matching(_STACK), "this deployment's PROJECT/STACK", "")
    offsite_namespace: str = variable(
        "OFFSITE_NAMESPACE", str, "the only namespace in which this pod may use the bucket (default: any)", ""
    )
    offsite_former_owner: str = variable(
        "OFFSITE_FORMER_OWNER", _matching(_STACK), "the PROJECT/STACK whose bucket this one takes over, if any", ""
    )
    offsite_read_only: bool = variable(
        "OFFSITE_READ_ONLY", parse_boolean, "true for a rehearsal with another stack's bucket, or false", "false"
    )
    holds_after_loss: bool = variable(
        "HOLD_AFTER_LOSS",
        parse_boolean,
        "false to take the bucket over without a resume, and to keep counting beside another history (default: true)",
        "true",
    )
    # EKS injects the first two variables for IRSA, or the next two for Pod Identity.
    role_arn: str = variable("AWS_ROLE_ARN", str, "without an access key: the IAM role (IRSA)", "")
    web_identity_token_file: str = variable("AWS_WEB_IDENTITY_TOKEN_FILE", str, "the file with the token for STS", "")
    agent_url: str = variable(
        "AWS_CONTAINER_CREDENTIALS_FULL_URI",
        _matching(rf"{_SERVER_URL}(/[!-~]*)?"),
        "without an access key: the URL of the EKS Pod Identity Agent",
        "",
    )
    agent_token_file: str = variable(
        "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", str, "the file with the token for that agent", ""
    )
    sts_url: str = variable("AWS_ENDPOINT_URL_STS", str, "the URL of STS (default: the one in OFFSITE_REGION)", "")

    def __post_init__(self) -> None:
        """Raise SettingsError if a bucket is configured but a required setting is missing."""
        if not self.offsite_url:
            return
        required = {"OFFSITE_OWNER": self.offsite_owner}
        if self.offsite_access_key_id or self.offsite_secret_access_key:
            required["OFFSITE_ACCESS_KEY_ID"] = self.offsite_access_key_id
            required["OFFSITE_SECRET_ACCESS_KEY"] = self.offsite_secret_access_key
        problems = [
            f"{name} is not set or invalid, but must be printable ASCII without spaces if OFFSITE_URL is set"
            for name, value in required.items()
            if not re.fullmatch("[!-~]+", value)
        ]
        if problems:
            raise SettingsError(problems)
