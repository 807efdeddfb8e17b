"""This deployment's history: the etcd clusters that it has run, one for each epoch.

The bucket's newest data belongs to another history in two cases: a second deployment has continued from the bucket, or
this deployment started without the bucket's data, for example because of a mistyped prefix.
"""

from typing import NamedTuple

from backup.count_at_revision import CountAtRevision
from backup.offsite.bucket import StoredObject
from backup.snapshots import Snapshots
from service.epochs import lineage


class _Report(NamedTuple):
    """An object from another history that has been reported to the controller."""

    stored: StoredObject
    last_epoch: int  # the highest epoch in either history at the time of the report


class History:
    """Distinguishes this deployment's data from the data of another history. Thread-safe."""

    def __init__(self, snapshots: Snapshots) -> None:
        self._snapshots = snapshots
        self._current: tuple[int, int] | None = None  # the current cluster ID and epoch
        self._seen: dict[int, int] = {}  # the epoch of each cluster seen since startup, by cluster ID
        self._running: CountAtRevision | None = None  # the count in etcd's last response
        self._report: _Report | None = None
        self._has_record = False

    @property
    def is_known(self) -> bool:
        """Whether this deployment's history is known. An empty volume does not prove that the members are empty."""
        return self._has_record or bool(self._epochs())

    def is_other(self, stored: StoredObject) -> bool:
        """Return whether an object in the bucket belongs to another history. This does not read the volume."""
        if self._running is not None and stored.cluster == self._running.cluster:
            return False  # even if a late request of the controller has named an earlier cluster
        if self._current is not None:
            cluster, epoch = self._current
            if stored.cluster == cluster:
                return False
            if stored.version.epoch >= epoch:
                return True
        if self._has_other_lineage(stored):
            # The current data began empty or from a file, and so lacks the object's count. That was intentional only if
            # the volume knows the object's cluster.
            return self._snapshots.epochs().get(stored.cluster) != stored.version.epoch
        # A new volume has no list of earlier clusters, so data from before its first known epoch counts as ours.
        epochs = self._epochs()
        is_ours = epochs.get(stored.cluster) == stored.version.epoch
        return not is_ours and any(epoch <= stored.version.epoch for epoch in epochs.values())

    def note_record(self, cluster: int, epoch: int, newest: StoredObject | None) -> None:
        """Remember the cluster in the controller's record, unless `epoch` is 0. `newest` is the bucket's newest object.

        The controller is about to learn whether `newest` belongs to another history. If it does, the controller starts
        no more epochs automatically. A later epoch therefore means that an operator has either merged the two histories
        or deliberately restored older data.
        """
        if epoch:
            self._note_current(cluster, epoch)
        self._has_record = True
        if newest and self.is_other(newest) and not (self._report and self._report.stored.cluster == newest.cluster):
            self._report = _Report(newest, max(newest.version.epoch, *self._epochs().values()))

    def note_running(self, current: CountAtRevision) -> None:
        """Remember the etcd cluster that is currently running. Raises OSError."""
        self._running = current
        self._note_current(current.cluster, current.epoch)
        if self._report and current.epoch > self._report.last_epoch:
            self.adopt(self._report.stored)
            self._report = None

    def adopt(self, stored: StoredObject) -> None:
        """Make an object's cluster a part of this history. Raises OSError."""
        self._snapshots.set_epoch(stored.cluster, stored.version.epoch)

    def branch_off(self, stored: StoredObject) -> None:
        """Record that this deployment is a rehearsal, while the object's cluster keeps counting. Raises OSError.

        The cluster is stored with epoch 0, which no real data has. So everything in the bucket still counts as another
        history, even if the rehearsal is later allowed to write.
        """
        self._snapshots.set_epoch(stored.cluster, 0)

    def _has_other_lineage(self, stored: StoredObject) -> bool:
        data, other = self._running or self._snapshots.newest(), stored.version
        return data is not None and lineage(other.epoch, other.revision) != lineage(data.epoch, data.revision)

    def _note_current(self, cluster: int, epoch: int) -> None:
        self._current, self._seen = (cluster, epoch), {**self._seen, cluster: epoch}

    def _epochs(self) -> dict[int, int]:
        return {**self._snapshots.epochs(), **self._seen}
