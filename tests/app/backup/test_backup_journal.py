import base64
import struct
import time
import zlib
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import Mock

import pytest
from aetcd.rpc import Event, KeyValue, WatchResponse

from backup import journal as journal_files
from backup.backlog import Backlog
from backup.journal import Journal, changes_after, last_revision
from backup.legacy_log import migrate
from backup.overview import Overview


@pytest.fixture
def write(tmp_path):
    """Write these revisions to the next file of a cluster's journal."""
    journals = {}

    def write(*revisions, cluster=7, after=None):
        journal = journals.setdefault(cluster, Journal(tmp_path))
        if journal.cluster != cluster or after is not None:
            journal.begin(cluster, after or 0)
        journal.rotate()
        for revision in revisions:
            journal.write(revision, [Event(kv=KeyValue(key=b"k", value=b"%d" % revision))])
        journal.sync()
        return journal

    return write


def revisions(folder, after=0, cluster=7):
    return [revision for revision, _ in changes_after(folder, cluster, after)]


def test_revisions_are_read_across_all_files(write, tmp_path):
    assert write(1, 2).synced_revision == 2
    write(3, 5)
    assert revisions(tmp_path) == [1, 2, 3, 5]
    assert revisions(tmp_path, after=2) == [3, 5]
    assert (last_revision(tmp_path, 7, 2), last_revision(tmp_path, 7, 9), last_revision(tmp_path, 8, 4)) == (5, 9, 4)


def test_synced_revision_is_on_disk(write, tmp_path, fsync_calls):
    journal = write(1)
    journal.write(2, [])
    journal.rotate()
    journal.sync()
    assert (journal.synced_revision, len(fsync_calls)) == (2, 2)
    assert fsync_calls[1][0] == next(tmp_path.iterdir()).stat().st_ino


def test_journal_distinguishes_puts_from_deletions(tmp_path):
    journal = Journal(tmp_path)
    journal.begin(7, 0)
    journal.write(1, [Event(kv=KeyValue(key=b"a", value=b"1")), Event(type=Event.DELETE, kv=KeyValue(key=b"b"))])
    journal.sync()
    a, b, one = (base64.b64encode(text).decode() for text in (b"a", b"b", b"1"))
    assert list(changes_after(tmp_path, 7, 0)) == [(1, {a: one, b: None})]


def test_reading_stops_at_a_gap(write, tmp_path):
    write(1, 2)
    write(6, after=5)
    assert revisions(tmp_path) == [1, 2]
    assert revisions(tmp_path, after=5) == [6]


def test_unneeded_files_and_other_clusters_are_removed(write, tmp_path):
    write(1, cluster=6)
    write(1, 2)
    write(3, 4)
    write(5).remove_old(7, needed_after=3)
    assert revisions(tmp_path, cluster=6) == []
    assert revisions(tmp_path, after=2) == [3, 4, 5]
    assert revisions(tmp_path) == []


def test_concurrent_overviews_read_journal_once(tmp_path, monkeypatch):
    reads = Mock(side_effect=lambda *_: time.sleep(0.1) or [])
    monkeypatch.setattr(journal_files, "_cluster_files", reads)
    snapshots = Mock(usable={}, unusable={}, newest=lambda: Mock(epoch=1, cluster=7, revision=2))
    overview = Overview(snapshots, Journal(tmp_path), Mock(last_complete=None), Mock(), None)
    with ThreadPoolExecutor() as pool:
        assert [one["end"] for one in pool.map(lambda _: overview.describe_all(), range(2))] == [(1, 2)] * 2
    reads.assert_called_once()


def test_journal_is_readable_while_old_files_are_removed(write, tmp_path, monkeypatch):
    write(1, 2)
    write(3, 4)
    cluster_files = journal_files._cluster_files(tmp_path, 7)
    cluster_files[0][1].unlink()
    monkeypatch.setattr(journal_files, "_cluster_files", lambda *_: cluster_files)
    assert (revisions(tmp_path, after=2), revisions(tmp_path)) == ([3, 4], [])


def test_file_begun_during_cleanup_is_kept(write, tmp_path, monkeypatch):
    journal = write(1, 2)
    journal.rotate()
    list_files = journal_files._cluster_files

    def write_meanwhile(*arguments):
        files = list_files(*arguments)
        journal.write(3, [Event(kv=KeyValue(key=b"k"))])
        return files

    monkeypatch.setattr(journal_files, "_cluster_files", write_meanwhile)
    journal.remove_old(7, needed_after=0)
    monkeypatch.undo()
    journal.sync()
    assert revisions(tmp_path) == [1, 2, 3]


def test_cleanup_keeps_files_of_both_running_backups(tmp_path):
    writers = [Journal(tmp_path), Journal(tmp_path)]
    for writer in writers:
        writer.begin(7, 1)
        writer.write(2, [Event(kv=KeyValue(key=b"k"))])
    writers[0].remove_old(7, needed_after=1)
    for writer, revision in ((writers[0], 3), (writers[1], 3), (writers[1], 4)):
        writer.write(revision, [Event(kv=KeyValue(key=b"k"))])
        writer.sync()
    assert sorted(len(path.read_bytes().splitlines()) for path in tmp_path.iterdir()) == [2, 3]
    assert revisions(tmp_path, after=1) == [2, 3, 4]


def test_legacy_log_is_migrated_to_journal(tmp_path):
    content = b""
    for revision in (3, 4, 5):
        event = Event(kv=KeyValue(key=b"k", mod_revision=revision))
        payload = WatchResponse(header={"revision": revision}, events=[event]).SerializeToString()
        content += struct.pack(">IIB", len(payload), zlib.crc32(b"\2" + payload), 2) + payload
    log = tmp_path / f"log-E000001-C{7:016x}-A{2:020}-Pod-1.log"
    log.write_bytes(content[:-1])  # the last frame is cut off
    migrate(tmp_path)
    assert (revisions(tmp_path, after=2), log.exists()) == ([3, 4], False)


def test_only_synced_lines_are_uploaded(tmp_path):
    backlog = Backlog()
    journal = Journal(tmp_path, backlog)
    journal.begin(7, 1)
    journal.write(2, [])
    assert backlog.lines(7) == []

    journal.sync()
    journal.write(3, [])

    assert [revision for revision, _ in backlog.lines(7)] == [2]
    journal.rotate()  # closes the file
