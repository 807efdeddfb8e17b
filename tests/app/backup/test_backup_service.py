"""Tests of the backup service through its HTTP API, with an in-memory etcd and real files."""

import errno
import hashlib
import os
import threading
from contextlib import ExitStack, closing
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from falcon.testing import TestClient

from backup import follower, member_snapshot, service, volume_check
from backup.api import create_app
from backup.metrics import Metrics
from backup.problems import SnapshotError
from backup.service import Backup
from backup.settings import Settings
from etcd.endpoints import Endpoint
from etcd.errors import EtcdUnavailableError
from etcd.keys import EPOCH
from member import journal
from service.epochs import Epoch
from tests.waiting import wait_until


class Member:
    """A client for the in-memory etcd. Its snapshots contain only their revision number."""

    def __init__(self, store):
        self._store = store

    def __enter__(self):
        return self

    def __exit__(self, *_):
        pass

    close = __exit__

    def status(self):
        return self._store.status()

    def transact(self, request):
        return self._store.transact(request)

    def scan(self, request):
        return self._store.scan(request)

    def watch(self, start, cluster):
        return Watch(self._store, start, cluster)

    def snapshot(self):
        database = b"%512d" % self._store.revision
        return [database, hashlib.sha256(database).digest()]


class Watch:
    """A watch that yields revisions as they are written, until it is closed."""

    def __init__(self, store, start, cluster):
        self._store, self._next, self._cluster = store, start, cluster
        self._closing = threading.Event()
        self.close = self._closing.set

    def __iter__(self):
        while not self._closing.wait(0.01):
            try:
                for change in self._store.watch(self._next, self._cluster):
                    self._next = change.number + 1
                    yield change
            except EtcdUnavailableError:  # there are no more revisions yet
                pass
        raise EtcdUnavailableError("the watch was closed")


@pytest.fixture
def start(store, tmp_path, clock, monkeypatch):
    """Return a function that starts the backup service and returns a test client.

    Snapshots are due every five minutes on the fake clock, which tests advance.
    """
    for module in (follower, member_snapshot):
        monkeypatch.setattr(module, "MemberClient", lambda *_, **__: Member(store))
    monkeypatch.setattr(follower, "EtcdClient", lambda *_: Member(store))
    monkeypatch.setattr(member_snapshot, "revision_of", lambda file: int(file.read_bytes()[:512]))
    monkeypatch.setattr(service, "_LOOP_INTERVAL", 0.1)
    monkeypatch.setattr(volume_check, "_INTERVAL", 0.1)
    monkeypatch.setattr(service, "time", SimpleNamespace(monotonic=clock))
    monkeypatch.setattr("backup.snapshots.MIN_FREE_SHARE", 0)  # ignore how full this machine's disk is
    (tmp_path / "volume").mkdir()
    settings = Settings(
        pod="pod",
        pod_ip="127.0.0.1",
        etcd_endpoints=(Endpoint("etcd0", 2379),),
        snapshots_dir=tmp_path / "volume",
        scratch_dir=tmp_path / "scratch",
    )
    with ExitStack() as stack:

        def run(metrics=None):
            stack.close()  # stop the previously started service
            client = TestClient(create_app(stack.enter_context(closing(Backup(settings, metrics or Metrics())))))
            wait_until(lambda: journal_status(client))
            return client

        yield run


@pytest.fixture
def client(start):
    """A test client for a backup service that has taken its first snapshot."""
    client = start()
    wait_until(lambda: journal_status(client)["complete_at"])
    return client


@pytest.fixture
def wait_for_passes(monkeypatch):
    """Return a function that waits until the backup service has checked several times whether a snapshot is due."""
    end_of_pass = Mock()
    monkeypatch.setattr(Backup, "_verify_next", end_of_pass)

    def wait():
        enough_passes = end_of_pass.call_count + 5
        wait_until(lambda: end_of_pass.call_count >= enough_passes)

    return wait


def listed_snapshots(client):
    return client.simulate_get("/snapshots").json.get("snapshots", [])


def snapshot_reasons(client):
    return [one["reason"] for one in listed_snapshots(client)]


def journal_status(client):
    """Return the journal's status from the overview."""
    return client.simulate_get("/snapshots").json.get("log", {})


def has_all_revisions(client, store, number=-1):
    """Return whether a snapshot (by default the newest) plus the journal cover each revision exactly once."""
    content = client.simulate_get("/snapshots").json
    snapshot = content["snapshots"][number]
    lines = client.simulate_get(f"/journals/{snapshot['name']}").content.splitlines(keepends=True)
    revisions = [snapshot["revision"], *(revision for revision, _ in journal.decode(lines))]
    return revisions == [*range(revisions[0], store.revision + 1)] and content["end"] == [1, store.revision]


def test_failed_scheduled_snapshot_is_retried_after_a_minute(client, clock, monkeypatch, wait_for_passes):
    with monkeypatch.context() as failing:
        failing.setattr(member_snapshot, "download", Mock(side_effect=SnapshotError("no space")))
        clock.advance(300)
        wait_until(lambda: member_snapshot.download.called)
        wait_for_passes()
        member_snapshot.download.assert_called_once()
    clock.advance(60)
    wait_until(lambda: snapshot_reasons(client) == ["epoch", "schedule"])


def test_volume_is_measured_although_cleanup_fails(start, clock, monkeypatch):
    monkeypatch.setattr("backup.snapshots.Snapshots.remove_old", Mock(side_effect=PermissionError("read-only file")))
    client = start(metrics := Metrics())
    wait_until(lambda: snapshot_reasons(client))
    for free in (90, 10):
        monkeypatch.setattr("shutil.disk_usage", Mock(return_value=SimpleNamespace(total=100, free=free)))
        clock.advance(60)
        wait_until(lambda free=free: metrics.registry.get_sample_value("backup_volume_free_bytes") == free)
    assert metrics.registry.get_sample_value("backup_failures_total", {"what": "retention"}) == 1


def test_failed_first_snapshot_is_retried_after_a_minute(start, clock, monkeypatch, wait_for_passes):
    with monkeypatch.context() as failing:
        failing.setattr(member_snapshot, "download", Mock(side_effect=SnapshotError("no space")))
        client = start()
        wait_until(lambda: member_snapshot.download.called)
        wait_for_passes()
        member_snapshot.download.assert_called_once()
    clock.advance(60)
    wait_until(lambda: snapshot_reasons(client) == ["epoch"])


def test_failed_snapshot_does_not_delay_new_epoch_snapshot(client, clock, store, monkeypatch):
    with monkeypatch.context() as failing:
        failing.setattr(member_snapshot, "download", Mock(side_effect=SnapshotError("no space")))
        clock.advance(300)
        wait_until(lambda: journal_status(client) and member_snapshot.download.called)
    store.is_down = True
    store.put(EPOCH, Epoch(2, 2).encode())
    store.restore(store.snapshot())
    store.is_down = False
    wait_until(lambda: snapshot_reasons(client) == ["epoch", "epoch"])


@pytest.mark.parametrize("reason", ["request", "down", "stop"])
def test_client_request_takes_a_snapshot(client, reason):
    answer = client.simulate_post("/snapshots", params={"reason": reason, "leader": "etcd0"})
    assert answer.status_code == 201
    newest = listed_snapshots(client)[-1]
    assert (answer.json["name"], reason) == (newest["name"], newest["reason"])


def test_old_snapshots_are_deleted_with_their_journal(client, clock, store, tmp_path):
    for _ in range(14):
        store.put(b"n/", b"1")
        wait_until(lambda: client.simulate_post("/snapshots").json["revision"] == store.revision)
    [first, needed, *_] = listed_snapshots(client)
    client.simulate_get("/snapshots", params={"needed": needed["name"]})
    before = {*(tmp_path / "volume").iterdir()}
    clock.advance(60)
    wait_until(lambda: {path.name[:7] for path in before if not path.exists()} == {"snapsho", "journal"})
    assert len(listed_snapshots(client)) == 12 + 1
    assert (listed_snapshots(client)[0], first in listed_snapshots(client)) == (needed, False)
    wait_until(lambda: has_all_revisions(client, store, -3))  # the newest two snapshots may turn out to be damaged


def test_file_is_sent_whole_or_in_ranges(client):
    path = f"/files/{listed_snapshots(client)[0]['name']}"
    whole = client.simulate_get(path)
    assert whole.headers["X-Sha256"] == hashlib.sha256(whole.content).hexdigest()
    parts = [client.simulate_get(path, headers={"Range": f"bytes={at}-{at + 99}"}).content for at in range(0, 544, 100)]
    assert b"".join(parts) == whole.content


def test_full_volume_is_reported_until_space_is_freed(client, clock, store, monkeypatch):
    with monkeypatch.context() as full:
        full.setattr(os, "fsync", Mock(side_effect=OSError(errno.ENOSPC, "No space left on device")))
        answer = client.simulate_post("/snapshots")
        assert (answer.status_code, "No space left" in answer.text) == (503, True)
        clock.advance(300)
        wait_until(lambda: store.put(b"n/", b"1") or "No space left" in str(journal_status(client)["problem"]))
    clock.advance(60)
    wait_until(lambda: len(snapshot_reasons(client)) > 1 and has_all_revisions(client, store))


def test_overview_reports_hanging_volume(client, store, monkeypatch, tmp_path):
    monkeypatch.setattr(volume_check, "_MAX_DURATION", 0.1)
    check_file = tmp_path / "volume" / "volume-check"
    check_file.unlink(missing_ok=True)
    wait_until(check_file.exists)  # a check that started earlier may still use the long timeout
    is_working = threading.Event()
    with monkeypatch.context() as hung:
        hung.setattr(os, "fsync", lambda _: is_working.wait())
        store.put(b"n/", b"1")
        wait_until(lambda: journal_status(client)["lag_seconds"] > 1)
        wait_until(lambda: "has not responded" in str(journal_status(client)["problem"]))
        assert snapshot_reasons(client) == ["epoch"]
    is_working.set()
    wait_until(lambda: has_all_revisions(client, store) and not journal_status(client)["problem"])


def test_journal_has_no_gap_after_etcd_outage(client, store):
    store.put(b"c/", b"1st")  # an invalid value, as after a manual edit
    wait_until(lambda: has_all_revisions(client, store))
    for revision in range(5):
        store.put(b"n/", b"%d" % revision)
    wait_until(lambda: has_all_revisions(client, store))
    store.is_down = True
    wait_until(lambda: journal_status(client)["problem"])
    store.put(b"n/", b"9,0")  # invalid, too
    store.compact()
    store.is_down = False
    wait_until(lambda: snapshot_reasons(client) == ["epoch", "log"])
    store.put(b"n/", b"10")
    wait_until(lambda: has_all_revisions(client, store))


def test_restarted_backup_verifies_previous_snapshots(client, start, store, tmp_path):
    damaged, valid = (client.simulate_post("/snapshots").json["name"] for _ in range(2))
    (tmp_path / "volume" / f"{damaged}.db").write_bytes(bytes(544))
    store.put(b"n/", b"1")
    restarted = start()
    wait_until(lambda: snapshot_reasons(restarted)[-1] == "log" and has_all_revisions(restarted, store))
    wait_until(lambda: {one["name"]: one["proven"] for one in listed_snapshots(restarted)}.get(valid) == "yes")
    wait_until(lambda: damaged not in {one["name"] for one in listed_snapshots(restarted)})
    [passed_over] = restarted.simulate_get("/snapshots").json["passed_over"]
    assert passed_over.startswith(f"{damaged}: its sha256 is")


def test_journal_without_base_snapshot_is_a_problem(start, monkeypatch):
    monkeypatch.setattr(member_snapshot, "download", Mock(side_effect=SnapshotError("an alarm is active")))
    client = start()
    wait_until(lambda: journal_status(client)["problem"] == "an alarm is active")
    assert journal_status(client)["lag_seconds"] is None


def test_long_journal_causes_one_early_snapshot(client, store, wait_for_passes, monkeypatch):
    monkeypatch.setattr(service, "_MIN_LONG_JOURNAL", 1000)
    store.put(b"n/", b"1")
    wait_for_passes()
    assert snapshot_reasons(client) == ["epoch"]
    store.put(b"n/", b"1" * 1000)
    wait_until(lambda: len(listed_snapshots(client)) == 2)
    wait_for_passes()
    assert snapshot_reasons(client) == ["epoch", "schedule"]
