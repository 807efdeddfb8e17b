"""Takeovers from `Offsite` to its status, on a fake clock. The bucket and the two deployments' etcds are in memory."""

import threading
from contextlib import suppress
from datetime import UTC, datetime
from types import SimpleNamespace
from unittest.mock import patch

import pytest
from aetcd.rpc import Event, KeyValue

from backup.backlog import Backlog
from backup.count_at_revision import read_count, read_totals
from backup.journal import encode_revision
from backup.offsite import offsite
from backup.offsite.bucket import Bucket, StoredPiece, StoredSnapshot
from backup.offsite.errors import OffsiteError, Reason
from backup.offsite.takeover import MAX_NAMED
from backup.snapshots import Snapshots
from etcd import keys
from member.messages import DataVersion
from service.epochs import REVISION_BUMP, Epoch
from service.holds import parse_acceptance
from tests.app.counter.in_memory_etcd import InMemoryEtcd

OWNER = "numbers/prod"


class InMemoryBucket:
    """Stands in for `Bucket` and `Downloader`. Its clock is years behind, and never moves."""

    url = "s3://numbers"
    newest_object = Bucket.newest_object

    def __init__(self):
        self.totals, self.lines, self.downloads, self.failing_cluster = {}, {}, 0, None

    def snapshots(self, since):
        return sorted((each for each in self.totals if each.version >= since), key=lambda each: each.version)[::-1]

    def pieces(self, after):
        return iter(sorted((each for each in self.lines if each.version > after), key=lambda each: each.version))

    def read(self, name):
        self.downloads += 1
        return [lines for piece, lines in self.lines.items() if piece.name == name]

    def read_snapshot(self, stored_snapshots):
        self.downloads += 1
        return stored_snapshots[0], self.totals[stored_snapshots[0]]

    def add_piece(self, version, cluster, lines):
        if cluster == self.failing_cluster:
            self.failing_cluster = None
            raise OffsiteError(Reason.NO_ANSWER, "503")
        self.lines[StoredPiece(str(len(self.lines)), version, cluster, uploaded_at=100.0)] = lines


class Deployment:
    """A real `Offsite`, for which this class stands in as the `Follower`."""

    def __init__(self, folder, bucket, epoch, totals):
        folder.mkdir()
        self.etcd, self._bucket, self._epoch, self._snapshots = InMemoryEtcd(), bucket, epoch, Snapshots(folder)
        self.etcd.put(keys.EPOCH, Epoch(epoch, 1000 * epoch).encode())
        self.etcd.restore(self.etcd.snapshot(), (epoch - 1) * REVISION_BUMP)
        self.etcd.cluster = epoch
        self.etcd.put(keys.RESUMED, b"0 1000")
        for name, total in totals.items():
            self.etcd.put(keys.total_key(name), b"%d" % total)
        self.restart_backup()

    def restart_backup(self):
        self._backlog = Backlog()
        self._backlog.begin(self.etcd.cluster, self.etcd.revision)
        settings = SimpleNamespace(offsite_owner=OWNER, offsite_former_owner="", offsite_read_only=False)
        vars(settings).update(holds_after_loss=True, namespace="", offsite_namespace="")
        with patch.multiple(offsite, Bucket=lambda _: self._bucket, Downloader=lambda *_: self._bucket):
            problems = SimpleNamespace(of=lambda _: None)
            self.offsite = offsite.Offsite(
                settings, self._snapshots, threading.Lock(), None, self, self._backlog, problems
            )
        self.offsite._upload_snapshot_if_due = lambda _: True

    @property
    def is_on_hold(self):
        return parse_acceptance(self.etcd.values[keys.RESUMED]).hold_in(self.read_count().count_epoch) is not None

    @property
    def takeover(self):
        return self.offsite.status()["takeover"]

    def write(self, key, value):
        self.etcd.delete(key) if value is None else self.etcd.put(key, value)
        event = Event(type=Event.DELETE if value is None else Event.PUT, kv=KeyValue(key=key, value=value))
        self._backlog.add(self.etcd.revision, encode_revision(self.etcd.revision, [event]))

    def set_totals(self, **totals):
        for name, total in totals.items():
            self.write(keys.total_key(name), total and b"%d" % total)

    def begin_takeover(self):
        self.write(keys.RESUMED, b"1 %d takeover" % self.read_count().count_epoch)

    def take_snapshot(self):
        """Return a function that uploads the snapshot."""
        version, totals = DataVersion(self._epoch, self.etcd.revision), dict(read_totals(self.etcd, 0))
        stored = StoredSnapshot("", version, self.etcd.cluster, datetime.fromtimestamp(100, UTC), OWNER)
        return lambda: self._bucket.totals.update({stored: totals})

    def run_backup(self):
        """Run one iteration of each thread."""
        self.catch_up()
        for work in (self.offsite._exchange_snapshots, self.offsite._exchange_journal):
            with suppress(OffsiteError):
                work()

    def read_count(self):
        return read_count(self.etcd)

    def catch_up(self):
        self._backlog.note_synced(self.etcd.revision)
        self.last_complete = self.read_count()
        return True


@pytest.fixture
def bucket(clock, monkeypatch):
    for module in ("offsite", "takeover"):
        monkeypatch.setattr(f"backup.offsite.{module}.time", SimpleNamespace(monotonic=clock))
    return InMemoryBucket()


@pytest.fixture
def old(bucket, tmp_path):
    old = Deployment(tmp_path / "old", bucket, 1, {"orders": 5, "invoices": 10, "deleted": 3})
    old.take_snapshot()()
    old.set_totals(orders=10, deleted=None)
    old.run_backup()
    return old


@pytest.fixture
def new(old, bucket, tmp_path):
    """Return a deployment that has continued from the bucket. Its backup service has checked nothing yet."""
    return Deployment(tmp_path / "new", bucket, 2, {"orders": 10, "invoices": 10})


@pytest.fixture
def take_over(old, new, clock):
    """Return a function that runs a takeover, and returns whether `old` has counted, and the totals that `new` lacks.

    The function's argument is called before each iteration of the old backup service.
    """

    def take_over(before_old=lambda: None):
        new.begin_takeover()
        for _ in range(30):
            new.run_backup()
            if new.takeover["is_complete"]:
                assert old.is_on_hold
                return new.takeover["counted_until"] is not None, new.takeover["behind"]
            clock.advance(offsite.INTERVAL)
            before_old()
            old.run_backup()
        pytest.fail("the takeover does not end")

    return take_over


def test_ordinary_recovery_reads_each_object_once(old, new, bucket, take_over):
    new.set_totals(orders=12)

    assert (take_over(), bucket.downloads) == ((False, {}), 2)
    assert (old.offsite.status()["is_writer"], new.offsite.status()["is_writer"]) == (False, True)


def test_bucket_is_compared_before_resume(old, new, clock):
    old.set_totals(orders=11)
    old.run_backup()
    for _ in range(2):
        clock.advance(600)
        new.run_backup()
        old.run_backup()

    assert (new.takeover["behind"], new.takeover["is_complete"]) == ({"orders": 11}, False)
    assert (new.offsite.status()["is_writer"], old.is_on_hold) == (False, False)


def test_idle_deployment_has_not_counted(old, take_over):
    def stay_idle():
        if not old.is_on_hold:
            old.write(keys.AGES, b"0")
            old.take_snapshot()()

    assert take_over(stay_idle) == (False, {})


def test_every_counter_is_compared(old, new, take_over):
    new.set_totals(invoices=1000)
    old.set_totals(orders=11, refunds=1, invoices=11)
    old.run_backup()

    assert take_over() == (True, {"orders": 11, "refunds": 1})


@pytest.mark.parametrize("is_watched", [True, False])
def test_increments_in_a_snapshot_are_seen(old, new, take_over, is_watched):
    if is_watched:
        new.run_backup()
    old.set_totals(orders=13)
    old.restart_backup()
    old.take_snapshot()()
    old.run_backup()

    assert take_over() == (True, {"orders": 13})


def test_late_snapshot_adds_to_newer_pieces(old, new, take_over):
    old.set_totals(orders=13, invoices=11)
    old.restart_backup()
    upload = old.take_snapshot()
    old.set_totals(invoices=12)
    old.run_backup()
    new.run_backup()
    upload()

    assert take_over() == (True, {"orders": 13, "invoices": 12})


@pytest.mark.parametrize("is_raised_first", [True, False])
def test_raise_does_not_hide_a_counting_deployment(old, new, take_over, is_raised_first):
    new.set_totals(orders=1000 if is_raised_first else 10)
    new.run_backup()
    old.set_totals(orders=11)
    old.run_backup()
    new.run_backup()
    new.set_totals(orders=1000)

    assert take_over() == (True, {})


@pytest.mark.parametrize("fails_once", [False, True])
@pytest.mark.parametrize("iterations_since_check", range(4))
def test_increment_just_before_the_hold_is_seen(old, bucket, clock, take_over, iterations_since_check, fails_once):
    def count_if_check_is_due():
        if clock() >= old.offsite._next_check and not old.is_on_hold:
            old.set_totals(orders=11)
            bucket.failing_cluster = old.etcd.cluster if fails_once else None

    for _ in range(iterations_since_check):
        clock.advance(offsite.INTERVAL)
        old.run_backup()

    assert take_over(count_if_check_is_due) == (True, {"orders": 11})


def test_each_increment_restarts_the_wait(old, clock, take_over):
    """A large upload delays the old deployment's check."""
    old.offsite._next_check, totals = clock() + 2 * offsite.STOP_TIME, []

    def count():
        if not old.is_on_hold:
            totals.append(11 + len(totals))
            old.set_totals(orders=totals[-1])

    assert take_over(count) == (True, {"orders": totals[-1]})


def test_last_increments_are_uploaded_only_once(old, bucket, take_over):
    take_over()
    pieces = len(bucket.lines)
    old.set_totals(orders=50)
    old.run_backup()

    assert len(bucket.lines) == pieces


def test_next_count_epoch_has_its_own_takeover(new, take_over):
    take_over()
    new.write(keys.EPOCH, Epoch(2, 3000).encode())
    new.begin_takeover()
    new.run_backup()

    assert (new.takeover["count_epoch"], new.takeover["is_complete"]) == (3000, False)


def test_status_names_only_the_first_counters(old, new):
    old.set_totals(**{f"shop-{number:02}": 1 for number in range(50)})
    old.run_backup()
    new.run_backup()

    assert [*new.takeover["behind"]] == [f"shop-{number:02}" for number in range(MAX_NAMED)]
    assert new.takeover["behind_count"] == 50
