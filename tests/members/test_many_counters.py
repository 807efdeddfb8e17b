"""Reads and deletions of more counters than etcd handles at once."""

import itertools
from contextlib import suppress
from dataclasses import replace
from unittest.mock import Mock

import pytest
from aetcd.rpc import TxnRequest

from cli import counters
from cli.counters import delete_with_prefix
from cli.deployed import totals
from counter.protocol import queries
from counter.protocol.inbox import IncrementFailure
from counter.protocol.queries import page_query
from etcd import keys
from etcd.errors import EtcdUnavailableError
from etcd.member import MemberClient
from etcd.operations import delete, put
from ha_counter.errors import CommandError
from tests.app.counter.replica_settings import SETTINGS
from tests.members.cluster import TIMEOUT, Cluster, wait_until
from tests.members.healing.scenarios import PREVIOUS_ETCD_MODULE
from tests.members.load import running_replicas
from tools import etcd_programs
from tools.waiting import wait_for

pytestmark = pytest.mark.slow

NAMES = [f"user-{number:05}" for number in range(12_000)]


@pytest.fixture(params=[etcd_programs.MODULE, PREVIOUS_ETCD_MODULE], ids=["streams", "can't stream"])
def etcd(request, programs, tmp_path):
    """Yield a client for a cluster that has a counter for each of NAMES."""
    cluster = Cluster(tmp_path, etcd_programs.build(request.param))
    try:
        cluster.start()
        with MemberClient(*cluster.endpoints, timeout=TIMEOUT) as etcd:
            for first in range(0, len(NAMES), 120):
                etcd.transact(TxnRequest(success=[put(keys.total_key(name), b"7") for name in NAMES[first:][:120]]))
            etcd.endpoints, etcd.etcdctl = cluster.endpoints, cluster.etcdctl
            yield etcd
    finally:
        cluster.close()


def test_replica_lists_pages_without_counting_the_rest(etcd, monkeypatch):
    read, counted = queries._read, []

    def delete_and_read(*arguments):
        etcd.transact(TxnRequest(success=[delete(keys.total_key(NAMES[500]))]))
        response = read(*arguments)
        counted.append(response.responses[0].response_range.count)
        return response

    monkeypatch.setattr(queries, "_read", delete_and_read)
    with running_replicas(etcd.endpoints, count=1, timeout=TIMEOUT) as [running]:
        wait_until(lambda: running.replica.has_receipt, "the replica has read all counters")
        assert [*running.replica.epoch_state.totals] == NAMES
        query = page_query("", "", 1000)
        page = running.replica.fetch_page([query]).result()[query]
    assert [*page] == NAMES[:500] + NAMES[501:1001]
    assert counted == [999, 1000], "a page that a deletion has shortened is read again"


def test_existing_counters_count_above_the_limit(etcd, monkeypatch):
    monkeypatch.setattr("tests.members.load.SETTINGS", replace(SETTINGS, max_counters=1000))
    monkeypatch.setattr("counter.replica._KEEPALIVE_INTERVAL", 0.1)
    with running_replicas(etcd.endpoints, count=1, timeout=TIMEOUT) as [running]:
        wait_until(lambda: running.replica.room.used_share == 12, "the replica notices the limit")
        assert running.replica.increment(NAMES[0], key="new").result() == 8
        assert running.replica.increment("new", key="new").result() is IncrementFailure.NO_ROOM


def deployment_with(etcdctl, monkeypatch):
    monkeypatch.setattr(totals, "first_pod", lambda *_: {"metadata": {"name": "etcd-0"}})
    return Mock(**{"kube.execute": lambda _namespace, _pod, _container, words: etcdctl(*words[1:])})


def test_counters_with_prefix_are_deleted_in_batches(etcd, monkeypatch, capsys):
    deployment = deployment_with(etcd.etcdctl, monkeypatch)
    revision = etcd.revision()

    with pytest.raises(CommandError, match="and 999 more that begin with 'user-09'"):
        delete_with_prefix(deployment, "user-0", yes=False)
    delete_with_prefix(deployment, "user-0", yes=True)

    assert "10,000 in all" in capsys.readouterr().out
    assert [*totals.read_stored(deployment.kube, "").by_name] == NAMES[10_000:]
    assert etcd.revision() == revision + 2
    with pytest.raises(CommandError, match="no counter's name begins with 'user-0'"):
        delete_with_prefix(deployment, "user-0", yes=True)


def test_prompt_shows_names_that_continue_the_prefix(etcd, monkeypatch):
    for name in [*(f"shop-1-2026-{month:02}" for month in range(1, 13)), "shop-10-2026-12"]:
        etcd.etcdctl("put", f"n/{name}", "7")

    with pytest.raises(CommandError, match="and 7 more that begin with 'shop-1-'\n  shop-10-2026-12  7"):
        delete_with_prefix(deployment_with(etcd.etcdctl, monkeypatch), "shop-1", yes=False)


def test_counters_created_during_the_prompt_stay(etcd, monkeypatch):
    deployment, new_names = (
        deployment_with(etcd.etcdctl, monkeypatch),
        ["user-", "user-00007a", "user-11999-", "user-x"],
    )
    monkeypatch.setattr(counters, "confirm", lambda *_: [etcd.etcdctl("put", f"n/{name}", "1") for name in new_names])

    delete_with_prefix(deployment, "user-", yes=True)

    assert [*totals.read_stored(deployment.kube, "").by_name] == new_names


@pytest.mark.parametrize(
    ("quota", "share"), [(16 << 20, 0.6), (24 << 20, 0.81), pytest.param(256 << 20, 0.6, marks=pytest.mark.long)]
)
def test_deletion_stays_within_the_quota(start_cluster, monkeypatch, quota, share):
    """The counters have the longest names. etcd compacts only when the command waits for it."""
    cluster = start_cluster(f"--quota-backend-bytes={quota}", "--max-txn-ops=1000")
    deployment, waits = deployment_with(cluster.etcdctl, monkeypatch), []
    with MemberClient(*cluster.endpoints, timeout=TIMEOUT) as etcd:
        names = (f"tickets-{number:092}" for number in itertools.count())
        while etcd.status().sizes.in_use < share * quota:
            etcd.transact(TxnRequest(success=[put(keys.total_key(next(names)), b"7") for _ in range(200)]))

        def compact_and_wait(*arguments):
            waits.append(etcd.compact(etcd.revision()))
            wait_for(*arguments)

        monkeypatch.setattr(counters, "wait_for", compact_and_wait)
        delete_with_prefix(deployment, "tickets-", yes=True)

        etcd.transact(TxnRequest(success=[put(keys.total_key("orders"), b"1")]))
        assert etcd.status().sizes.file < quota
    assert waits
    assert [*totals.read_stored(deployment.kube, "").by_name] == ["orders"]


def test_deletion_does_not_wait_during_nospace_alarm(start_cluster, monkeypatch):
    cluster = start_cluster(f"--quota-backend-bytes={2 << 20}")
    deployment = deployment_with(cluster.etcdctl, monkeypatch)
    with MemberClient(*cluster.endpoints, timeout=TIMEOUT) as etcd:
        names = (f"tickets-{number:092}" for number in itertools.count())
        while not etcd.status().no_space:
            with suppress(EtcdUnavailableError):
                etcd.transact(TxnRequest(success=[put(keys.total_key(next(names)), b"7") for _ in range(100)]))
    monkeypatch.setattr(counters, "_COMPACTION_TIMEOUT", 0)

    delete_with_prefix(deployment, "tickets-", yes=True)

    assert totals.read_stored(deployment.kube, "").by_name == {}
