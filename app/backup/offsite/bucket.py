"""The objects in the bucket. Each has a unique name, and the backup service never changes or deletes one.

    snapshots/E<epoch>-R<revision>-C<cluster>-<time>-<random>/<project>/<stack>.db
    journal/E<epoch>-R<revision>-C<cluster>-<random>

A snapshot is a file in etcd's own format, which ends with its hash. The object name includes the stack that owns the
snapshot. A journal piece is an object with complete journal lines (`member/journal.py`), up to the revision in its
name. S3 lists objects by name, so the oldest come first.
"""

import re
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import StrEnum
from functools import partial
from io import BytesIO
from pathlib import Path
from typing import IO, TYPE_CHECKING

from obstore.exceptions import BaseError, PermissionDeniedError
from obstore.store import S3Store

from backup.offsite.proxy import proxy_for
from backup.problems import SnapshotError
from backup.settings import Settings, bucket_credentials
from backup.snapshots import Snapshot
from member.messages import DataVersion

if TYPE_CHECKING:
    from obstore import ObjectMeta
    from obstore.store import ClientConfig

_VERSION = r"E(?P<epoch>[0-9]{6,})-R(?P<revision>[0-9]{20})-C(?P<cluster>[0-9a-f]{16})"
_SNAPSHOT_NAME = re.compile(rf"snapshots/{_VERSION}-(?P<time>[0-9]{{8}}T[0-9]{{6}}Z)-[0-9a-f]+/(?P<owner>.+)\.db")
_PIECE_NAME = re.compile(rf"journal/{_VERSION}-[0-9a-f]+")

# A request fails if the server sends nothing for this long. That includes the time to upload one 5 MiB part.
_READ_TIMEOUT = "30s"

# Long enough to download an 8 GiB snapshot in a single request.
_REQUEST_TIMEOUT = "6h"

# The number of snapshot parts to upload concurrently. Each part is held in memory.
_CONCURRENT_PARTS = 2

_BLOCK_BYTES = 1 << 20

# The name of an object that never exists.
_MISSING_OBJECT = "snapshots/missing"

_NOT_S3 = (
    "the response is not from an S3 server, and may be a web page. Check that offsiteEndpoint is the URL of the S3 "
    "API, and that no gateway or proxy answers instead"
)

# A version that is older than all data.
BEGINNING = DataVersion(0, 0)


class Reason(StrEnum):
    """Reasons why the bucket's copy is out of date or unusable. The values are metric labels that alerts show."""

    NO_ANSWER = "the bucket does not answer"
    NO_BUCKET = "the bucket does not exist"
    KEYS = "the keys are refused"
    FULL = "the bucket is full"
    REFUSED = "the bucket refuses a request"
    DAMAGED = "the bucket has no usable snapshot"
    OTHER_STACK = "another stack owns the bucket"
    OTHER_DEPLOYMENT = "another deployment is counting"
    READ_ONLY = "offsiteReadOnly is set"
    LOCAL = "the local backup fails"


class OffsiteError(SnapshotError):
    """The bucket can't be read or written. The message begins with the reason and a colon."""

    def __init__(self, reason: Reason, detail: str) -> None:
        super().__init__(f"{reason}: {detail}")


@dataclass(frozen=True)
class StoredObject:
    """A snapshot, or a piece of the journal."""

    name: str
    version: DataVersion  # for a journal piece, the version of its last line
    cluster: int  # the etcd cluster ID


@dataclass(frozen=True)
class StoredSnapshot(StoredObject):
    time: datetime  # when it was taken
    owner: str  # PROJECT/STACK


class Bucket:
    """A client for the configured bucket and prefix. Thread-safe. All methods raise OffsiteError."""

    def __init__(self, settings: Settings) -> None:
        self.url = settings.offsite_url
        self._endpoint = settings.offsite_endpoint or f"https://s3.{settings.offsite_region}.amazonaws.com"
        self._owner = settings.offsite_owner
        self._name, _, prefix = self.url.removeprefix("s3://").partition("/")
        options: ClientConfig = {"allow_http": True, "read_timeout": _READ_TIMEOUT, "timeout": _REQUEST_TIMEOUT}
        if settings.offsite_authority:
            options["root_certificate"] = settings.offsite_authority
        credentials, self._issuer_url = bucket_credentials(settings)
        self._new_store = partial(
            S3Store,
            self._name,
            prefix=prefix or None,
            endpoint=self._endpoint,
            region=settings.offsite_region,
            config=credentials,
            client_options=options,
            retry_config={"max_retries": 1},  # the backup service retries on its own, and logs the reason
        )
        self._may_be_virtual_host = self._endpoint.lower().partition("://")[2].startswith(f"{self._name}.")
        self._has_seen_objects = False
        self._create_stores(is_virtual_host=False)

    def snapshots(self, since: DataVersion) -> list[StoredSnapshot]:
        """Return the snapshots that have at least this version, the newest first."""
        self._detect_virtual_host()
        # After a stack was renamed, two owners may have uploaded the same revision.
        listed = sorted(self._list("snapshots", since), key=lambda each: each["last_modified"], reverse=True)
        snapshots = [
            StoredSnapshot(name[0], *_parse(name), datetime.fromisoformat(name["time"]), name["owner"])
            for each in listed
            if (name := _SNAPSHOT_NAME.fullmatch(each["path"]))
        ]
        return sorted(snapshots, key=lambda snapshot: snapshot.version, reverse=True)

    def pieces(self, after: DataVersion) -> Iterator[StoredObject]:
        """Yield the pieces of the journal that have changes after this version, the oldest first."""
        self._detect_virtual_host()
        for each in self._list("journal", DataVersion(after.epoch, after.revision + 1)):
            if name := _PIECE_NAME.fullmatch(each["path"]):
                yield StoredObject(name[0], *_parse(name))

    def newest_object(self, newest_snapshot: StoredSnapshot | None) -> StoredObject | None:
        """Return an object from the bucket's latest epoch, or None if the bucket is empty.

        The object may be a journal piece, because an epoch's journal can be uploaded long before its first snapshot.
        """
        newest: StoredObject | None = newest_snapshot
        while piece := next(self.pieces(DataVersion(newest.version.epoch + 1, 0) if newest else BEGINNING), None):
            newest = piece
        return newest

    def read(self, name: str) -> Iterator[bytes]:
        """Yield an object's content in blocks."""
        self._detect_virtual_host()
        with self._translate_errors("s3:GetObject"):
            response = self._store.get(name)
            # A web page would pass for a damaged object, which a restore skips.
            if response.attributes.get("Content-Type", "").startswith("text/html"):
                raise self._error(Reason.NO_ANSWER, _NOT_S3)
            yield from map(bytes, response.stream(_BLOCK_BYTES))

    def add_snapshot(self, snapshot: Snapshot, file: Path) -> StoredSnapshot:
        """Upload a snapshot's file. Also raises OSError."""
        version, time = DataVersion(snapshot.epoch, snapshot.revision), snapshot.time.astimezone(UTC)
        folder = f"{_format(version)}-C{snapshot.cluster:016x}-{time:%Y%m%dT%H%M%SZ}-{secrets.token_hex(4)}"
        name = f"snapshots/{folder}/{self._owner}.db"
        with file.open("rb") as content:
            self._put(name, content)
        return StoredSnapshot(name, version, snapshot.cluster, time, self._owner)

    def add_piece(self, version: DataVersion, cluster: int, lines: bytes) -> None:
        """Upload journal lines as one piece. `version` is the version of the last line."""
        self._put(f"journal/{_format(version)}-C{cluster:016x}-{secrets.token_hex(4)}", BytesIO(lines))

    def _create_stores(self, *, is_virtual_host: bool) -> None:
        new_store = partial(self._new_store, virtual_hosted_style_request=is_virtual_host)
        self._store, self._store_with_checksums = new_store(), new_store(checksum_algorithm="SHA256")

    def _detect_virtual_host(self) -> None:
        """Switch to virtual-hosted requests if the server shows that it expects them. Does nothing once that is known.

        The host name is no proof, as the bucket `minio` at minio.example.com shows, and a wrong guess would make the
        bucket seem empty. But only a virtual host takes the path /BUCKET for an object, and responds with NoSuchKey.
        """
        if not self._may_be_virtual_host:
            return
        try:
            next(self._list("snapshots", BEGINNING), None)
        except OffsiteError as error:
            if "NoSuchKey" not in str(error):
                raise
            self._create_stores(is_virtual_host=True)
        self._may_be_virtual_host = False

    def _list(self, folder: str, since: DataVersion) -> Iterator["ObjectMeta"]:
        """Yield a folder's objects that have at least this version, the oldest first."""
        with self._translate_errors("s3:ListBucket"):
            for page in self._store.list(folder, offset=f"{folder}/{_format(since)}"):
                if page:
                    self._has_seen_objects = True
                yield from page
            # obstore takes any well-formed XML, such as a web page, for a listing without further objects.
            if not self._answers_like_s3():
                raise self._error(Reason.NO_ANSWER, _NOT_S3)

    def _answers_like_s3(self) -> bool:
        """Return whether the server reports an error for a missing object. Raises obstore's other errors.

        Amazon S3 responds with 403 instead of 404 if the permission to list is limited to a prefix. A gateway may
        replace S3's error document with its own page, so that document is required only until objects were listed.
        """
        try:
            self._store.get(_MISSING_OBJECT)
        except (FileNotFoundError, PermissionDeniedError) as error:
            return self._has_seen_objects or "<Code>" in str(error)
        return False

    def _put(self, name: str, content: IO[bytes]) -> None:
        """Upload an object. Send checksums once the server has required them, as it does with Object Lock.

        Checksums are off by default, because some servers reject them.
        """
        self._detect_virtual_host()
        store = self._store
        try:
            with self._translate_errors("s3:PutObject"):
                store.put(name, content, max_concurrency=_CONCURRENT_PARTS)
        except OffsiteError as error:
            if store is self._store_with_checksums or not re.search("checksum|Content-MD5", str(error), re.IGNORECASE):
                raise
            self._store = self._store_with_checksums
            content.seek(0)
            self._put(name, content)

    @contextmanager
    def _translate_errors(self, permission: str) -> Iterator[None]:
        """Convert obstore's errors to OffsiteError. The server's response is available only in their message text.

        `permission` is the one that the block's requests need.
        """
        try:
            yield
        except (BaseError, FileNotFoundError) as error:
            raise self._explain(str(error), permission) from error

    def _explain(self, error: str, permission: str) -> OffsiteError:
        # obstore redacts the URL of STS, because it contains the token.
        if self._issuer_url and re.search(f"POST REDACTED|GET {re.escape(self._issuer_url)} |token file", error):
            return self._identity_error(error)
        _, detail = _summarize(error)
        if self._may_be_virtual_host and "AccessDenied" in detail:
            return self._error(
                Reason.REFUSED,
                f"{detail}. To find out whether offsiteEndpoint is a virtual host, the backup service requests an "
                f"object outside its prefix. That needs s3:GetObject for {self._name}/{self._name}, and s3:ListBucket "
                "without a condition on the prefix. Grant these permissions, or use an offsiteEndpoint that does not "
                "begin with the bucket's name",
            )
        source = "offsiteServiceAccount's role" if self._issuer_url else "offsiteAccessKeyId, offsiteSecretAccessKey"
        denial_advice = f"Check {source}, and the permission {permission}"
        if permission == "s3:PutObject":
            denial_advice += ". The bucket's policy may require offsiteEncryption, too"
        return self._error(*_classify(error, denial_advice))

    def _identity_error(self, error: str) -> OffsiteError:
        """Return the error for a failure to get credentials from STS, or from the EKS Pod Identity Agent."""
        status, detail = _summarize(error)
        if detail == status:  # the agent's errors are plain text
            detail += "".join(re.findall(r"status code: [^:\n]*(: .{1,300})", error)[:1]).rstrip(".")
        place = f"{self.url}: no credentials from {self._issuer_url}"
        if proxy := proxy_for(self._issuer_url):
            place += f", through the proxy {proxy}"
        reason = Reason.KEYS if status.startswith("4") else Reason.NO_ANSWER
        return OffsiteError(reason, f"{place}: {detail}. See docs/durability.md#without-an-access-key")

    def _error(self, reason: Reason, detail: str) -> OffsiteError:
        place = f"{self.url} at {self._endpoint}"
        if proxy := proxy_for(self._endpoint):
            place += f", through the proxy {proxy}"
            if reason is Reason.NO_ANSWER:
                detail += ". The proxy may need a NetworkPolicy: see docs/operations.md#behind-a-proxy"
        return OffsiteError(reason, f"{place}: {detail}")


def _summarize(error: str) -> tuple[str, str]:
    """Return an obstore error's HTTP status, or "" if it has none, and the message from the server or the network."""
    status = re.search(r"status code: ([0-9]{3}[^:\n]*)", error)
    if status is None:
        # The last of the nested errors is the cause, such as "Connection refused".
        causes = re.findall(r'(?:message|error): "(.+)"|(TimedOut|InvalidCertificate\(\s*\w+)', error)
        return "", " ".join("".join(causes[-1]).split()) if causes else error.partition("\n")[0]
    answer = [match[1] for tag in ("Code", "Message") if (match := re.search(f"<{tag}>(.*?)</{tag}>", error))]
    return status[1], ", ".join([status[1], *answer]).rstrip(".")


def _classify(error: str, denial_advice: str) -> tuple[Reason, str]:
    """Return the reason for an obstore error, and its summary with advice."""
    status, detail = _summarize(error)
    if "redirect without LOCATION" in error:  # Amazon S3's 301, whose status and body obstore omits
        return Reason.REFUSED, "it is in another region. Correct offsiteRegion, and offsiteEndpoint if that is set"
    if re.search("invalid (list|multipart) response|Header missing from response", error):
        return Reason.NO_ANSWER, _NOT_S3
    if not status:
        hint = ". If the server's certificate is from a private CA, set offsiteAuthority"
        return Reason.NO_ANSWER, detail + hint if "UnknownIssuer" in detail else detail
    if "NoSuchBucket" in detail:
        return Reason.NO_BUCKET, f"{detail}. Create it, or correct offsiteUrl"
    # There is no standard error code for a full bucket. Garage returns 403, Ceph returns QuotaExceeded, and MinIO
    # returns XMinioStorageFull.
    if re.search("quota|StorageFull", detail, re.IGNORECASE):
        return Reason.FULL, detail
    if status.startswith(("401", "403")):
        return Reason.KEYS, f"{detail}. {denial_advice}"
    if status.startswith("413"):
        return Reason.REFUSED, f"{detail}. Configure the server, or its proxy, to accept requests of 6 MiB"
    if status.startswith("5"):
        return Reason.NO_ANSWER, detail
    return Reason.REFUSED, f"{detail}. Check offsiteRegion and offsiteEndpoint"


def _format(version: DataVersion) -> str:
    return f"E{version.epoch:06}-R{version.revision:020}"


def _parse(name: re.Match[str]) -> tuple[DataVersion, int]:
    """Return the version and the cluster in an object's name."""
    return DataVersion(int(name["epoch"]), int(name["revision"])), int(name["cluster"], 16)
