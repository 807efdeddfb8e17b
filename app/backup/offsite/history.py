"""The history of this deployment's count: the etcd clusters that it has had, one for each epoch.

The bucket's newest data are another history's if a second deployment has continued from the bucket, or if this one
began without it, for example because of a mistyped prefix.
"""

from typing import NamedTuple

from backup.count_at_revision import CountAtRevision
from backup.offsite.bucket import StoredObject
from backup.snapshots import Snapshots
from service.epochs import first_epoch_of_data


class _Report(NamedTuple):
    """Another history's object that the controller has heard of."""

    stored: StoredObject
    last_epoch: int  # the highest of both histories at that time


class History:
    """Tells this deployment's data from those of another history. Safe for use by many threads."""

    def __init__(self, snapshots: Snapshots) -> None:
        self._snapshots = snapshots
        self._present: tuple[int, int] | None = None  # cluster and epoch
        self._seen: dict[int, int] = {}  # the epochs of the clusters that were present since backup started
        self._running: CountAtRevision | None = None  # when etcd last answered
        self._report: _Report | None = None
        self._has_record = False

    @property
    def is_known(self) -> bool:
        """Whether backup has learned its history. An empty volume does not mean that the members are empty, too."""
        return self._has_record or bool(self._epochs())

    def is_other(self, stored: StoredObject) -> bool:
        """Return whether an object in the bucket belongs to another history. This does not read the volume."""
        if self._present is not None:
            cluster, epoch = self._present
            if stored.cluster == cluster:
                return False
            if stored.version.epoch >= epoch:
                return True
        if self._has_begun_empty_since(stored):
            # The object's count is missing from the present data. It was dropped on purpose only if the volume had it.
            return self._snapshots.epochs().get(stored.cluster) != stored.version.epoch
        # A new volume does not know the earlier clusters, so data from before its first epoch count as ours.
        epochs = self._epochs()
        is_ours = epochs.get(stored.cluster) == stored.version.epoch
        return not is_ours and any(epoch <= stored.version.epoch for epoch in epochs.values())

    def note_record(self, cluster: int, epoch: int, newest: StoredObject | None) -> None:
        """Note the cluster in the controller's record, if its epoch is not 0. `newest` is the bucket's newest object.

        The controller is about to hear whether that object is another history's. If so, it begins no more epochs on
        its own. So a later epoch means that a user has either merged the two histories or gone back on purpose.
        """
        if epoch:
            self._note_present(cluster, epoch)
        self._has_record = True
        if newest and self.is_other(newest) and not (self._report and self._report.stored.cluster == newest.cluster):
            self._report = _Report(newest, max(newest.version.epoch, *self._epochs().values()))

    def note_running(self, current: CountAtRevision) -> None:
        """Note the cluster that answers. Raises OSError."""
        self._running = current
        self._note_present(current.cluster, current.epoch)
        if self._report and current.epoch > self._report.last_epoch:
            self.adopt(self._report.stored)
            self._report = None

    def adopt(self, stored: StoredObject) -> None:
        """Make an object's cluster a part of this history. Raises OSError."""
        self._snapshots.set_epoch(stored.cluster, stored.version.epoch)

    def branch_off(self, stored: StoredObject) -> None:
        """Note that this is a rehearsal, and that the object's cluster goes on counting. Raises OSError.

        No data have epoch 0, so all in the bucket remains another history's, even if the rehearsal may write later.
        """
        self._snapshots.set_epoch(stored.cluster, 0)

    def _has_begun_empty_since(self, stored: StoredObject) -> bool:
        data = self._running or self._snapshots.newest()
        return data is not None and stored.version.epoch < first_epoch_of_data(data.epoch, data.revision)

    def _note_present(self, cluster: int, epoch: int) -> None:
        self._present, self._seen = (cluster, epoch), {**self._seen, cluster: epoch}

    def _epochs(self) -> dict[int, int]:
        return {**self._snapshots.epochs(), **self._seen}
