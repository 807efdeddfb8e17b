"""The complete response of `/status`, with a fake controller and a fake backup service."""

import json
from contextlib import closing
from dataclasses import replace

import pytest
from prometheus_client import CollectorRegistry

from counter import __version__
from counter.metrics import Metrics
from counter.protocol import holding
from counter.replica import Replica
from counter.status import status
from counter.status.status import StatusReader
from etcd.endpoints import Endpoint
from etcd.keys import RESUMED, total_key
from service.metrics_port import serve_metrics
from tests.app.counter.replica_settings import SETTINGS
from tests.waiting import wait_until

MEMBER_DID_NOT_ANSWER = (
    "etcd-0 did not answer in time. "
    f"If this persists, see `kubectl describe pod etcd-0 --namespace {SETTINGS.namespace}`."
)


class FakeStatus:
    def on_get(self, _request, response):
        offsite = {"url": "s3://numbers", "age": 9.0, "problem": "it is full", "read_only": False, "last_epoch": 1}
        response.media = {"says": "add etcd-1", "urgent": False, "log_lag": 0.5, "offsite": offsite}


@pytest.fixture
def reader_of(replica, unused_ports):
    """A function that returns a StatusReader, given one URL for both the controller and the backup service.

    etcd's only member does not answer.
    """
    settings = replace(SETTINGS, etcd_endpoints=[Endpoint("127.0.0.1", unused_ports[0])])
    return lambda url: StatusReader(replica, replace(settings, controller_status_url=url, backup_status_url=url))


def test_status_has_replicas_members_controller_and_backup(replica, store, reader_of, unused_ports):
    store.database_size = SETTINGS.max_database_bytes * 9 // 10
    replica.increment().result()
    replica.increment("orders", by=7).result()  # not part of `count`
    replica.room.update(store.database_size, counters=0)
    store.put(total_key("sold"), b"1,000")
    wait_until(lambda: replica.epoch_state.receipts and replica.epoch_state.invalid_totals)
    serve_metrics(unused_ports[1], CollectorRegistry(), None, {"/status": FakeStatus()})
    answer = json.loads(reader_of(f"http://127.0.0.1:{unused_ports[1]}").read().result())
    assert answer == {
        "count": 1,
        "epoch": 1,
        "hold": None,
        "troubles": [
            MEMBER_DID_NOT_ANSWER,
            replica.repair_hint("sold"),
            (
                "Idempotency keys and counters use 90 % of their capacity. At 100 %, requests that add more get 429. "
                "docs/alerts.md#roomfillsup says how to free capacity, or to add more."
            ),
            "The copy in the bucket is 9 s old: it is full.",
        ],
        "rates": [],
        "room_used": 0.9,
        "pod": "pod-1",
        "node": "node-1",
        "release": __version__,
        "remembers_count": True,
        "replicas": [{"pod": "pod-1", "node": "node-1", "share": None}],
        "members": [{"name": "etcd-0", "ready": None, "votes": None, "leads": None, "revision": None, "bytes": None}],
        "controller": "add etcd-1",
        "backup": {
            "snapshot_age": None,
            "log_lag": 0.5,
            "offsite": {"age": 9.0, "problem": "it is full", "read_only": False, "awaits_resume": None},
        },
    }


def test_status_begins_with_advice_on_hold(replica, reader_of):
    wait_until(lambda: replica.has_receipt)
    holding.hold(replica.epoch_state, holding.read(replica.epoch_state))
    wait_until(lambda: replica.hold)

    answer = json.loads(reader_of("").read().result())

    assert answer["hold"] == {"since": replica.hold.since, "reason": "manual", "other_reasons": []}
    assert answer["troubles"][0].endswith("has stopped it. To continue, run `ha-counter resume --namespace a`.")


def test_rehearsal_is_not_advised_to_resume(store, unused_ports):
    store.put(RESUMED, b"0 0")
    settings = replace(SETTINGS, etcd_endpoints=[Endpoint("127.0.0.1", unused_ports[0])], is_rehearsal=True)
    with closing(Replica(store, settings, Metrics())) as replica:
        wait_until(lambda: replica.hold)

        troubles = json.loads(StatusReader(replica, settings).read().result())["troubles"]

        assert troubles[0] == replica.advice_on_hold()
        assert troubles[0].endswith("lost. Leave a rehearsal on hold, because it would return duplicates.")


def test_unanswered_parts_are_null_after_timeout(store, reader_of, unused_ports, monkeypatch):
    monkeypatch.setattr(status, "_OVERALL_TIMEOUT", 0.05)
    store.is_down = True
    answer = json.loads(reader_of(f"http://127.0.0.1:{unused_ports[1]}").read().result(timeout=60))
    assert (answer["count"], answer["remembers_count"], answer["controller"]) == (None, False, None)
    assert answer["backup"] == {"snapshot_age": None, "log_lag": None, "offsite": None}


def test_slow_etcd_is_not_reported_as_outage(replica, store, reader_of, monkeypatch):
    monkeypatch.setattr("counter.replica.CLIENT_TIMEOUT", 600)
    wait_until(lambda: replica.can_count)
    with store.lock:
        answer = json.loads(reader_of("").read().result())
    assert answer["troubles"] == ["etcd did not return the count in time.", MEMBER_DID_NOT_ANSWER]


def test_replica_that_cannot_count_says_so(replica, store, reader_of):
    store.is_down = True
    wait_until(lambda: not replica.can_count)
    assert json.loads(reader_of("").read().result())["troubles"][0] == (
        "This replica can't count: etcd does not answer, is full, or is still being restored. "
        "If this persists, `kubectl logs deployment/etcd-controller --namespace a` says how to repair etcd. "
        "Don't restart the replicas until then, because they remember the count."
    )


def test_many_callers_share_one_status(reader_of):
    reader = reader_of("")
    first = reader.read().result()
    assert all(reader.read().result() is first for _ in range(100))
    assert json.loads(first)["backup"] is None
