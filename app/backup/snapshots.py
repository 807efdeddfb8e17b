"""The snapshots on the volume. Each is a file with a JSON description next to it, which is written last."""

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

# How many snapshots are kept: the newest ones, and one for each hour of a day and each day of a week. While less than a
# quarter of the volume is free, each cleanup deletes the oldest one, but never the newest two. Uploads are kept for a
# day.
_KEPT_NEWEST = 12
_KEPT_PERIODS = {"%F %H": timedelta(days=1), "%F": timedelta(days=7)}
_MIN_KEPT = 2
_UPLOAD_LIFETIME = timedelta(days=1)
MIN_FREE_SHARE = 0.25

# Lists the clusters that this deployment has had. Snapshots of other clusters were put on the volume by hand.
_CLUSTERS_FILE = "epochs.json"


@dataclass(frozen=True)
class Snapshot:
    name: str
    time: datetime
    reason: str  # schedule, request, down, stop, epoch, log, upload or offsite; earlier versions had restore, too
    epoch: int
    cluster: int  # etcd's ID, or 0 if the snapshot was taken elsewhere
    revision: int  # the newest one in the file
    count: int  # of the counter without a name
    size: int
    sha256: str
    named_counters: int | None = None  # None in descriptions of earlier versions
    named_sum: int | None = None  # of the named counters' totals

    @property
    def is_own(self) -> bool:
        """Whether this deployment was ever in this state: not if the file is an upload, or was made for a restore."""
        return self.cluster != 0 and self.reason != "upload"

    @property
    def age(self) -> timedelta:
        return datetime.now(UTC) - self.time


class Snapshots:
    """The snapshots in a folder. `usable`, `unusable` and `newest` are read from memory, because the volume may hang.

    All methods may raise OSError.

    Attributes:
        usable: The snapshots that can be restored, by name.
        unusable: The reasons why others can't be restored, by name.
        needed: The name of a snapshot that is kept, however old it is, because an epoch is to begin from it.
        verified: The names of snapshots that were verified since the program started.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.usable: Mapping[str, Snapshot] = {}
        self.unusable: Mapping[str, str] = {}
        self.needed = ""
        self.verified: set[str] = set()
        self._clusters: dict[int, int] = {}  # the epochs of this deployment's clusters, by etcd's ID
        self._clusters_lock = threading.Lock()

    def reload(self) -> None:
        """List the snapshots again. Files that are cut off or belong to another deployment are unusable.

        This reads only the descriptions. To read the snapshots, too, takes a minute if there are many.
        """
        # If the list of clusters is damaged, all snapshots count as this deployment's.
        with self._clusters_lock, suppress(FileNotFoundError, ValueError, KeyError, TypeError):
            clusters = json.loads((self.folder / _CLUSTERS_FILE).read_text(encoding="utf-8"))["epochs"]
            self._clusters = {int(one["cluster"], 16): int(one["epoch"]) for one in clusters}
        usable, unusable = {}, {}
        for path in self.folder.iterdir():  # on a failing volume, `glob` would find nothing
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
        """Return the epochs of this deployment's clusters, by etcd's ID. This does not read the volume."""
        return self._epochs_of_snapshots() | self._clusters

    def add_cluster(self, cluster: int, epoch: int) -> None:
        """Add a cluster to this deployment's. Raises SnapshotError if it can't be one of these."""
        if cluster in self._clusters:
            return
        # A new cluster of this deployment has a later epoch than all its snapshots.
        epochs = self._epochs_of_snapshots()
        last_epoch = max(epochs.values(), default=0)
        if cluster not in epochs and epoch <= last_epoch:
            raise SnapshotError(
                f"the volume belongs to another deployment, which is in epoch {last_epoch}, while cluster {cluster:x} "
                f"is in epoch {epoch}: each deployment needs a volume of its own"
            )
        self.set_epoch(cluster, epoch)

    def set_epoch(self, cluster: int, epoch: int) -> None:
        """Write a cluster into the list of this deployment's, without any check."""
        with self._clusters_lock:
            clusters = {**self.epochs(), cluster: epoch}
            if clusters != self._clusters:
                entries = [{"epoch": epoch, "cluster": f"{cluster:016x}"} for cluster, epoch in clusters.items()]
                files.write(self.folder / _CLUSTERS_FILE, [json.dumps({"epochs": entries}).encode()])
                self._clusters = clusters

    def _epochs_of_snapshots(self) -> dict[int, int]:
        return {one.cluster: one.epoch for one in self.usable.values() if one.is_own}

    def add(self, file: Path, reason: str, content: CountAtRevision) -> Snapshot:
        """Copy a snapshot with this content to the volume. It is listed once the copy is complete.

        Its time is `content.as_of`. Raises SnapshotError if its cluster can't be this deployment's.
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
        """Stop using a snapshot, whose file is damaged."""
        self.usable = {other: snapshot for other, snapshot in self.usable.items() if other != name}
        self.unusable = {**self.unusable, name: reason}

    def remove_old(self) -> None:
        """Delete old snapshots, and incomplete ones. No snapshot may be added meanwhile.

        Unusable snapshots stay, so that people can examine them.
        """
        volume = os.statvfs(self.folder)
        kept = _names_to_keep(
            self.usable.values(), self.needed, is_full=volume.f_bavail < MIN_FREE_SHARE * volume.f_blocks
        )
        for name in self.usable.keys() - kept:
            # Without its description, a file is not a snapshot any more. It is deleted below.
            (self.folder / f"{name}.json").unlink(missing_ok=True)
        self.usable = {name: snapshot for name, snapshot in self.usable.items() if name in kept}
        self.verified.intersection_update(kept)
        databases = [path for path in self.folder.glob("*.db") if _SNAPSHOT_NAME.fullmatch(path.stem)]
        for path in [*databases, *self.folder.glob(f"*{files.PART_SUFFIX}")]:
            if not files.exists(path.with_suffix(".json")):
                path.unlink(missing_ok=True)

    def verify(self, snapshot: Snapshot) -> None:
        """Compare a file with its SHA-256. Raises ValueError if they differ, or if only this file can't be read."""
        with self._blame_file():
            sha256 = files.sha256(self.path(snapshot.name))
        if sha256 != snapshot.sha256:
            raise ValueError(f"its sha256 is {sha256}, but must be {snapshot.sha256}")
        self.verified.add(snapshot.name)

    @contextmanager
    def _blame_file(self) -> Iterator[None]:
        """Raise ValueError if a file can't be read although the volume works, and OSError if the volume fails."""
        try:
            yield
        except OSError as error:
            with suppress(FileNotFoundError):
                (self.folder / _CLUSTERS_FILE).read_bytes()
            raise ValueError(f"it can't be read: {error}") from error

    def _read_description(self, path: Path) -> Snapshot:
        """Read a snapshot's description. Raises ValueError, KeyError and TypeError if the snapshot can't be used."""
        with self._blame_file():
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
    """Yield the name of the newest snapshot in each hour and each day, for each cluster."""
    for period, duration in _KEPT_PERIODS.items():
        seen = set()
        for one in newest_first:
            slot = (one.cluster, one.time.strftime(period))
            if one.age < duration and slot not in seen:
                seen.add(slot)
                yield one.name
