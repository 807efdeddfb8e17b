"""Simulated deployments that share a bucket.

`Offsite`, `History`, the snapshot volume and the controller's decisions are real. The bucket and etcd are simulated,
and represent their data as sets of increments.
"""

import itertools
import tempfile
import threading
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

from backup.count_at_revision import CountAtRevision
from backup.offsite import offsite
from backup.offsite.bucket import StoredSnapshot
from backup.offsite.errors import OffsiteError, Reason
from backup.snapshots import Snapshots
from controller.decide import decide
from controller.facts import BackupFacts, BucketFacts, Claim, Facts, KubernetesFacts, MemberFacts
from controller.record import ManualRequest, Record, RequestKind, RequestProgress
from etcd.errors import EtcdError
from member.messages import ASIDE_DATA, DataVersion

OWNER = "numbers/prod"

_UNIQUE_NUMBERS = itertools.count(1)


@dataclass(frozen=True)
class Data:
    cluster: int
    version: DataVersion
    increments: frozenset[int]


class InMemoryBucket:
    """A fake `Bucket` that supports only snapshots. `data` maps each snapshot to its content."""

    url = "s3://numbers"

    def __init__(self):
        self.is_reachable = True
        self.data = {}

    @property
    def newest(self):
        """The data with which a new deployment would continue, or None."""
        return self.data[self.newest_first()[0]] if self.data else None

    def snapshots(self, since):
        if not self.is_reachable:
            raise OffsiteError(Reason.NO_ANSWER, self.url)
        return [stored for stored in self.newest_first() if stored.version >= since]

    def newest_object(self, newest_snapshot):
        return newest_snapshot

    def add(self, data, owner):
        stored = StoredSnapshot(str(next(_UNIQUE_NUMBERS)), data.version, data.cluster, datetime.now(UTC), owner)
        self.data[stored] = data
        return stored

    def newest_first(self):
        return sorted(self.data, key=lambda stored: stored.version)[::-1]


class Deployment:
    """A deployment with one member. Nothing happens unless a method is called.

    Attributes:
        data: The member's data, or None.
        first_known_epoch: The epoch of the first snapshot on the current volume, or None.
        continued_clusters: The clusters whose data this deployment has downloaded, except as a rehearsal.
        is_accepted: Whether no `resume` is due. A copy can be created without it.
        holds: How often the backup service has tried to put counting on hold.
        overwritten: The bucket's snapshots that this deployment superseded with an upload that lacked some increments.
    """

    def __init__(self, folder, bucket, *, is_rehearsal=False, is_accepted=True, holds_after_loss=True):
        self.is_accepted, self.holds, self._holds_after_loss = is_accepted, 0, holds_after_loss
        self.data, self.is_running, self.is_rehearsal = None, False, is_rehearsal
        self.continued_clusters, self.overwritten = set(), []
        self._folder, self._bucket = folder, bucket
        self._owner = f"numbers/rehearsal-{next(_UNIQUE_NUMBERS)}" if is_rehearsal else OWNER
        self._record = Record()
        self.replace_volume()

    @property
    def status(self):
        return self._offsite.status()

    def replace_volume(self):
        self._volume, self._contents = Path(tempfile.mkdtemp(dir=self._folder)), {}
        self.first_known_epoch = None
        self.restart_backup()

    def restart_backup(self):
        self._snapshots = Snapshots(self._volume)
        self._snapshots.reload()
        newest = next(iter(self._bucket.newest_first()), None)
        settings = SimpleNamespace(
            offsite_owner=self._owner,
            offsite_former_owner=newest.owner if newest else "",
            offsite_read_only=self.is_rehearsal,
            holds_after_loss=self._holds_after_loss,
            namespace="",
            offsite_namespace="",
        )
        with patch.multiple(offsite, Bucket=lambda _: self._bucket, Downloader=lambda *_: self):
            self._offsite = offsite.Offsite(
                settings,
                self._snapshots,
                threading.Lock(),
                recent_snapshot=None,
                follower=self,
                backlog=None,
                problems=SimpleNamespace(of=lambda _: None),
            )
        self._offsite._upload_snapshot_if_due = self._upload

    def promote(self):
        """Remove `offsiteReadOnly`, and set `offsiteFormerOwner`."""
        self.is_rehearsal = False
        self.restart_backup()

    def count(self):
        if self.is_running:
            version = DataVersion(self.data.version.epoch, self.data.version.revision + 1)
            self.data = Data(self.data.cluster, version, self.data.increments | {next(_UNIQUE_NUMBERS)})

    def run_backup(self):
        """Run one iteration of the backup service's bucket synchronization, and take a snapshot."""
        self._offsite._next_check = 0
        try:
            with patch.object(offsite, "hold_for_other_history", self._hold):
                self._offsite._exchange_snapshots()
        except OffsiteError as error:
            assert not str(error).startswith(Reason.LOCAL)  # noqa: PT017 - the call may also succeed
        if self.is_running:
            self._save(self.data)

    def count_and_upload(self):
        self.count()
        self.run_backup()

    def begin_epoch(self, kind=None, snapshot="", *, is_interrupted=False):
        """Lose the quorum, and start the next epoch if the controller allows it. `kind` adds a manual request.

        With `is_interrupted`, the controller records the new epoch, but the member keeps its previous data.
        """
        self.is_running = False
        for _ in range(2):  # an empty volume is filled only after the controller's first request
            self.run_backup()
            self._offsite.note_record(self._record.cluster_id, self._record.epoch)
        record = replace(self._record, request=kind and ManualRequest("id", kind, snapshot), progress=RequestProgress())
        decision = decide(record, self._facts(), str(next(_UNIQUE_NUMBERS)))
        if order := decision.orders.get(0):
            self._record = decision.record
            if is_interrupted:
                return
            source = self.data if order.source == ASIDE_DATA else self._contents.get(order.source)
            increments = source.increments if source else frozenset()
            if order.merge:
                increments |= self._bucket.newest.increments
            version = DataVersion(order.epoch, (source.version.revision if source else 1) + order.bump)
            self.data, self.is_running = Data(self._record.cluster_id, version, increments), True

    def restore_file(self, exported):
        upload = replace(exported, cluster=0, version=DataVersion(0, exported.version.revision))
        name = self._snapshots.add(Path("/dev/null"), "upload", _describe(upload)).name
        self._contents[name] = upload
        self.begin_epoch(RequestKind.SNAPSHOT, name)

    def interrupt_epoch(self):
        self.begin_epoch(is_interrupted=True)

    def lose_member(self):
        self.data, self.is_running = None, False

    # Methods that stand in for `Follower` and `Downloader`

    etcd = last_complete = None

    def catch_up(self):
        return False  # the simulated bucket has no journal

    def read_count(self):
        if not self.is_running:
            raise EtcdError("no quorum")
        return replace(_describe(self.data), is_accepted=self.is_accepted)

    def fill_volume(self, stored_snapshots):
        self._save(self._bucket.data[stored_snapshots[0]])
        if not self.is_rehearsal:
            self.continued_clusters.add(stored_snapshots[0].cluster)

    def _hold(self, _etcd, _cluster):
        self.holds += 1

    def _save(self, data):
        self._contents[self._snapshots.add(Path("/dev/null"), "schedule", _describe(data)).name] = data
        if self.first_known_epoch is None:
            self.first_known_epoch = data.version.epoch

    def _upload(self, _cluster):
        previous = self._bucket.newest
        self._offsite._newest = self._offsite._newest_object = self._bucket.add(self.data, self._owner)
        if previous and self._bucket.newest is self.data and not previous.increments <= self.data.increments:
            self.overwritten.append(previous)
        return True

    def _facts(self):
        status, newest = self.status, self._snapshots.newest()
        flags = {name: status[name] for name in ("may_have_count", "has_other_history", "is_readable")}
        versions = {name: self._contents[name].version for name in self._snapshots.usable}
        backup = BackupFacts(
            versions,
            newest.name if newest else "",
            versions[newest.name] if newest else None,
            not versions,
            BucketFacts(status["last_epoch"], **flags),
        )
        member = MemberFacts(str(next(_UNIQUE_NUMBERS)), is_waiting=True, aside=self.data and self.data.version)
        return Facts({0: member}, KubernetesFacts(1, 1, "", {0: member.pod_uid}, {0: Claim("claim")}), backup=backup)


def _describe(data):
    return CountAtRevision(data.version.epoch, data.cluster, data.version.revision, 0, datetime.now(UTC))
