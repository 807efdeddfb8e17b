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
from functools import partial
from io import BytesIO
from pathlib import Path
from typing import IO, TYPE_CHECKING

from obstore.exceptions import BaseError, PermissionDeniedError
from obstore.store import S3Store

from backup.offsite.credentials import bucket_credentials
from backup.offsite.errors import BucketErrors, OffsiteError
from backup.settings import Settings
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

# A version that is older than all data.
BEGINNING = DataVersion(0, 0)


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


@dataclass(frozen=True)
class StoredPiece(StoredObject):
    uploaded_at: float  # a Unix time, by the server's clock


class Bucket:
    """A client for the configured bucket and prefix. Thread-safe. All methods raise OffsiteError."""

    def __init__(self, settings: Settings) -> None:
        self.url = settings.offsite_url
        endpoint = settings.offsite_endpoint or f"https://s3.{settings.offsite_region}.amazonaws.com"
        self._owner = settings.offsite_owner
        self._name, _, prefix = self.url.removeprefix("s3://").partition("/")
        options: ClientConfig = {"allow_http": True, "read_timeout": _READ_TIMEOUT, "timeout": _REQUEST_TIMEOUT}
        if settings.offsite_authority:
            options["root_certificate"] = settings.offsite_authority
        credentials, issuer_url = bucket_credentials(settings)
        self._errors = BucketErrors(self.url, endpoint, issuer_url)
        self._new_store = partial(
            S3Store,
            self._name,
            prefix=prefix or None,
            endpoint=endpoint,
            region=settings.offsite_region,
            config=credentials,
            client_options=options,
            retry_config={"max_retries": 1},  # the backup service retries on its own, and logs the reason
        )
        self._may_be_virtual_host = endpoint.lower().partition("://")[2].startswith(f"{self._name}.")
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

    def pieces(self, after: DataVersion) -> Iterator[StoredPiece]:
        """Yield the pieces of the journal that have changes after this version, the oldest first."""
        self._detect_virtual_host()
        for each in self._list("journal", DataVersion(after.epoch, after.revision + 1)):
            if name := _PIECE_NAME.fullmatch(each["path"]):
                yield StoredPiece(name[0], *_parse(name), each["last_modified"].timestamp())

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
                raise self._errors.not_s3()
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

    def _list(self, folder: str, since: DataVersion) -> Iterator[ObjectMeta]:
        """Yield a folder's objects that have at least this version, the oldest first."""
        with self._translate_errors("s3:ListBucket"):
            for page in self._store.list(folder, offset=f"{folder}/{_format(since)}"):
                if page:
                    self._has_seen_objects = True
                yield from page
            # obstore takes any well-formed XML, such as a web page, for a listing without further objects.
            if not self._answers_like_s3():
                raise self._errors.not_s3()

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
        """Convert obstore's errors to OffsiteError. `permission` is the one that the block's requests need."""
        try:
            yield
        except (BaseError, FileNotFoundError) as error:
            probed_bucket = self._name if self._may_be_virtual_host else None
            raise self._errors.explain(str(error), permission, probed_bucket) from error


def _format(version: DataVersion) -> str:
    return f"E{version.epoch:06}-R{version.revision:020}"


def _parse(name: re.Match[str]) -> tuple[DataVersion, int]:
    """Return the version and the cluster in an object's name."""
    return DataVersion(int(name["epoch"]), int(name["revision"])), int(name["cluster"], 16)
