"""Scenarios with a real bucket.

In scenarios that merge two histories, `orders` is larger in one history, and `invoices` is larger in the other.
"""

import json
import shutil
import time
from contextlib import closing, contextmanager
from urllib.request import Request

from aetcd.rpc import TxnRequest

from controller.record import RequestKind
from etcd import keys
from etcd.client import EtcdClient
from etcd.operations import delete
from local.garage import BUCKET, running_garage
from service.holds import HoldReason
from service.web import call, response_body
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.healing.deployment import BACKUP_METRICS_URL, BACKUP_URL, NAMESPACE, unpack_format
from tests.members.healing.second_deployment import SHARED_HOST, count_elsewhere, make_link, second_deployment
from tests.members.healing.steps import (
    ENDPOINTS,
    count,
    count_each,
    end_hold,
    epoch_of,
    is_running,
    lose_all_data,
    lose_volumes,
    make_manual_request,
    wait_until_healthy,
    wait_until_uploaded,
)
from tests.members.holds import raise_and_resume
from tests.members.load import increment, running_replicas, total_of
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


def _restore(deployment, kind=RequestKind.CONTINUE, **arguments):
    """Do what `ha-counter restore` does. By default, that is `restore latest`."""
    make_manual_request(deployment, kind, **arguments)
    wait_until(lambda: deployment.kubernetes.record.open_request is None, "the restore is done", timeout=2 * TIMEOUT)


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


def _lose_bucket_to_drill(deployment):
    """Have a second deployment take over the bucket while the first one keeps counting. Returns both histories."""
    _count_and_upload(deployment, orders=10, invoices=10)
    drill = count_elsewhere(deployment.backup_variables, invoices=20)
    return count_each(orders=90, invoices=1), drill


def taken_bucket(deployment, rng):
    """A recovery drill takes over production's bucket. The alert fires, and the advised command runs before a loss."""
    with _with_bucket(deployment):
        histories = _lose_bucket_to_drill(deployment)
        _wait_for_advice(deployment)
        metrics = call(BACKUP_METRICS_URL, 5.0).decode()
        assert alert_errors(metrics, "another deployment is counting", deployment.folder) == ""
        _restore(deployment)
        _assert_survives_loss(deployment, _assert_continues_from(deployment, *histories))


def taken_bucket_and_restart(deployment, rng):
    """Like `taken_bucket`, but production restarts. Its members wait, and its backup service keeps its own count."""
    with _with_bucket(deployment):
        histories = _lose_bucket_to_drill(deployment)
        counted_at = time.time()
        wait_until(lambda: deployment.has_saved(counted_at), "backup has what was counted")
        _stop_all(deployment)
        _deploy_again(deployment)
        _assert_members_wait(deployment)
        assert json.loads(call(f"{BACKUP_URL}/exports", TIMEOUT, None, b""))["named_sum"] == 100 + 11
        _restore(deployment)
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
        _restore(deployment)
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
        wait_until(lambda: deployment.kubernetes.record.open_request is None, "the restore is done")
        _assert_continues_from(deployment, *histories)


def fail_back_without_bucket(deployment, rng):
    """Fail back while the bucket is unreachable, so the members start with their own data.

    When the bucket is reachable again, the backup service reports the other history.
    """
    with _with_bucket(deployment) as garage:
        histories = _move_away(deployment)
        garage.stop()
        _deploy_again(deployment)
        wait_until_healthy(deployment)
        assert (epoch_of(deployment), count_each(invoices=1)[0]) == (1, {"invoices": 11})
        garage.start()
        wait_until(lambda: deployment.bucket().get("has_other_history"), "backup has read the bucket")
        _restore(deployment)
        _assert_continues_from(deployment, *histories)


def fail_back_to_snapshot(deployment, rng):
    """A restore with `--count back` also lets the waiting members start, and discards the other history.

    The other history stays discarded, even if nothing has been uploaded to the bucket since.
    """
    with _with_bucket(deployment) as garage:
        _count_and_upload(deployment, orders=10, invoices=10)
        deployment.take_snapshot()
        snapshot = json.loads(call(f"{BACKUP_URL}/snapshots", 5.0))["newest"]
        _stop_all(deployment)
        count_elsewhere(deployment.backup_variables, orders=90)
        garage.run("bucket", "deny", "--write", BUCKET, "--key", garage.access_key_id)
        _deploy_again(deployment)
        _assert_members_wait(deployment)
        _restore(deployment, RequestKind.SNAPSHOT, snapshot=snapshot, back=True)
        wait_until(lambda: "keys are refused" in (deployment.bucket().get("problem") or ""), "backup tries to upload")
        _stop_all(deployment)
        _deploy_again(deployment)
        wait_until_healthy(deployment)
        _restore(deployment)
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
            _restore(deployment)
            assert raise_and_resume([running], {"refunds": 3}) == {}
            assert running.replica.count_epoch > first.count_epoch
            assert increment(running.replica, name="refunds").value == 4
            assert increment(running.replica, name="tickets", key="a").value == first.value
        _assert_survives_loss(deployment, _assert_continues_from(deployment, *histories, is_resumed=True))


def mistyped_prefix_and_restore(deployment, rng):
    """Like `mistyped_prefix`, but a restore runs before the typo is found, so the real count has the earlier epoch."""
    with _with_bucket(deployment):
        histories = _recover_with_wrong_prefix(deployment)
        _restore(deployment)
        deployment.restart_backup(OFFSITE_URL=f"s3://{BUCKET}")
        _wait_for_advice(deployment)
        _restore(deployment)
        _assert_continues_from(deployment, *histories)


def rehearsal(deployment, rng):
    """A rehearsal that uses production's access key continues the count, and writes nothing to the bucket."""
    with _with_bucket(deployment) as garage:
        _count_and_upload(deployment, orders=10)
        variables = deployment.backup_variables | {"OFFSITE_OWNER": "ha-counter/rehearsal", "OFFSITE_READ_ONLY": "true"}
        values, _ = count_elsewhere(variables, orders=5)
        assert values == {"orders": 15}
        cluster = f"-C{deployment.kubernetes.record.cluster_id:016x}-"
        assert [each for each in garage.client().list().collect() if cluster not in each["path"]] == []
        deployment.restart_backup()  # so that the backup service checks the bucket now
        assert _count_and_upload(deployment, orders=1)[0] == {"orders": 11}
        assert deployment.bucket()["problem"] is None


def promoted_rehearsal(deployment, rng):
    """A rehearsal runs while production keeps counting. Then production is lost, and the rehearsal takes over."""
    make_link()
    with running_garage(deployment.folder / "garage", SHARED_HOST) as garage:
        lose_all_data(deployment)
        with second_deployment(garage.backup_variables(), is_first=True) as count_in_production:
            count_in_production(orders=10)
            variables = {"OFFSITE_OWNER": "ha-counter/rehearsal", "OFFSITE_READ_ONLY": "true"}
            _deploy_again(deployment, **garage.backup_variables() | variables)
            assert end_hold({"orders": 10}) == {}
            rehearsed = count_each(orders=1, invoices=5)
            assert rehearsed[0]["orders"] == 11
            production = count_in_production(orders=290)
        deployment.restart_backup(OFFSITE_READ_ONLY="false", OFFSITE_FORMER_OWNER="ha-counter/dev")
        _wait_for_advice(deployment)
        _restore(deployment)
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
    _restore(deployment)
    _assert_continues_from(deployment, real, meanwhile)


def empty_without_bucket(deployment, rng):
    """The operator runs `restore --empty` while the bucket is unreachable."""
    with _with_bucket(deployment) as garage, _lost_without_bucket(deployment, garage):
        _restore(deployment, RequestKind.EMPTY, back=False)
        end_hold({}, HoldReason.EMPTY)


def file_without_bucket(deployment, rng):
    """The operator restores an old export while the bucket is unreachable."""
    with _with_bucket(deployment) as garage:
        _count_and_upload(deployment, orders=10)
        export = json.loads(call(f"{BACKUP_URL}/exports", TIMEOUT, None, b""))
        content = call(f"{BACKUP_URL}/files/{export['name']}", TIMEOUT)
        with _lost_without_bucket(deployment, garage):
            upload = json.loads(response_body(Request(f"{BACKUP_URL}/files", content, method="PUT"), TIMEOUT))
            _restore(deployment, RequestKind.SNAPSHOT, snapshot=upload["name"], back=False)
            end_hold({})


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
    taken_bucket,
    taken_bucket_and_restart,
    fail_back,
    fail_back_from_other_stack,
    fail_back_without_bucket,
    fail_back_to_snapshot,
    mistyped_prefix,
    mistyped_prefix_and_restore,
    rehearsal,
    promoted_rehearsal,
    empty_without_bucket,
    file_without_bucket,
    stored_bucket,
    incomplete_bucket,
)
