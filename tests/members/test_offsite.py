"""The backup service's uploads to a bucket and its recovery from one, with a real etcd and a real S3 server."""

import base64
import math
import secrets
import shutil
import socket
import time
from contextlib import closing, suppress
from datetime import timedelta

import pytest
from aetcd.rpc import RangeRequest, TxnRequest
from obstore.store import S3Store
from prometheus_client import generate_latest

from backup import backlog
from backup.offsite import offsite
from backup.problems import SnapshotError
from etcd import keys
from etcd.client import EtcdClient
from etcd.endpoints import Endpoint
from etcd.operations import delete, put
from local.garage import BUCKET, REGION
from member import journal
from service.epochs import View, parse_epoch
from service.holds import HoldReason, parse_acceptance
from tests.members.bucket_proxy import bucket_proxy
from tests.members.cluster import TIMEOUT, wait_until
from tests.monitoring.promtool import alert_errors
from tests.ports import unused_ports

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def end_hold(cluster):
    """End any hold after all backup services have stopped, because other tests count in the same cluster."""
    yield
    with closing(EtcdClient(cluster.endpoints)) as etcd:
        etcd.transact(TxnRequest(success=[delete(keys.RESUMED)]))


@pytest.fixture
def objects(garage):
    """Return an S3 client for the objects of the deployment under test."""
    return garage.client("prod")


@pytest.fixture
def start(start_backup, garage, monkeypatch):
    """Return a function that starts a backup service with a bucket.

    By default, the service has a new volume, its etcd is unreachable, and there is no record.
    """
    monkeypatch.setattr(offsite, "INTERVAL", 0.1)
    monkeypatch.setattr(offsite, "CHECK_INTERVAL", 0.3)
    monkeypatch.setattr(offsite, "RETRY_INTERVAL", 0.3)
    monkeypatch.setattr(offsite, "MAX_STARTUP_WAIT", 600)
    monkeypatch.setattr("etcd.client.CALL_TIMEOUT", 5.0)

    def start(endpoints=(), volume="", *, has_controller=True, **changes):
        settings = {
            "offsite_url": f"s3://{BUCKET}/prod",
            "offsite_endpoint": garage.endpoint,
            "offsite_region": REGION,
            "offsite_access_key_id": garage.access_key_id,
            "offsite_secret_access_key": garage.secret_access_key,
            "offsite_owner": "numbers/prod",
            "namespace": "prod",
            "offsite_namespace": "prod",
        }
        endpoints = endpoints or [Endpoint("127.0.0.1", next(unused_ports()))]
        backup = start_backup(endpoints, volume or secrets.token_hex(4), **settings | changes)
        assert backup._is_loaded.wait(TIMEOUT)
        if has_controller:
            backup.note_record(cluster=0, epoch=0)
        return backup

    return start


class Running:
    """A deployment that counts, and has a bucket. Its cluster is shared, so other tests' counters are ignored."""

    def __init__(self, cluster, start):
        self.endpoints = cluster.endpoints
        self.etcd = EtcdClient(cluster.endpoints)
        self.prefix = f"{secrets.token_hex(4)}."
        self.backup = start(cluster.endpoints, "running")

    def write(self, **totals):
        puts = [put(keys.total_key(self.prefix + name), b"%d" % total) for name, total in totals.items()]
        return self.etcd.transact(TxnRequest(success=puts)).header.revision

    def count(self, **totals):
        """Write totals, and wait until the bucket has them."""
        self.write(**totals)
        wait_until_copied(self.backup)

    def totals_in(self, backup):
        """Return the totals that a new epoch would restore from a backup service's volume."""
        return self.own_totals(backup.totals_in("latest"))

    def own_totals(self, totals):
        return {name.removeprefix(self.prefix): total for name, total in totals.items() if name.startswith(self.prefix)}

    def hold_reason(self):
        """Return the reason with which a backup service has put counting on hold, or None if none has."""
        pairs = self.etcd.read(RangeRequest(key=keys.RESUMED)).kvs
        return next(iter(parse_acceptance(pairs[0].value).marks), None) if pairs else None

    def close(self):
        self.etcd.close()


@pytest.fixture
def running(cluster, start):
    with closing(Running(cluster, start)) as deployment:
        deployment.count(invoices=1, orders=1)
        yield deployment


def bucket_of(backup):
    return backup.summary.status()["offsite"]


def wait_until_copied(backup):
    """Wait until the bucket has all that was written before this call."""
    called_at = time.monotonic()

    def is_copied():
        age = bucket_of(backup)["age"]
        return age is not None and age < time.monotonic() - called_at - 0.01

    wait_until(is_copied, "the bucket has everything")


def wait_for_problem(backup, reason):
    wait_until(lambda: (bucket_of(backup)["problem"] or "").startswith(reason), f"backup reports {reason}")
    return bucket_of(backup)["problem"]


def wait_until_filled(backup):
    """Wait until the backup service has a snapshot, and return the overview that the controller then gets."""
    overviews = []

    def is_filled():
        with suppress(SnapshotError):
            overviews.append(backup.overview())
            return overviews[-1]["newest"] and not overviews[-1]["offsite"]["is_awaited"]

    wait_until(is_filled, "backup has filled its volume")
    return overviews[-1]


def assert_no_epoch_begins_empty(backup):
    overview = backup.summary.describe_all()
    assert overview["snapshots"] == []
    assert overview["offsite"]["may_have_count"]


def changes_after_snapshot(backup):
    lines = backup.journal_after(backup.find_snapshot("latest"))
    return {
        base64.b64decode(key): base64.b64decode(value or "")
        for _, changes in journal.decode(lines)
        for key, value in changes.items()
    }


def names(objects, folder):
    return [each["path"] for each in objects.list(folder).collect()]


def upload_another_snapshot(running, objects, monkeypatch):
    """Take a snapshot, and force its upload by treating the bucket's snapshot as expired until the upload is done."""
    revision = running.backup.take_snapshot("request").revision
    with monkeypatch.context() as patch:
        patch.setattr(offsite, "SNAPSHOT_LIFETIME", timedelta())
        wait_until(lambda: f"-R{revision:020}-" in names(objects, "snapshots")[-1], "the snapshot is uploaded")


def flip_a_byte(objects, name):
    content = bytearray(objects.get(name).bytes())
    content[len(content) // 2] ^= 1
    objects.put(name, bytes(content))


def metric(backup, name):
    [sample] = [
        sample for family in backup._metrics.registry.collect() for sample in family.samples if sample.name == name
    ]
    return sample


def test_empty_volume_gets_snapshot_and_journal(running, start):
    running.count(invoices=2)
    running.count(invoices=3, refunds=1)
    revision = running.write(orders=7)
    wait_until_copied(running.backup)
    running.backup.close()

    backup = start()
    overview = wait_until_filled(backup)

    assert running.totals_in(backup) == {"invoices": 3, "orders": 7, "refunds": 1}
    assert overview["end"] == (overview["offsite"]["last_epoch"], revision)
    assert overview["offsite"]["problem"] is None


def test_only_an_empty_bucket_allows_an_empty_epoch(start):
    backup = start()
    wait_until(lambda: not bucket_of(backup)["may_have_count"], "backup has read the bucket")
    assert backup.overview()["snapshots"] == []


@pytest.mark.parametrize("is_counting", [False, True], ids=["starting", "counting"])
def test_copy_in_another_namespace_avoids_the_bucket(running, start, objects, is_counting):
    running.backup.close()
    before = objects.list().collect()

    copy = start(running.endpoints if is_counting else (), namespace="staging", offsite_namespace="prod")
    running.write(invoices=90_000)

    problem = wait_for_problem(copy, "another stack owns the bucket")
    assert "in the namespace prod, but run in staging" in problem
    with pytest.raises(SnapshotError, match="render a stack of its own"):
        copy.totals_in_bucket()
    if is_counting:
        copy.take_snapshot("request")
    else:
        assert_no_epoch_begins_empty(copy)
    copy.close()
    assert objects.list().collect() == before


def test_old_copy_of_volume_gets_newer_journal(running, start, tmp_path):
    shutil.copytree(tmp_path / "running", tmp_path / "restored")
    running.count(invoices=500)
    running.backup.close()

    backup = start(volume="restored")
    wait_until_filled(backup)

    assert running.totals_in(backup) == {"invoices": 500, "orders": 1}


def test_idle_deployment_adds_snapshots_and_changes_nothing(running, objects, monkeypatch):
    before = objects.list().collect()
    snapshot_count = len(names(objects, "snapshots"))
    monkeypatch.setattr(offsite, "SNAPSHOT_LIFETIME", timedelta(seconds=1))
    monkeypatch.setattr("backup.service._MAX_AGE_FOR_BUCKET", timedelta())

    wait_until(lambda: len(names(objects, "snapshots")) >= snapshot_count + 2, "more snapshots are uploaded")

    after = objects.list().collect()
    assert [each for each in before if each not in after] == []


def test_damaged_newest_snapshot_loses_nothing(running, start, objects, monkeypatch, caplog):
    running.count(invoices=2)
    upload_another_snapshot(running, objects, monkeypatch)
    running.count(orders=2)
    running.backup.close()
    newest = names(objects, "snapshots")[-1].partition("-C")[0]
    for name in names(objects, "snapshots"):
        if name.startswith(newest):
            flip_a_byte(objects, name)

    backup = start()
    wait_until_filled(backup)

    assert running.totals_in(backup) == {"invoices": 2, "orders": 2}
    assert f"can't use s3://numbers/prod/{newest}" in caplog.text


@pytest.mark.parametrize("spoil", [S3Store.delete, flip_a_byte])
def test_journal_is_used_beyond_a_gap(running, start, objects, spoil, caplog):
    lost_revision = running.write(invoices=2, orders=2)
    wait_until_copied(running.backup)
    running.count(invoices=3)
    running.backup.close()
    spoil(objects, next(name for name in names(objects, "journal") if f"-R{lost_revision:020}-" in name))

    backup = start()
    wait_until_filled(backup)

    assert running.totals_in(backup) == {"invoices": 3, "orders": 1}
    assert f"lacks the revisions {lost_revision} to {lost_revision}" in caplog.text
    # The empty view makes surviving replicas merge everything that they remember, and begin a new count epoch.
    assert parse_epoch(changes_after_snapshot(backup)[keys.EPOCH]).restored_view == View()


@pytest.mark.parametrize(("spoil", "detail"), [(flip_a_byte, "are damaged"), (S3Store.delete, "only a journal")])
def test_bucket_without_usable_snapshot_is_not_empty(running, start, objects, spoil, detail):
    running.count(invoices=2)
    running.backup.close()
    for name in names(objects, "snapshots"):
        spoil(objects, name)

    backup = start()

    assert detail in wait_for_problem(backup, "the bucket has no usable snapshot")
    assert_no_epoch_begins_empty(backup)


@pytest.mark.parametrize(
    ("mistake", "reason", "detail"),
    [
        ({"offsite_secret_access_key": "0" * 64}, "the keys are refused", "Invalid signature"),
        ({"offsite_url": "s3://figures/prod"}, "the bucket does not exist", "Create it, or correct offsiteUrl"),
        ({"offsite_region": "us-east-1"}, "the bucket refuses a request", "Check offsiteRegion"),
    ],
)
def test_wrong_setting_is_named_and_begins_nothing(start, mistake, reason, detail, monkeypatch):
    backup = start(**mistake)

    problem = wait_for_problem(backup, reason)

    assert detail in problem
    assert metric(backup, "backup_offsite_problem").labels == {"reason": reason}
    assert backup.overview()["offsite"]["is_awaited"]
    monkeypatch.setattr(offsite, "MAX_STARTUP_WAIT", 0)
    assert not backup.overview()["offsite"]["is_awaited"]
    assert_no_epoch_begins_empty(backup)


def test_volume_is_filled_when_bucket_is_back(running, start, garage):
    running.backup.close()
    garage.stop()
    backup = start()
    assert "Connection refused" in wait_for_problem(backup, "the bucket does not answer")
    assert_no_epoch_begins_empty(backup)

    garage.start()

    wait_until_filled(backup)
    assert running.totals_in(backup) == {"invoices": 1, "orders": 1}


@pytest.mark.parametrize("backlog_bytes", [backlog.MAX_BYTES, 1], ids=["short absence", "long absence"])
def test_backup_catches_up_when_bucket_is_back(running, start, garage, monkeypatch, backlog_bytes, caplog):
    garage.stop()
    with monkeypatch.context() as patch:
        patch.setattr(backlog, "MAX_BYTES", backlog_bytes)
        revision = running.write(orders=2)
        wait_until(lambda: running.backup.overview()["log"]["complete_to"] >= revision, "the journal has it")
    wait_for_problem(running.backup, "the bucket does not answer")
    running.write(invoices=2)
    garage.start()
    wait_until_copied(running.backup)
    wait_until(lambda: bucket_of(running.backup)["problem"] is None, "the problem ends")
    running.backup.close()

    backup = start()
    wait_until_filled(backup)

    assert running.totals_in(backup) == {"invoices": 2, "orders": 2}
    assert "lacks the revisions" not in caplog.text


def test_full_bucket_is_reported_with_growing_age(running, garage):
    garage.run("bucket", "set-quotas", BUCKET, "--max-objects=1")
    running.write(invoices=2)

    wait_for_problem(running.backup, "the bucket is full")

    wait_until(lambda: metric(running.backup, "backup_offsite_age_seconds").value > 1, "the age grows")
    assert metric(running.backup, "backup_offsite_problem").labels == {"reason": "the bucket is full"}


def test_hanging_bucket_delays_no_local_backup(cluster, start):
    with socket.create_server(("127.0.0.1", 0)) as server, closing(EtcdClient(cluster.endpoints)) as etcd:
        server.settimeout(60)
        backup = start(cluster.endpoints, offsite_endpoint=f"http://127.0.0.1:{server.getsockname()[1]}")
        with server.accept()[0]:  # the backup service's request gets no response
            revision = etcd.transact(TxnRequest(success=[put(keys.total_key("hanging"), b"1")])).header.revision
            wait_until(lambda: backup.overview()["log"]["complete_to"] >= revision, "the journal has it")
            assert backup.take_snapshot("request").revision >= revision
            assert (bucket_of(backup)["age"], bucket_of(backup)["problem"]) == (None, None)  # still waiting


def test_other_stack_neither_continues_nor_writes(running, start, objects):
    running.backup.close()
    before = objects.list().collect()

    waiting, counting = (start(etcd, offsite_owner="numbers/staging") for etcd in ((), running.endpoints))

    for backup in (waiting, counting):
        assert "offsiteFormerOwner numbers/prod" in wait_for_problem(backup, "another stack owns the bucket")
    assert_no_epoch_begins_empty(waiting)
    revision = running.write(invoices=2)
    wait_until(lambda: counting.overview()["log"]["complete_to"] >= revision, "the journal has it")
    counting._offsite._exchange_journal()
    assert objects.list().collect() == before


def test_takeover_continues_and_stops_former_owner(running, start):
    takeover = {"offsite_owner": "numbers/new", "offsite_former_owner": "numbers/prod"}
    backup = start(**takeover)
    wait_until_filled(backup)
    assert running.totals_in(backup) == {"invoices": 1, "orders": 1}

    wait_until_copied(start(running.endpoints, **takeover))

    assert "has the count of numbers/new" in wait_for_problem(running.backup, "another stack owns the bucket")


# The first objects of another history.
OTHER_SNAPSHOT = f"snapshots/E000009-R{1:020}-C{1:016x}-20300101T000000Z-00/numbers/prod.db"
OTHER_PIECE = f"journal/E000009-R{1:020}-C{1:016x}-00"


@pytest.mark.parametrize("other_object", [OTHER_SNAPSHOT, OTHER_PIECE], ids=["snapshot", "only a journal"])
def test_other_history_stops_uploads_until_deleted(running, objects, other_object):
    objects.put(other_object, b"")

    assert "in epoch 9" in wait_for_problem(running.backup, "another deployment is counting")

    assert running.hold_reason() is HoldReason.OTHER_HISTORY
    before = objects.list().collect()
    revision = running.write(invoices=2)
    wait_until(lambda: running.backup.overview()["log"]["complete_to"] >= revision, "the journal has it")
    running.backup._offsite._exchange_journal()
    assert objects.list().collect() == before
    assert bucket_of(running.backup)["last_epoch"] == 9
    objects.delete(other_object)
    wait_until_copied(running.backup)


def test_last_increments_reach_bucket_after_hold(running, objects, monkeypatch):
    hold = offsite.hold_for_other_history

    def count_and_hold(*arguments):
        monkeypatch.setattr(offsite, "hold_for_other_history", hold)
        running.write(invoices=2)
        hold(*arguments)

    monkeypatch.setattr(offsite, "hold_for_other_history", count_and_hold)

    objects.put(OTHER_PIECE, b"")

    wait_for_problem(running.backup, "another deployment is counting")
    assert running.own_totals(running.backup.totals_in_bucket())["invoices"] == 2


def test_hold_never_only_reports_other_history(running, start, objects):
    running.backup.close()
    backup = start(running.endpoints, holds_after_loss=False)

    objects.put(OTHER_SNAPSHOT, b"")

    wait_for_problem(backup, "another deployment is counting")
    assert running.hold_reason() is None


def empty(objects):
    objects.delete(names(objects, ""))


def damage(objects):
    for name in names(objects, ""):
        flip_a_byte(objects, name)


def delete_snapshots(objects):
    objects.delete(names(objects, "snapshots"))


@pytest.mark.parametrize("spoil", [empty, damage, delete_snapshots])
def test_empty_or_damaged_bucket_begins_no_hold(running, start, objects, spoil):
    running.backup.close()
    spoil(objects)

    wait_until_copied(start(running.endpoints))  # a new volume knows the least about the bucket

    assert running.hold_reason() is None


def test_slow_or_unreachable_bucket_begins_no_hold(running, start, garage):
    running.backup.close()
    with bucket_proxy(garage.endpoint, lambda *_: time.sleep(2 * offsite.CHECK_INTERVAL)) as url:
        backup = start(running.endpoints, offsite_endpoint=url)
        wait_until_copied(backup)

    wait_until(lambda: not bucket_of(backup)["is_readable"], "a check of the bucket has failed")
    wait_for_problem(backup, "the bucket does not answer")
    assert running.hold_reason() is None


def test_bucket_of_other_stack_begins_no_hold(running, objects):
    objects.put(OTHER_SNAPSHOT.replace("prod.db", "staging.db"), b"")

    wait_for_problem(running.backup, "another stack owns the bucket")

    assert running.hold_reason() is None


def test_journal_without_owner_begins_no_hold(running, start, objects):
    """Another stack has begun to use the empty bucket, and its first snapshot has not arrived yet."""
    running.backup.close()
    empty(objects)
    objects.put(OTHER_PIECE, b"")

    wait_for_problem(start(running.endpoints), "another deployment is counting")

    assert running.hold_reason() is None


def test_renamed_stack_begins_no_hold(running, start):
    running.backup.close()

    renamed = start(running.endpoints, "running", offsite_owner="numbers/live")
    assert "If you have renamed that stack" in wait_for_problem(renamed, "another stack owns the bucket")
    renamed.close()
    wait_until_copied(
        start(running.endpoints, "running", offsite_owner="numbers/live", offsite_former_owner="numbers/prod")
    )

    assert running.hold_reason() is None


def test_empty_volume_waits_for_the_record(running, start):
    running.backup.close()
    backup = start(has_controller=False)
    wait_until(lambda: bucket_of(backup)["is_readable"], "backup has read the bucket")
    backup._offsite._fill_volume()

    backup.note_record(cluster=1, epoch=1)

    assert backup.overview()["offsite"]["has_other_history"]
    wait_for_problem(backup, "another deployment is counting")
    assert_no_epoch_begins_empty(backup)


def test_totals_in_bucket_are_always_current(running):
    assert running.own_totals(running.backup.totals_in_bucket()) == {"invoices": 1, "orders": 1}
    running.etcd.transact(TxnRequest(success=[delete(keys.total_key(f"{running.prefix}orders"))]))
    running.count(invoices=2)
    assert running.own_totals(running.backup.totals_in_bucket()) == {"invoices": 2}


@pytest.mark.parametrize(("prefix", "detail"), [("prod", "the count of this stack"), ("typo", "has no count")])
def test_read_only_outside_a_rehearsal_is_reported(running, start, garage, prefix, detail):
    running.backup.close()
    before = garage.client().list().collect()
    settings = {"offsite_url": f"s3://{BUCKET}/{prefix}", "offsite_read_only": True}

    waiting, counting = start(**settings), start(running.endpoints, **settings)

    for backup in (waiting, counting):
        assert detail in wait_for_problem(backup, "offsiteReadOnly is set")
    assert_no_epoch_begins_empty(waiting)
    assert garage.client().list().collect() == before


@pytest.mark.parametrize(
    ("former_owner", "reason"), [("", "another stack owns"), ("numbers/prod", "another deployment is counting")]
)
def test_former_rehearsal_does_not_take_the_bucket(running, start, former_owner, reason):
    rehearsal = start(volume="rehearsal", offsite_owner="numbers/rehearsal", offsite_read_only=True)
    wait_until_filled(rehearsal)
    assert running.totals_in(rehearsal) == {"invoices": 1, "orders": 1}
    rehearsal.close()

    backup = start(volume="rehearsal", offsite_owner="numbers/rehearsal", offsite_former_owner=former_owner)
    backup.note_record(cluster=1, epoch=bucket_of(rehearsal)["last_epoch"] + 1)

    wait_for_problem(backup, reason)
    assert bucket_of(backup)["has_other_history"]


def test_refused_snapshots_alert_while_journal_arrives(running, start, garage, monkeypatch, tmp_path):
    running.backup.close()
    limit = math.inf

    with bucket_proxy(garage.endpoint, lambda _, __, body: (413, b"") if len(body) > limit else None) as url:
        backup = start(running.endpoints, offsite_url=f"s3://{BUCKET}/proxied", offsite_endpoint=url)
        wait_until_copied(backup)
        limit = 10_000
        monkeypatch.setattr(offsite, "SNAPSHOT_LIFETIME", timedelta())
        assert "accept requests of 6 MiB" in wait_for_problem(backup, "the bucket refuses a request")
        running.write(orders=2)
        wait_until_copied(backup)
        metrics = generate_latest(backup._metrics.registry).decode()

    if shutil.which("promtool"):
        assert alert_errors(metrics, "the bucket refuses a request", tmp_path) == ""
