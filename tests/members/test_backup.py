"""The backup service with real members. Its snapshots and journal together must contain all increments."""

import json
import threading
import time
from contextlib import closing

import pytest
from aetcd.rpc import TxnRequest
from click.testing import CliRunner
from falcon.testing import TestClient

from backup.api import create_app
from backup.problems import SnapshotError
from cli.__main__ import main
from etcd import keys
from etcd.client import EtcdClient
from etcd.errors import EtcdUnavailableError
from etcd.operations import put
from member.standalone_etcd import DataOperationError, run
from service import files
from tests.app.fake_http_server import FakeHttpServer, json_answer
from tests.cli.deployed.fake_deployment import NAMESPACE, FakeDeployment, serve_backup
from tests.members.cluster import wait_until

pytestmark = pytest.mark.slow


class Writer:
    """A background writer, throttled to leave CPU time for others. `last_count` is the last total etcd confirmed."""

    def __init__(self, endpoints):
        self.last_count = 0
        self._etcd = EtcdClient(endpoints)
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._count, daemon=True)
        self._thread.start()

    def wait_for_progress(self):
        last_count = self.last_count
        wait_until(lambda: self.last_count >= last_count + 50, "the writer counts")

    def close(self):
        self._stopping.set()
        self._thread.join()
        self._etcd.close()

    def _count(self):
        while not self._stopping.wait(0.005):
            try:
                self._etcd.transact(TxnRequest(success=[put(keys.total_key(""), b"%d" % (self.last_count + 1))]))
                self.last_count += 1
            except EtcdUnavailableError:
                time.sleep(0.05)


@pytest.fixture
def writer(start_cluster):
    cluster = start_cluster()
    with closing(Writer(cluster.endpoints)) as writer:
        writer.cluster = cluster
        yield writer


def wait_until_saved(backup, writer):
    """Wait until the backup service has saved the writer's current count, and return that count."""
    count = writer.last_count
    wait_for_count(count, backup)
    return count


def wait_for_count(count, backup):
    """Wait until the journal has this count."""

    def has_count():
        try:
            return any(int(f"0{one['log'].rpartition('(')[2][:-1]}") >= count for one in backup.overview()["snapshots"])
        except SnapshotError:
            return False

    wait_until(has_count, f"backup has count {count}", timeout=30)


def test_latest_export_has_snapshot_and_journal(writer, start_backup):
    backup = start_backup(writer.cluster.endpoints)
    writer.wait_for_progress()
    wait_until_saved(backup, writer)
    snapshot = backup.take_snapshot("request")
    writer.wait_for_progress()
    count = wait_until_saved(backup, writer)
    assert backup.export("latest")["count"] >= count > snapshot.count
    assert backup.export(snapshot.name)["count"] == snapshot.count
    uploaded = backup.upload(files.read(*backup.exported.values()))
    assert (uploaded.reason, uploaded.count, uploaded.is_own) == ("upload", snapshot.count, False)
    with pytest.raises(DataOperationError, match="it is not a snapshot of etcd"):
        backup.upload(iter([b"something else"]))
    [first, *_] = backup.overview()["snapshots"]
    assert backup.overview()["end"][1] > first["revision"]
    writer.close()
    with closing(EtcdClient(writer.cluster.endpoints)) as etcd:
        etcd.transact(TxnRequest(success=[put(keys.total_key(""), b"invalid")]))
    assert backup.export("latest")["count"] == 0, "an invalid total does not prevent an export"


def test_upload_does_not_replace_journal_without_etcd(writer, start_backup):
    first = start_backup(writer.cluster.endpoints)
    wait_until_saved(first, writer)
    first.export("latest")
    first.upload(files.read(*first.exported.values()))
    writer.wait_for_progress()
    count = wait_until_saved(first, writer)
    first.close()
    writer.cluster.close()
    second = start_backup(writer.cluster.endpoints)
    wait_until(lambda: second._is_loaded.is_set(), "backup has read the volume")
    second._clean_up()
    assert second.export("latest")["count"] >= count


def test_paused_members_cause_no_gap_in_journal(writer, start_backup):
    backup = start_backup(writer.cluster.endpoints)
    wait_until_saved(backup, writer)
    for member in writer.cluster.members:
        member.pause()
        writer.wait_for_progress()
        wait_until_saved(backup, writer)
        member.resume()
        writer.cluster.wait_until_healthy()
    writer.close()
    # etcd may have applied one more write than it confirmed, if the last one timed out.
    assert backup.export("latest")["count"] in (writer.last_count, writer.last_count + 1)
    assert len(backup.overview()["snapshots"]) == 1, "the journal had no gap that needed a new snapshot"


def test_journal_switches_members_without_backoff(writer, start_backup, monkeypatch):
    backup = start_backup(writer.cluster.endpoints)
    wait_until_saved(backup, writer)
    monkeypatch.setattr("backup.follower._BACKOFF", 3600)
    for member in writer.cluster.members:
        member.kill()
        writer.wait_for_progress()
        wait_until_saved(backup, writer)
        member.start()
        writer.cluster.wait_until_healthy()


def test_failed_volume_is_used_again_after_repair(writer, start_backup, tmp_path):
    backup = start_backup(writer.cluster.endpoints)
    wait_until_saved(backup, writer)
    volume = tmp_path / "volume"
    volume.rename(tmp_path / "away")
    with pytest.raises(SnapshotError):
        backup.take_snapshot("request")
    wait_until(lambda: backup.summary.status()["problem"] is not None, "backup reports a problem with the journal")
    volume.mkdir()
    writer.wait_for_progress()
    count = wait_until_saved(backup, writer)
    assert backup.summary.status()["problem"] is None
    assert backup.export("latest")["count"] >= count


def test_export_includes_increments_of_format_1_replicas(start_cluster, start_backup):
    endpoints = start_cluster().endpoints
    with closing(EtcdClient(endpoints)) as etcd:
        etcd.transact(TxnRequest(success=[put(b"epoch", b"1"), put(b"c/base", b"40"), put(b"c/s/0a1b", b"2 9")]))
        backup = start_backup(endpoints)
        wait_for_count(42, backup)
        etcd.transact(TxnRequest(success=[put(b"c/s/0a1b", b"5 10")]))
        wait_for_count(45, backup)
    assert [one["count"] for one in backup.overview()["snapshots"]] == [42], "the journal has the rest"
    assert backup.export("latest")["count"] == 45
    assert backup.totals_in(backup.find_snapshot("latest").name) == {"": 42}


def put_totals(endpoints, totals):
    puts = [put(keys.total_key(name), str(total).encode()) for name, total in totals.items()]
    with closing(EtcdClient(endpoints)) as etcd:
        for start in range(0, len(puts), 100):
            etcd.transact(TxnRequest(success=puts[start : start + 100]))


def test_snapshot_export_and_upload_know_named_counters(start_cluster, start_backup):
    endpoints = start_cluster().endpoints
    totals = {f"customer-{number}": 2 for number in range(30_000)} | {"credit-notes": 311, "": 7}
    put_totals(endpoints, totals | {"broken": "x"})
    backup = start_backup(endpoints)
    wait_for_count(7, backup)
    snapshot = backup.take_snapshot("request")
    assert (snapshot.count, snapshot.named_counters, snapshot.named_sum) == (7, 30_002, 60_311)
    put_totals(endpoints, {"credit-notes": 351, "new": 1})
    exported = backup.export("latest")
    assert (exported["named_counters"], exported["named_sum"]) == (30_003, 60_352)
    uploaded = backup.upload(files.read(*backup.exported.values()))
    assert (uploaded.named_counters, uploaded.named_sum) == (30_003, 60_352)
    client = TestClient(create_app(backup))
    assert client.simulate_get(f"/totals/{snapshot.name}").json["totals"] == totals | {"broken": None}
    assert client.simulate_get(f"/totals/{uploaded.name}").json["totals"]["credit-notes"] == 351
    assert len(client.simulate_get("/snapshots").content) < 5000, "the controller reads this twice a second"


def test_snapshot_of_earlier_release_has_totals_without_etcd(start_cluster, start_backup, tmp_path):
    cluster = start_cluster()
    put_totals(cluster.endpoints, {"credit-notes": 311, "": 1})
    first = start_backup(cluster.endpoints)
    wait_for_count(1, first)
    first.close()
    cluster.close()
    [path] = (tmp_path / "volume").glob("snapshot-*.json")
    description = json.loads(path.read_text())
    del description["named_counters"], description["named_sum"]
    path.write_text(json.dumps(description))
    second = start_backup(cluster.endpoints)
    wait_until(second._is_loaded.is_set, "backup has read the volume")
    snapshot = second.find_snapshot("latest")
    assert (snapshot.named_counters, second.totals_in(snapshot.name)) == (None, {"credit-notes": 311, "": 1})


def test_restore_names_the_counters_that_go_back(start_cluster, start_backup, monkeypatch):
    endpoints = start_cluster().endpoints
    customers = [f"customer-{number:05}" for number in range(30_000)]
    put_totals(endpoints, dict.fromkeys(customers, 2) | {"credit-notes": 311})
    backup = start_backup(endpoints)
    wait_for_count(0, backup)
    snapshot = backup.take_snapshot("request")
    put_totals(endpoints, dict.fromkeys(customers[-1009:], 3) | {"credit-notes": 351, "added": 5})
    kube, address = FakeDeployment(), f"--endpoints={endpoints[0].host}:{endpoints[0].port}"
    kube.execute = lambda _namespace, _pod, _container, command: run([*command, address])
    for member in range(3):
        kube.add_pod("etcd", local_port=0, number=member)
    kube.add_pod("etcd-backup", serve_backup(backup))
    monkeypatch.setattr("cli.deployment.Kube", lambda *_: kube)

    hold = {"since": 1, "reason": "manual", "other_reasons": []}
    on_hold = json_answer({"hold": hold, "count_epoch": 1, "revision": 5})
    with FakeHttpServer(
        {"GET /fetch": json_answer({"value": 0}), "GET /status": on_hold, "GET /hold": on_hold}
    ) as replica:
        kube.add_pod("counter", replica.port)
        words = ["restore", snapshot.name, "--count=back", "--yes", "--context=prod", f"--namespace={NAMESPACE}"]
        result = CliRunner().invoke(main, words, catch_exceptions=False)

    assert result.stderr.splitlines()[1:15] == [
        "If increments may be lost, nothing is counted afterwards until you resume counting.",
        "The counters are rolled back to the restored totals, and all later increments are lost.",
        f"Rolling back. These counters in namespace {NAMESPACE} of context prod are ahead of the snapshot:",
        "  added             5 now,   0 in the snapshot",
        "  credit-notes    351 now, 311 in the snapshot",
        *(f"  {name}    3 now,   2 in the snapshot" for name in customers[-1009:-1001]),
        "  and 1,001 more",
    ]
    assert result.stdout.startswith("restored: epoch 2\nCurrent counters:\n  added ")
    assert result.stdout.endswith("  and 29,992 more\n")


def test_shortened_retention_is_logged_and_counted(cluster, start_backup, monkeypatch, caplog):
    backup = start_backup(cluster.endpoints)
    wait_until(lambda: backup.summary.snapshot_age() is not None, "the first snapshot")
    oldest = backup.find_snapshot("latest")
    for _ in range(2):
        backup.take_snapshot("request")

    monkeypatch.setattr("backup.snapshots.MIN_FREE_SHARE", 1)

    wait_until(lambda: f"over 75% full: deleted {oldest.name}" in caplog.text, "the warning")
    assert backup._metrics.registry.get_sample_value("backup_early_deletions_total") == 1
