"""A takeover in epoch 2, whose count epoch began at the time 1000. The other deployment is in epoch 1."""

import base64
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from backup.count_at_revision import CountAtRevision
from backup.offsite.bucket import StoredPiece, StoredSnapshot
from backup.offsite.takeover import Takeover
from member import journal
from member.messages import DataVersion

CURRENT = CountAtRevision(epoch=2, cluster=2, revision=0, count=0, as_of=datetime.now(UTC), count_epoch=1000)
STOP_TIME = 18


def encode(text):
    return text and base64.b64encode(text.encode()).decode()


class Bucket:
    def __init__(self):
        self.stored_snapshots, self.contents, self.reads = [], {}, 0

    def add_snapshot(self, taken_at, epoch=1):
        version, time = DataVersion(epoch, len(self.contents)), datetime.fromtimestamp(taken_at, UTC)
        self.stored_snapshots.insert(0, StoredSnapshot("", version, epoch, time, "owner"))

    def add_piece(self, uploaded_at, changes, epoch=1):
        revision = len(self.contents) + 1
        piece = StoredPiece(str(revision), DataVersion(epoch, revision), epoch, uploaded_at)
        self.contents[piece] = journal.encode(revision, {encode(key): encode(value) for key, value in changes.items()})

    def snapshots(self, since):
        return [each for each in self.stored_snapshots if each.version >= since]

    def pieces(self, after):
        return sorted((each for each in self.contents if each.version > after), key=lambda each: each.version)

    def read(self, name):
        self.reads += 1
        return [content for piece, content in self.contents.items() if piece.name == name]


@pytest.fixture
def bucket(store, clock, monkeypatch):
    monkeypatch.setattr("backup.offsite.takeover.time", SimpleNamespace(monotonic=clock))
    store.put(b"n/orders", b"10")
    bucket = Bucket()
    bucket.add_snapshot(taken_at=100)
    return bucket


def check(takeover, newest=None):
    takeover.check(CURRENT, newest)
    return takeover.status()["is_complete"], takeover.status()["counted_until"]


@pytest.mark.parametrize(
    ("pieces", "counted_until"),
    [
        pytest.param([], None, id="no journal"),
        pytest.param([(900, {"n/orders": "10"})], None, id="in the data"),
        pytest.param([(900, {"n/orders": "10"}), (1100, {"ages": "0", "w/a": ""})], None, id="idle"),
        pytest.param([(900, {"n/old": "5"}), (950, {"n/old": None})], None, id="deleted"),
        pytest.param([(950, {"n/orders": "11"}), (1100, {"ages": "0"})], 950, id="during the restore"),
        pytest.param([(950, {"n/new": "1"})], 950, id="new counter"),
        pytest.param([(1050, {"n/orders": "8"}), (1100, {"n/orders": "9"})], 1100, id="covered by a raise"),
    ],
)
def test_only_increments_after_the_data_count(bucket, store, pieces, counted_until):
    for piece in pieces:
        bucket.add_piece(*piece)
    bucket.add_snapshot(taken_at=1200)
    bucket.add_snapshot(taken_at=990, epoch=2)
    bucket.add_piece(1300, {"n/orders": "50"}, epoch=2)

    assert check(Takeover(bucket, store, CURRENT, STOP_TIME))[1] == counted_until


@pytest.mark.parametrize("first_object", ["piece", "snapshot"])
def test_wait_begins_with_first_own_object(bucket, store, clock, first_object):
    takeover = Takeover(bucket, store, CURRENT, STOP_TIME)
    check(takeover)
    clock.advance(600)
    assert check(takeover, bucket.stored_snapshots[0]) == (False, None)

    if first_object == "piece":
        bucket.add_piece(1600, {"resumed": "takeover"}, epoch=2)
    else:
        bucket.add_snapshot(taken_at=1600, epoch=2)

    for seconds, is_complete in ((0, False), (STOP_TIME - 1, False), (1, True)):
        clock.advance(seconds)
        assert check(takeover, bucket.stored_snapshots[0]) == (is_complete, None)


def test_each_increment_restarts_the_wait(bucket, store, clock):
    takeover = Takeover(bucket, store, CURRENT, STOP_TIME)
    bucket.add_piece(1010, {"resumed": "takeover"}, epoch=2)
    check(takeover)
    clock.advance(STOP_TIME)
    bucket.add_piece(1028, {"n/orders": "11"})
    assert check(takeover) == (False, 1028)

    clock.advance(STOP_TIME)

    assert (check(takeover), bucket.reads) == ((True, 1028), 1)
