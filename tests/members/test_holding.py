"""`ha-counter hold` and `resume`, with real members and real replicas. `healing` has the holds after faults."""

from contextlib import ExitStack

import pytest
import requests

from chaos.history import answered, examine
from tests.e2e.commands import checkout_of
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.load import total_of
from tests.members.operators import clients_of, operator_of_new_replica
from tests.members.replica_process import replica_process

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("programs_on_path")]

MANUAL = "an operator has stopped it"
LOSS = "increments may have been lost"


@pytest.fixture
def cluster(start_cluster):
    return start_cluster()


@pytest.fixture
def start(cluster):
    """Yield a function that starts a replica with additional environment variables, and returns its operator."""
    with ExitStack() as stack:
        yield lambda **variables: stack.enter_context(operator_of_new_replica(cluster, **variables))


def restore(cluster, snapshot, epoch, operators, *, back=False):
    """Restore a snapshot, and wait until the replicas have joined the new epoch."""
    cluster.restart_from_snapshot(snapshot, epoch, back=back)
    wait_until(lambda: all(each.request("GET", "/fetch").ok for each in operators), "the replicas read the totals")


def count_epoch_of(operator):
    return int(operator.request("GET", "/fetch").headers["X-Count-Epoch"])


def assert_refuses(operator, cause):
    response = operator.request("POST", "/increment")
    assert (response.status_code, cause in response.text) == (503, True), response.text


def test_hold_under_load_stops_counting_until_resume(cluster, start):
    operators = [start(), start()]
    with clients_of(operators[0].url) as first, clients_of(operators[1].url) as second:

        def wait_for_more(select, number):
            targets = [(answers, len(select(answers)) + number) for answers in (first, second)]
            wait_until(lambda: all(len(select(each)) >= target for each, target in targets), "both replicas answer")

        for _ in range(3):
            wait_for_more(answered, 20)
            assert operators[0].run("hold")[0] == 0
            total = total_of(cluster.endpoints)
            wait_for_more(lambda answers: [answer for answer in answers if not answer.value], 20)
            assert total_of(cluster.endpoints) == total

            assert operators[0].run("resume", "--yes")[0] == 0
            for operator in operators:
                # A busy replica may add this request to a batch that it has begun to refuse before the command ended.
                operator.request("POST", "/increment/probe")
                assert operator.request("POST", "/increment/probe").ok
    total = total_of(cluster.endpoints)
    assert examine([*first, *second], 0, total).problems == []
    assert {answer.value for answer in answered([*first, *second])} == {*range(1, total + 1)}


def test_hold_refuses_increments_and_nothing_else(start):
    other, operator = start(), start()
    counted_key = {"Idempotency-Key": "counted"}
    assert other.request("POST", "/increment/orders", headers=counted_key).json()["value"] == 1
    other.increment("unused")

    assert operator.run("hold")[0] == 0

    for replica in (other, operator):
        for query, headers, outcome in [
            ("", {}, "not_counted"),
            ("?above=50", {}, "not_counted"),
            ("", {"Idempotency-Key": "new"}, "unknown"),
            ("", counted_key, "unknown"),
        ]:
            response = replica.request("POST", f"/increment/orders{query}", headers=headers)
            assert (response.status_code, response.json()["outcome"]) == (503, outcome)
            assert MANUAL in response.text
            assert int(response.headers["Retry-After"]) > 0
        health = replica.request("GET", "/healthz")
        assert (health.status_code, "ha-counter resume" in health.json()["hold"]) == (200, True)
        assert replica.request("GET", "/fetch/orders").json()["value"] == 1
    assert operator.raise_all({"orders": 8})[0] == 0
    assert operator.run("delete", "unused", "--yes")[0] == 0
    assert other.totals() == {"orders": 8}
    assert_refuses(operator, MANUAL)

    assert operator.run("resume", "--yes")[0] == 0

    assert [other.increment("orders"), operator.increment("orders")] == [9, 10]
    assert other.request("POST", "/increment/orders", headers=counted_key).json()["value"] == 1
    assert "hold" not in other.request("GET", "/healthz").json()


def test_hold_outlasts_restart_of_all_replicas(cluster, start):
    with operator_of_new_replica(cluster) as operator:
        assert operator.run("hold")[0] == 0

    assert_refuses(start(), MANUAL)


def test_hold_and_resume_outlast_restore_of_older_data(cluster, start, tmp_path):
    """The count epoch stays, although both commands delete the receipts that the restored data have."""
    operators = other, operator = start(), start()
    count_epoch, without_hold = count_epoch_of(operator), cluster.save_snapshot(tmp_path / "without.db")
    assert other.increment("") == 1
    assert operator.run("hold")[0] == 0

    restore(cluster, without_hold, 2, operators)

    for each in operators:
        assert_refuses(each, MANUAL)
    with_hold = cluster.save_snapshot(tmp_path / "with.db")
    assert operator.run("resume", "--yes")[0] == 0
    assert other.increment("") == 2

    restore(cluster, with_hold, 3, operators)

    assert [(each.increment(""), count_epoch_of(each)) for each in operators] == [(3, count_epoch), (4, count_epoch)]


def test_resume_refuses_a_count_epoch_not_shown(cluster, start, tmp_path, monkeypatch):
    operator = start()
    snapshot = cluster.save_snapshot(tmp_path / "snapshot.db")
    restore(cluster, snapshot, 2, [operator], back=True)
    assert_refuses(operator, LOSS)
    shown, snapshot = count_epoch_of(operator), cluster.save_snapshot(snapshot)
    monkeypatch.setattr("cli.hold.prompt", lambda *_: restore(cluster, snapshot, 3, [operator], back=True))

    code, output = operator.run("resume")

    assert (code, f"the count epoch is not {shown} any more" in output) == (1, True), output
    assert_refuses(operator, LOSS)
    assert operator.run("resume", "--yes", "--reason=loss")[0] == 0
    assert operator.increment("") == 1


def test_never_holds_only_on_command(cluster, start, tmp_path):
    operator = start(HOLD_AFTER_LOSS="false")
    count_epoch, snapshot = count_epoch_of(operator), cluster.save_snapshot(tmp_path / "snapshot.db")
    assert operator.increment("") == 1

    restore(cluster, snapshot, 2, [operator], back=True)

    assert operator.increment("") == 1
    assert count_epoch_of(operator) > count_epoch
    assert operator.run("hold")[0] == 0
    assert_refuses(operator, MANUAL)
    assert operator.run("resume", "--yes")[0] == 0
    assert operator.increment("") == 2


def test_export_leaves_the_hold_behind(cluster, start_backup, tmp_path):
    """So a script can resume after a move or a merge, for which the other deployment has to be on hold."""
    backup = start_backup(cluster.endpoints)
    wait_until(lambda: backup.summary.snapshot_age() is not None, "there is a snapshot")
    with operator_of_new_replica(cluster) as operator:
        assert operator.run("hold")[0] == 0
    export_name = backup.export("latest")["name"]
    file = backup.exported[export_name].copy(tmp_path / "export.db")
    backup.close()

    cluster.restart_from_snapshot(file, 2, back=True)

    with operator_of_new_replica(cluster) as operator:
        assert_refuses(operator, LOSS)
        assert operator.run("resume", "--yes", "--reason=loss")[0] == 0
        assert operator.increment("") == 1


def test_release_3_0_0_keeps_every_hold(cluster, tmp_path):
    app = checkout_of("ad2c0482", tmp_path) / "app"
    with replica_process(cluster, app) as url:
        count_epoch = requests.get(f"{url}/fetch", timeout=TIMEOUT).headers["X-Count-Epoch"]
        for marks in ("bucket", "takeover", "overlap", "restore", "bucket manual", "manual overlap", ""):
            cluster.etcdctl("put", "resumed", f"1 {count_epoch} {marks}")
            cluster.etcdctl("del", "--prefix", "w/")
            response = requests.post(f"{url}/increment", timeout=TIMEOUT)
            assert ("Counting is on hold" in response.text) == bool(marks), response.text
