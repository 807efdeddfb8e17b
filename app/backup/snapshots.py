"""The snapshots on the volume. Each consists of a database file and a JSON description, which is written last."""

import json
import os
import re
import secrets
import threading
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, fields
from datetime import UTC, datetime, timedelta
from pathlib import Path

from backup.count_at_revision import CountAtRevision
from backup.problems import SnapshotError
from service import files

_SNAPSHOT_NAME = re.compile(r"(snapshot|restore)-E[0-9]{6,}-R[0-9]{20}-[0-9]{8}T[0-9]{6}Z-[0-9a-f]{4}")

# The retention policy. Keep the newest snapshots, plus one per hour for a day and one per day for a week. While less
# than a quarter of the volume is free, each cleanup also deletes the oldest snapshot, but never the newest two.
# Uploaded snapshots are kept for a day.
_KEPT_NEWEST = 12
_KEPT_PERIODS = {"%F %H": timedelta(days=1), "%F": timedelta(days=7)}
_MIN_KEPT = 2
_UPLOAD_LIFETIME = timedelta(days=1)
MIN_FREE_SHARE = 0.25

# This file lists the etcd clusters that this deployment has run. A snapshot from any other cluster must have been
# copied to the volume manually.
_CLUSTERS_FILE = "epochs.json"


@dataclass(frozen=True)
class Snapshot:
    name: str
    time: datetime
    reason: str  # schedule, request, down, stop, epoch, log, upload or offsite; earlier versions had restore, too
    epoch: int
    cluster: int  # the etcd cluster ID, or 0 if the snapshot was taken elsewhere
    revision: int  # the newest revision in the file
    count: int  # the total of the unnamed counter
    size: int
    sha256: str
    named_counters: int | None = None  # None if an earlier version wrote the description
    named_sum: int | None = None  # the sum of the named counters' totals

    @property
    def is_own(self) -> bool:
        """Whether this deployment took the snapshot. False for uploads and for files that were built for a restore."""
        return self.cluster != 0 and self.reason != "upload"

    @property
    def age(self) -> timedelta:
        return datetime.now(UTC) - self.time


class Snapshots:
    """The snapshots in a folder. `usable`, `unusable` and `newest` are read from memory, because the volume may hang.

    All methods may raise OSError.

    Attributes:
        usable: The snapshots that can be restored, by name.
        unusable: The reason why each other snapshot can't be restored, by name.
        needed: The name of a snapshot to keep regardless of its age, because a new epoch will start from it.
        verified: The names of snapshots that were verified since the program started.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.usable: Mapping[str, Snapshot] = {}
        self.unusable: Mapping[str, str] = {}
        self.needed = ""
        self.verified: set[str] = set()
        self._clusters: dict[int, int] = {}  # the epoch of each of this deployment's clusters, by cluster ID
        self._clusters_lock = threading.Lock()

    def reload(self) -> None:
        """List the snapshots again. Files that are truncated or belong to another deployment are unusable.

        Only the descriptions are read. Reading the snapshots themselves takes a minute if there are many.
        """
        # If the list of clusters is damaged, all snapshots count as this deployment's.
        with self._clusters_lock, suppress(FileNotFoundError, ValueError, KeyError, TypeError):
            clusters = json.loads((self.folder / _CLUSTERS_FILE).read_text(encoding="utf-8"))["epochs"]
            self._clusters = {int(one["cluster"], 16): int(one["epoch"]) for one in clusters}
        usable, unusable = {}, {}
        for path in self.folder.iterdir():  # not `glob`, which would hide the errors of a failing volume
            name = path.stem
            if path.suffix != ".json":
                continue
            if name in self.unusable:
                unusable[name] = self.unusable[name]
            elif _SNAPSHOT_NAME.fullmatch(name):
                try:
                    usable[name] = self.usable.get(name) or self._read_description(path)
                except (ValueError, KeyError, TypeError) as error:
                    unusable[name] = str(error)
        self.usable = dict(sorted(usable.items(), key=lambda item: (item[1].time, item[0])))
        self.unusable = unusable

    def newest(self) -> Snapshot | None:
        """Return the newest snapshot that this deployment took, or None if there is none."""
        return max(filter(lambda one: one.is_own, self.usable.values()), key=_recency, default=None)

    def revisions_of(self, cluster: int) -> list[int]:
        """Return the revisions of a cluster's snapshots, in ascending order."""
        return sorted(one.revision for one in self.usable.values() if one.cluster == cluster)

    def epochs(self) -> dict[int, int]:
        """Return the epoch of each of this deployment's clusters, by cluster ID. Does not read the volume."""
        return self._epochs_of_snapshots() | self._clusters

    def add_cluster(self, cluster: int, epoch: int) -> None:
        """Add a cluster to this deployment's list. Raises SnapshotError if another deployment owns the volume."""
        if cluster in self._clusters:
            return
        # A new cluster of this deployment has a later epoch than all its snapshots.
        epochs = self._epochs_of_snapshots()
        last_epoch = max(epochs.values(), default=0)
        if cluster not in epochs and epoch <= last_epoch:
            raise SnapshotError(
                f"the volume belongs to another deployment, which is in epoch {last_epoch}, while cluster {cluster:x} "
                f"is in epoch {epoch}: each deployment needs its own volume"
            )
        self.set_epoch(cluster, epoch)

    def set_epoch(self, cluster: int, epoch: int) -> None:
        """Store a cluster and its epoch in this deployment's cluster list, without validation."""
        with self._clusters_lock:
            clusters = {**self.epochs(), cluster: epoch}
            if clusters != self._clusters:
                entries = [{"epoch": epoch, "cluster": f"{cluster:016x}"} for cluster, epoch in clusters.items()]
                files.write(self.folder / _CLUSTERS_FILE, [json.dumps({"epochs": entries}).encode()])
                self._clusters = clusters

    def _epochs_of_snapshots(self) -> dict[int, int]:
        return {one.cluster: one.epoch for one in self.usable.values() if one.is_own}

    def add(self, file: Path, reason: str, content: CountAtRevision) -> Snapshot:
        """Copy a snapshot file, which `content` describes, to the volume. It is listed once the copy is complete.

        The snapshot's time is `content.as_of`. Raises SnapshotError if the volume belongs to another deployment.
        """
        if content.cluster:
            self.add_cluster(content.cluster, content.epoch)
        time = content.as_of.astimezone(UTC)
        name = f"snapshot-E{content.epoch:06}-R{content.revision:020}-{time:%Y%m%dT%H%M%SZ}-{secrets.token_hex(2)}"
        sha256 = files.write(self.path(name), files.read(file))
        size = file.stat().st_size
        snapshot = Snapshot(
            name,
            time,
            reason,
            content.epoch,
            content.cluster,
            content.revision,
            content.count,
            size,
            sha256,
            content.named_counters,
            content.named_sum,
        )
        description = asdict(snapshot) | {"time": time.isoformat(), "cluster": f"{content.cluster:016x}"}
        files.write(self.folder / f"{name}.json", [json.dumps(description, indent=2).encode()])
        self.verified.add(name)
        self.usable = {**self.usable, name: snapshot}
        return snapshot

    def path(self, name: str) -> Path:
        return self.folder / f"{name}.db"

    def mark_unusable(self, name: str, reason: str) -> None:
        """Mark a snapshot as unusable because its file is damaged."""
        self.usable = {other: snapshot for other, snapshot in self.usable.items() if other != name}
        self.unusable = {**self.unusable, name: reason}

    def remove_old(self) -> set[str]:
        """Delete old and incomplete snapshots. The caller must ensure that no snapshot is added concurrently.

        Unusable snapshots are kept, so that operators can examine them. Returns the names of the snapshots that were
        deleted only to free space.
        """
        volume = os.statvfs(self.folder)
        is_full = volume.f_bavail < MIN_FREE_SHARE * volume.f_blocks
        kept = _names_to_keep(self.usable.values(), self.needed, is_full=is_full)
        deleted_early = _names_to_keep(self.usable.values(), self.needed, is_full=False) - kept
        for name in self.usable.keys() - kept:
            # Delete the description first. The loop below then deletes the orphaned database file.
            (self.folder / f"{name}.json").unlink(missing_ok=True)
        self.usable = {name: snapshot for name, snapshot in self.usable.items() if name in kept}
        self.verified.intersection_update(kept)
        databases = [path for path in self.folder.glob("*.db") if _SNAPSHOT_NAME.fullmatch(path.stem)]
        for path in [*databases, *self.folder.glob(f"*{files.PART_SUFFIX}")]:
            if not files.exists(path.with_suffix(".json")):
                path.unlink(missing_ok=True)
        return deleted_early

    def verify(self, snapshot: Snapshot) -> None:
        """Check a snapshot's SHA-256. Raises ValueError on a mismatch, or if the volume works but the file doesn't."""
        with self._translate_file_errors():
            sha256 = files.sha256(self.path(snapshot.name))
        if sha256 != snapshot.sha256:
            raise ValueError(f"its sha256 is {sha256}, but must be {snapshot.sha256}")
        self.verified.add(snapshot.name)

    @contextmanager
    def _translate_file_errors(self) -> Iterator[None]:
        """Convert an OSError to ValueError if the volume is otherwise readable. If it is not, raise OSError."""
        try:
            yield
        except OSError as error:
            with suppress(FileNotFoundError):
                (self.folder / _CLUSTERS_FILE).read_bytes()
            raise ValueError(f"it can't be read: {error}") from error

    def _read_description(self, path: Path) -> Snapshot:
        """Read a snapshot's description. Raises ValueError, KeyError and TypeError if the snapshot can't be used."""
        with self._translate_file_errors():
            description, size = json.loads(path.read_bytes()), path.with_suffix(".db").stat().st_size
        if description.get("proof", {}).get("state") == "failed":
            raise ValueError(f"etcd can't restore it: {description['proof']['detail']}")
        description |= {"time": datetime.fromisoformat(description["time"]), "cluster": int(description["cluster"], 16)}
        # In restore files of earlier versions, `bump` is what a restore adds to the revision.
        description["revision"] += description.get("bump", 0)
        snapshot = Snapshot(
            **{field.name: description[field.name] for field in fields(Snapshot) if field.name in description}
        )
        if snapshot.is_own and self._clusters and snapshot.cluster not in self._clusters:
            raise ValueError(f"it belongs to another deployment, whose cluster is {snapshot.cluster:x}")
        if size != snapshot.size:
            raise ValueError(f"its file has {size} bytes, but must have {snapshot.size}")
        return snapshot


def _recency(snapshot: Snapshot) -> tuple[int, int, datetime]:
    """Return a key that sorts snapshots from old to new."""
    return snapshot.epoch, snapshot.revision, snapshot.time


def _names_to_keep(snapshots: Iterable[Snapshot], needed: str, *, is_full: bool) -> set[str]:
    """Return the names of the snapshots to keep, including the needed one."""
    listed = list(snapshots)
    own = sorted((one for one in listed if one.is_own), key=_recency, reverse=True)
    wanted = {one.name for one in own[:_KEPT_NEWEST]} | set(_newest_per_period(own))
    kept = [one.name for one in own if one.name in wanted - {needed}]
    if is_full and len(kept) > _MIN_KEPT:
        kept.pop()
    others = (one for one in listed if one.name == needed or (not one.is_own and one.age < _UPLOAD_LIFETIME))
    return {one.name for one in others} | set(kept)


def _newest_per_period(newest_first: list[Snapshot]) -> Iterator[str]:
    """Yield the name of each cluster's newest snapshot per hour and per day."""
    for period, duration in _KEPT_PERIODS.items():
        seen = set()
        for one in newest_first:
            slot = (one.cluster, one.time.strftime(period))
            if one.age < duration and slot not in seen:
                seen.add(slot)
                yield one.name
