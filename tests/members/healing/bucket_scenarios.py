"""Scenarios with a real bucket.

In scenarios that merge two histories, `orders` is larger in one history, and `invoices` is larger in the other.
"""

import json
import re
import shutil
import time
from contextlib import closing, contextmanager

from aetcd.rpc import TxnRequest

from controller.record import RequestKind
from etcd import keys
from etcd.client import EtcdClient
from etcd.operations import delete
from local.garage import BUCKET, running_garage
from service.holds import HoldReason
from service.web import call
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.healing.deployment import BACKUP_METRICS_URL, BACKUP_URL, NAMESPACE, unpack_format
from tests.members.healing.second_deployment import SHARED_HOST, count_elsewhere, make_link, second_deployment
from tests.members.healing.steps import (
    ENDPOINTS,
    count,
    count_each,
    end_hold,
    epoch_of,
    export,
    is_running,
    lose_all_data,
    lose_volumes,
    make_manual_request,
    operator_with_backup,
    restore,
    upload,
    wait_for_restore,
    wait_until_healthy,
    wait_until_uploaded,
)
from tests.members.holds import assert_hold, raise_and_resume
from tests.members.load import ON_HOLD, Load, increment, running_replicas, total_of
from tests.monitoring.promtool import alert_errors

_MERGE_ADVICE = f"run `ha-counter restore latest --namespace {NAMESPACE}`"


@contextmanager
def _with_bucket(deployment):
    """Give the deployment a bucket that a second deployment can reach, too. Yields the server."""
    make_link()
    with running_garage(deployment.folder / "garage", SHARED_HOST) as garage:
        deployment.restart_backup(**garage.backup_variables())
        yield garage


def _count_and_upload(deployment, **increments):
    values, count_epoch = count_each(**increments)
    wait_until_uploaded(deployment)
    return values, count_epoch


def _deploy_again(deployment, **backup_variables):
    """Start the stopped components, in the same order as `pulumi up`."""
    deployment.restart_backup(**backup_variables)
    wait_until(lambda: deployment.backup_status() is not None, "backup answers")
    deployment.start_controller()
    for member in list(deployment.kubernetes.pods):
        deployment.kubernetes.return_node(member)


def _stop_all(deployment):
    """Stop all pods, but keep the volumes and the record."""
    deployment.stop_controller()
    deployment.stop_backup()
    for member in range(3):
        deployment.kubernetes.lose_node(member, keeps_volume=True)


def _wait_for_advice(deployment):
    """Wait until the backup service reports another history in the bucket, and check that it advises a merge."""
    wait_until(lambda: deployment.bucket().get("problem"), "backup reports a problem", timeout=2 * TIMEOUT)
    assert "another deployment is counting" in deployment.bucket()["problem"]
    assert _MERGE_ADVICE in deployment.bucket()["problem"]


def _assert_members_wait(deployment, advice=_MERGE_ADVICE):
    """Check that the controller lets no member start, and that each member logs the advice."""
    for member in range(3):
        log = deployment.folder / f"etcd-{member}.log"
        wait_until(lambda: advice in log.read_text().splitlines()[-1], "the member waits")  # noqa: B023
    assert not any(map(is_running, range(3)))


def _assert_only_own_objects(deployment, garage):
    cluster = f"-C{deployment.kubernetes.record.cluster_id:016x}-"
    assert [each for each in garage.client().list().collect() if cluster not in each["path"]] == []


def _count_until_hold(since):
    """Count `tickets` until another history puts counting on hold. Print how long after `since()` the last value came.

    `since` is called while the clients count. It causes the hold, and returns a `time.monotonic` timestamp.
    """
    with running_replicas(ENDPOINTS, count=1, timeout=TIMEOUT) as [running]:
        with closing(Load([running], clients=1, interval=0.05, counters=["tickets"])) as load:
            load.wait_for_progress(3)
            started_at = since()
            wait_until(lambda: load.history.answers[-1].failure == ON_HOLD, "a client is refused")
        assert_hold(running, HoldReason.OTHER_HISTORY)
    last = max(load.history.answers, key=lambda answer: answer.value)
    assert total_of(ENDPOINTS, "tickets") == last.value
    print(f"the old deployment returns its last value after {last.ended_at - started_at:.1f} s")


def _assert_resume_is_refused():
    with operator_with_backup() as operator:
        exit_code, output = operator.run("resume", "--yes", "--reason=bucket")
        assert (exit_code, "the bucket has another history" in output) == (1, True), output
        assert operator.request("POST", "/increment").status_code == 503


def _resume_and_take_over(deployment):
    wait_until(lambda: deployment.bucket().get("awaits_resume"), "backup waits for the resume")
    with operator_with_backup() as operator:
        exit_code, output = operator.run("resume", "--yes", "--reason=loss")
        assert (exit_code, "take the bucket over: done" in output) == (0, True), output


def _assert_continues_from(deployment, *histories, is_resumed=False):
    """Check that each counter continues from its largest value in a new count epoch, and that uploads work again.

    Unless the scenario `is_resumed` already, counting must be on hold first, and no counter may need a raise.
    """
    largest = {name: max(values.get(name, 0) for values, _ in histories) for name in ("orders", "invoices")}
    if not is_resumed:
        assert end_hold(largest) == {}
    values, count_epoch = _count_and_upload(deployment, orders=1, invoices=1)
    assert values == {name: value + 1 for name, value in largest.items()}
    assert count_epoch > max(count_epoch for _, count_epoch in histories)
    assert deployment.bucket()["problem"] is None
    return values, count_epoch


def _assert_survives_loss(deployment, history):
    lose_all_data(deployment)
    _deploy_again(deployment)
    _assert_continues_from(deployment, history)


@contextmanager
def _copy_on_hold(deployment, garage):
    """Run a copy during the block. Nobody has resumed it, so it must not disturb production.

    Yields the copy, and production's history.
    """
    _count_and_upload(deployment, orders=10, invoices=10)
    with second_deployment(deployment.backup_variables) as copy:
        copy.assert_awaits_resume()
        deployment.restart_backup()  # so that the backup service checks the bucket now
        production = _count_and_upload(deployment, orders=90, invoices=1)
        assert deployment.bucket()["problem"] is None
        _assert_only_own_objects(deployment, garage)
        yield copy, production


def taken_bucket(deployment, rng):
    """A copy is resumed while production runs. Production goes on hold, and the alert fires.

    After the advised merge, production takes the bucket back, and the copy goes on hold.
    """
    with _with_bucket(deployment) as garage:
        with _copy_on_hold(deployment, garage) as (copy, production):
            _count_until_hold(copy.resume)
            other = copy.count(invoices=20)
            _wait_for_advice(deployment)
            metrics = call(BACKUP_METRICS_URL, 5.0).decode()
            assert alert_errors(metrics, "another deployment is counting", deployment.folder) == ""
            _assert_resume_is_refused()
            restore(deployment)
            _resume_and_take_over(deployment)
            merged = _assert_continues_from(deployment, production, other, is_resumed=True)
            copy.restart_backup()  # so that the backup service checks the bucket now
            copy.assert_hold(reason=HoldReason.OTHER_HISTORY)
        _assert_survives_loss(deployment, merged)


def failover_with_client_left_behind(deployment, rng):
    """The runbook's failover, but nobody can put the old deployment on hold, and a client keeps counting there."""
    with _with_bucket(deployment), running_replicas(ENDPOINTS, count=1, timeout=TIMEOUT) as [running]:
        with closing(Load([running], clients=1, interval=0.05, counters=["orders"])) as load:

            def raise_and_resume_in(new, reason):
                highest = max(answer.value for answer in load.history.answers)
                return new.raise_and_resume(reason=reason, orders=highest)

            load.wait_for_progress(3)
            wait_until_uploaded(deployment)
            with second_deployment(deployment.backup_variables) as new:
                new.assert_awaits_resume()
                new.wait_for_other_increments()  # `resume` can't warn of them earlier
                exit_code, output = raise_and_resume_in(new, "loss")
                assert (exit_code, "Another deployment is counting" in output) == (1, True), output
                assert re.search(r"has counted after this one's data.*\n.*bucket's totals.*\n  orders  \d", output), (
                    output
                )
                assert load.history.answers[-1].failure == ON_HOLD
                new.assert_hold(reason=HoldReason.OVERLAP)

                assert raise_and_resume_in(new, "loss")[0] == 1
                assert raise_and_resume_in(new, "overlap")[0] == 0

                values, _ = new.count(orders=1)
        assert values == {"orders": max(answer.value for answer in load.history.answers) + 1}


def failover_from_idle_deployment(deployment, rng):
    """The old deployment runs, but gets no increments. One `resume` is enough, and has stopped it when it returns."""
    with _with_bucket(deployment):
        _count_and_upload(deployment, orders=10)
        with second_deployment(deployment.backup_variables) as new:
            new.assert_awaits_resume()
            with running_replicas(ENDPOINTS, count=1, timeout=TIMEOUT) as [running]:
                exit_code, output = new.raise_and_resume(reason="loss", orders=10)

                assert (exit_code, increment(running.replica).failure) == (0, ON_HOLD), output
            assert new.count(orders=1)[0] == {"orders": 11}


def failover_with_increments_in_snapshot(deployment, rng):
    """The old deployment counts while its backup service restarts, so only a snapshot has these increments."""
    with _with_bucket(deployment):
        _count_and_upload(deployment, orders=10)
        with second_deployment(deployment.backup_variables) as new:
            new.assert_awaits_resume()
            deployment.stop_backup()
            count_each(orders=3)
            deployment.start_backup()
            wait_until_uploaded(deployment)

            exit_code, output = new.raise_and_resume(reason="loss", orders=10)

            assert (exit_code, "\n  orders  13\n" in output) == (1, True), output


def taken_bucket_and_drop(deployment, rng):
    """Like `taken_bucket`, but the operator drops the copy's history, as the refusal of `resume` describes."""
    with _with_bucket(deployment) as garage, _copy_on_hold(deployment, garage) as (copy, production):
        copy.restart_backup()
        copy.assert_awaits_resume()
        _assert_only_own_objects(deployment, garage)
        _count_until_hold(copy.resume)
        copy.count(invoices=20)
        _assert_resume_is_refused()
        snapshot = json.loads(call(f"{BACKUP_URL}/snapshots", TIMEOUT, None, b""))["name"]
        restore(deployment, RequestKind.SNAPSHOT, snapshot=snapshot, back=True)
        wait_until(lambda: deployment.bucket().get("awaits_resume"), "backup waits for the resume")
        with operator_with_backup() as operator:  # the bucket has increments that the restored data lack
            assert "another deployment has counted" in operator.run("resume", "--yes", "--reason=loss")[1]
            assert operator.run("resume", "--yes", "--reason=overlap")[0] == 0
        _assert_continues_from(deployment, production, is_resumed=True)


def taken_bucket_and_restart(deployment, rng):
    """Like `taken_bucket`, but production restarts. Its members wait, and its backup service keeps its own count."""
    with _with_bucket(deployment) as garage:
        with _copy_on_hold(deployment, garage) as (copy, production):
            copy.resume()
            histories = production, copy.count(invoices=20)
        _stop_all(deployment)
        _deploy_again(deployment)
        _assert_members_wait(deployment)
        assert json.loads(call(f"{BACKUP_URL}/exports", TIMEOUT, None, b""))["named_sum"] == 100 + 11
        restore(deployment)
        _assert_continues_from(deployment, *histories)


def _move_away(deployment, **backup_variables):
    """Stop the deployment, and continue in a second one, which lacks the last orders. Returns both histories."""
    _count_and_upload(deployment, orders=10, invoices=10)
    deployment.stop_backup()
    first = count_each(orders=5)
    _stop_all(deployment)
    return first, count_elsewhere(deployment.backup_variables | backup_variables, orders=1, invoices=90)


def fail_back(deployment, rng):
    """The count fails over to a second cluster, and then back to the first one, which still has its volumes."""
    with _with_bucket(deployment):
        histories = _move_away(deployment)
        _deploy_again(deployment)
        _assert_members_wait(deployment)
        deployment.stop_backup()
        _assert_members_wait(deployment, "the backup service does not answer")
        deployment.start_backup()
        restore(deployment)
        _resume_and_take_over(deployment)
        _assert_continues_from(deployment, *histories, is_resumed=True)


def fail_back_with_backup_last(deployment, rng):
    """The old cluster starts again after a failover. Its members count until its backup service has started, too."""
    with _with_bucket(deployment):
        histories = _move_away(deployment)
        deployment.start_controller()
        for member in range(3):
            deployment.kubernetes.return_node(member)

        def start_backup():
            deployment.start_backup()
            return time.monotonic()

        _count_until_hold(start_backup)
        _assert_resume_is_refused()
        restore(deployment)
        _assert_continues_from(deployment, *histories)


def fail_back_from_other_stack(deployment, rng):
    """Fail back from a deployment of another stack, after the first deployment has lost its snapshot volume."""
    with _with_bucket(deployment):
        histories = _move_away(deployment, OFFSITE_OWNER="ha-counter/new", OFFSITE_FORMER_OWNER="ha-counter/dev")
        shutil.rmtree(deployment.folder / "snapshots")
        _deploy_again(deployment)
        _assert_members_wait(deployment, "offsiteFormerOwner ha-counter/new")
        make_manual_request(deployment, RequestKind.CONTINUE)
        _assert_members_wait(deployment, "the restore waits")
        deployment.restart_backup(OFFSITE_FORMER_OWNER="ha-counter/new")
        wait_for_restore(deployment)
        _assert_continues_from(deployment, *histories)


def fail_back_without_bucket(deployment, rng):
    """Fail back while the bucket is unreachable, so the members start with their own data.

    When the bucket is reachable again, the backup service puts counting on hold.
    """
    with _with_bucket(deployment) as garage:
        histories = _move_away(deployment)
        garage.stop()
        _deploy_again(deployment)
        wait_until_healthy(deployment)
        assert (epoch_of(deployment), count_each(invoices=1)[0]) == (1, {"invoices": 11})

        def start_bucket():
            garage.start()
            return time.monotonic()

        _count_until_hold(start_bucket)
        restore(deployment)
        _assert_continues_from(deployment, *histories)


def fail_back_to_snapshot(deployment, rng):
    """A restore with `--count back` also lets the waiting members start, and discards the other history.

    The other history stays discarded, even if nothing has been uploaded to the bucket since.
    """
    with _with_bucket(deployment):
        _count_and_upload(deployment, orders=10, invoices=10)
        deployment.take_snapshot()
        snapshot = json.loads(call(f"{BACKUP_URL}/snapshots", 5.0))["newest"]
        _stop_all(deployment)
        count_elsewhere(deployment.backup_variables, orders=90)
        _deploy_again(deployment)
        _assert_members_wait(deployment)
        restore(deployment, RequestKind.SNAPSHOT, snapshot=snapshot, back=True)
        wait_until(lambda: deployment.bucket().get("awaits_resume"), "backup waits for the resume")
        _stop_all(deployment)
        _deploy_again(deployment)
        wait_until_healthy(deployment)
        restore(deployment)
        assert end_hold({"orders": 100}) == {"orders": 10}
        assert count_each(orders=1)[0] == {"orders": 101}


def _recover_with_wrong_prefix(deployment):
    """Lose the deployment, redeploy with a wrong prefix, resume without a raise, and count. Returns both histories."""
    real = _count_and_upload(deployment, orders=100, invoices=1, refunds=3)
    lose_all_data(deployment)
    _deploy_again(deployment, OFFSITE_URL=f"s3://{BUCKET}/typo")
    end_hold({}, HoldReason.EMPTY)
    return real, _count_and_upload(deployment, orders=1, invoices=5, refunds=1)


def mistyped_prefix(deployment, rng):
    """A recovery starts counting at 1 because of a wrong bucket prefix, which is then corrected.

    Both histories have epoch 1.
    """
    with _with_bucket(deployment):
        histories = _recover_with_wrong_prefix(deployment)
        with closing(EtcdClient(ENDPOINTS[:3])) as etcd:
            etcd.transact(TxnRequest(success=[delete(keys.total_key("refunds"))]))
        with running_replicas(ENDPOINTS, count=1, timeout=TIMEOUT) as [running]:  # this replica keeps running
            first = increment(running.replica, name="tickets", key="a")
            deployment.restart_backup(OFFSITE_URL=f"s3://{BUCKET}")
            _wait_for_advice(deployment)
            restore(deployment)
            assert raise_and_resume([running], {"refunds": 3}) == {}
            assert running.replica.count_epoch > first.count_epoch
            assert increment(running.replica, name="refunds").value == 4
            assert increment(running.replica, name="tickets", key="a").value == first.value
        _assert_survives_loss(deployment, _assert_continues_from(deployment, *histories, is_resumed=True))


def mistyped_prefix_and_restore(deployment, rng):
    """Like `mistyped_prefix`, but a restore runs before the typo is found, so the real count has the earlier epoch."""
    with _with_bucket(deployment):
        histories = _recover_with_wrong_prefix(deployment)
        restore(deployment)
        deployment.restart_backup(OFFSITE_URL=f"s3://{BUCKET}")
        _wait_for_advice(deployment)
        restore(deployment)
        _assert_continues_from(deployment, *histories)


def rehearsal(deployment, rng):
    """A rehearsal with production's access key is resumed. It writes nothing, and production keeps counting."""
    with _with_bucket(deployment) as garage:
        _count_and_upload(deployment, orders=10)
        variables = deployment.backup_variables | {"OFFSITE_OWNER": "ha-counter/rehearsal", "OFFSITE_READ_ONLY": "true"}
        values, _ = count_elsewhere(variables, orders=5)
        assert values == {"orders": 15}
        _assert_only_own_objects(deployment, garage)
        deployment.restart_backup()  # so that the backup service checks the bucket now
        assert _count_and_upload(deployment, orders=1)[0] == {"orders": 11}
        assert deployment.bucket()["problem"] is None


def promoted_rehearsal(deployment, rng):
    """A rehearsal runs while production keeps counting. Then production is lost, and the rehearsal takes over."""
    make_link()
    with running_garage(deployment.folder / "garage", SHARED_HOST) as garage:
        lose_all_data(deployment)
        with second_deployment(garage.backup_variables()) as first:
            first.count(orders=10)
            variables = {"OFFSITE_OWNER": "ha-counter/rehearsal", "OFFSITE_READ_ONLY": "true"}
            _deploy_again(deployment, **garage.backup_variables() | variables)
            assert end_hold({"orders": 10}) == {}
            rehearsed = count_each(orders=1, invoices=5)
            assert rehearsed[0]["orders"] == 11
            production = first.count(orders=290)
        deployment.restart_backup(OFFSITE_READ_ONLY="false", OFFSITE_FORMER_OWNER="ha-counter/dev")
        _wait_for_advice(deployment)
        restore(deployment)
        _assert_continues_from(deployment, rehearsed, production)


@contextmanager
def _lost_without_bucket(deployment, garage):
    """Lose all volumes, but not the record, while the bucket is unreachable. The block restores other data.

    The block also ends the hold. Afterwards, the bucket is reachable again. Its history must be reported, and must
    survive a merge.
    """
    real = _count_and_upload(deployment, orders=300)
    garage.stop()
    deployment.stop_controller()
    deployment.stop_backup()
    shutil.rmtree(deployment.folder / "snapshots")
    lose_volumes(deployment, *range(3))
    _deploy_again(deployment)
    wait_until(lambda: "restore --empty --count continue" in deployment.controller_message(), "the advice")
    yield
    meanwhile = count_each(orders=1, invoices=5)
    garage.start()
    wait_until(lambda: deployment.bucket().get("has_other_history"), "backup reports the bucket's history")
    restore(deployment)
    _assert_continues_from(deployment, real, meanwhile)


def empty_without_bucket(deployment, rng):
    """The operator runs `restore --empty` while the bucket is unreachable."""
    with _with_bucket(deployment) as garage, _lost_without_bucket(deployment, garage):
        restore(deployment, RequestKind.EMPTY, back=False)
        end_hold({}, HoldReason.EMPTY)


def file_without_bucket(deployment, rng):
    """The operator restores an old export while the bucket is unreachable."""
    with _with_bucket(deployment) as garage:
        _count_and_upload(deployment, orders=10)
        file = export()
        with _lost_without_bucket(deployment, garage):
            restore(deployment, RequestKind.SNAPSHOT, snapshot=upload(file), back=False)
            end_hold({})


def only_deployment(deployment, rng):
    """The only deployment is restored from each kind of source. It never takes its objects for another history."""
    with _with_bucket(deployment):
        total = _count_and_upload(deployment, orders=10)[0]["orders"]
        file = export()
        for kind in (RequestKind.CONTINUE, RequestKind.SNAPSHOT, RequestKind.EMPTY):
            restore(deployment, kind, snapshot=upload(file) if kind is RequestKind.SNAPSHOT else "")
            deployment.restart_backup()  # so that it has to judge the bucket by its volume alone
            end_hold({}, HoldReason.EMPTY if kind is RequestKind.EMPTY else HoldReason.LOSS)
            assert _count_and_upload(deployment, orders=1)[0] == {"orders": total + 1}
            deployment.stop_backup()
            shutil.rmtree(deployment.folder / "snapshots")
            deployment.start_backup()
            wait_until_uploaded(deployment)
            total += 2
            assert _count_and_upload(deployment, orders=1)[0] == {"orders": total}


def stored_bucket(deployment, rng):
    """A recovery from a bucket in format 4, written by release ba430230, restores all totals and idempotency keys."""
    unpack_format("4", deployment.folder)
    expected, objects = json.loads((deployment.folder / "told.json").read_text()), deployment.folder / "bucket"
    with running_garage(deployment.folder / "garage") as garage:
        for file in filter(lambda path: path.is_file(), objects.rglob("*")):
            garage.client().put(str(file.relative_to(objects)), file)
        lose_all_data(deployment)
        _deploy_again(deployment, **garage.backup_variables())
        with running_replicas(ENDPOINTS, count=1, timeout=TIMEOUT) as [running]:
            assert raise_and_resume([running], expected["totals"]) == {}
            for name, values in expected["keys"].items():
                assert {key: increment(running.replica, name=name, key=key).value for key in values} == values
            for name, total in expected["totals"].items():
                assert increment(running.replica, name=name).value == total + 1
            assert running.replica.count_epoch > expected["count_epoch"]
        wait_until_uploaded(deployment)


def incomplete_bucket(deployment, rng):
    """All volumes are lost twice. The bucket lacks a piece of the journal, and then its newest snapshot."""
    with _with_bucket(deployment) as garage:
        objects = garage.client()

        def count_and_upload(replica, name):
            answer = increment(replica, name=name)
            wait_until_uploaded(deployment)
            return answer

        with running_replicas(ENDPOINTS, count=1, timeout=TIMEOUT) as [running]:
            count_and_upload(running.replica, "invoices")
            earlier_pieces = objects.list("journal").collect()
            count_and_upload(running.replica, "orders")
            lost_pieces = [piece for piece in objects.list("journal").collect() if piece not in earlier_pieces]
            last = count_and_upload(running.replica, "invoices")
            lose_all_data(deployment)
            objects.delete([piece["path"] for piece in lost_pieces])
            _deploy_again(deployment)
            behind = raise_and_resume([running], {"invoices": 2, "orders": 1})
            assert behind == {}, "the replica has not merged what the lost piece had"
            assert running.replica.count_epoch > last.count_epoch
            last = count_and_upload(running.replica, "orders")
        lose_all_data(deployment)
        for snapshot in objects.list("snapshots", offset="snapshots/E000002").collect():
            objects.put(snapshot["path"], b"damaged")
        _deploy_again(deployment)
        assert end_hold({"invoices": 2, "orders": 2}) == {}
        assert count(1).count_epoch > last.count_epoch
        assert (total_of(ENDPOINTS, "invoices"), total_of(ENDPOINTS, "orders"), epoch_of(deployment)) == (2, 2, 3)


BUCKET_SCENARIOS = (
    failover_with_client_left_behind,
    failover_from_idle_deployment,
    failover_with_increments_in_snapshot,
    taken_bucket,
    taken_bucket_and_drop,
    taken_bucket_and_restart,
    fail_back,
    fail_back_with_backup_last,
    fail_back_from_other_stack,
    fail_back_without_bucket,
    fail_back_to_snapshot,
    mistyped_prefix,
    mistyped_prefix_and_restore,
    rehearsal,
    promoted_rehearsal,
    empty_without_bucket,
    file_without_bucket,
    only_deployment,
    stored_bucket,
    incomplete_bucket,
)
