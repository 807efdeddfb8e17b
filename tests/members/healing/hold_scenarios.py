"""Scenarios about when a hold begins, and about what it prevents."""

import shutil
import time
from contextlib import ExitStack
from unittest.mock import patch

from chaos.history import answered
from service.holds import HoldReason
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.healing.steps import (
    CLUSTER,
    ENDPOINTS,
    count,
    counting,
    epoch_of,
    lose_all_data,
    lose_volumes,
    wait_until_healthy,
    wait_until_saved,
)
from tests.members.holds import assert_no_hold, hold, raise_and_resume
from tests.members.load import increment, running_replicas, total_of
from tests.members.operators import clients_of, operator_of_new_replica

# The scenario has its own network namespace, so the port is free.
_PORT = "9200"


def losses_with_retrying_clients(deployment, _rng):
    """Three times, the replica is killed and all members' volumes are lost. No client gets a duplicate.

    At first, the backup service runs until the end. Then it has missed increments. Finally, its volume is lost, too.
    """
    # The last replica outlives the clients, because they wait for their last values.
    with ExitStack() as stack, clients_of(f"http://127.0.0.1:{_PORT}") as answers:
        with operator_of_new_replica(CLUSTER, PORT=_PORT):
            _wait_until_saved(deployment, answers)
        deployment.stop_backup()
        _lose_members(deployment)

        with operator_of_new_replica(CLUSTER, PORT=_PORT) as operator:
            _raise_and_resume(operator, answers, "loss", "increments may have been lost")
            _wait_until_saved(deployment, answers)
            deployment.stop_backup()
            _wait_for_values(answers)
        _lose_members(deployment)

        with operator_of_new_replica(CLUSTER, PORT=_PORT) as operator:
            assert _raise_and_resume(operator, answers, "loss", "increments may have been lost") > 0
        deployment.stop_backup()
        shutil.rmtree(deployment.folder / "snapshots")
        _lose_members(deployment)

        operator = stack.enter_context(operator_of_new_replica(CLUSTER, PORT=_PORT))
        assert total_of(ENDPOINTS) == 0
        _raise_and_resume(operator, answers, "empty", "began without data")
    owners = {(answer.value, answer.increment) for answer in answered(answers)}
    assert len(owners) == len({value for value, _ in owners}), "a value was returned for several increments"


def _lose_members(deployment):
    lose_volumes(deployment, *range(3))
    deployment.start_backup()
    wait_until_healthy(deployment)


def _raise_and_resume(operator, answers, reason, cause):
    """Check the hold, end it, and check that the count continues. Returns by how much the total was behind."""
    seen, total = len(answers), total_of(ENDPOINTS)
    wait_until(lambda: len(answers) > seen + 20, "the clients have retried")
    count_epoch = int(operator.request("GET", "/fetch").headers["X-Count-Epoch"])
    assert all(answer.count_epoch < count_epoch for answer in answers), "a client got a value on hold"
    assert cause in operator.request("POST", "/increment").text
    highest = max(answer.value for answer in answers)

    assert operator.run("raise", "", str(highest), "--yes")[0] == 0
    assert operator.run("resume", "--yes", f"--reason={reason}")[0] == 0

    wait_until(lambda: any(each.value == max(highest, total) + 1 for each in answers), "the count continues")
    _wait_for_values(answers)
    return highest - total


def _wait_for_values(answers):
    seen = len(answered(answers))
    wait_until(lambda: len(answered(answers)) > seen + 50, "the clients get values")


def _wait_until_saved(deployment, answers):
    _wait_for_values(answers)
    now = time.time()
    wait_until(lambda: deployment.has_saved(now), "backup has what was counted")


def volumes_lost_after_hold(deployment, _rng):
    """All volumes are lost during a manual hold, and again right after it has ended. The count epoch stays."""
    with running_replicas(ENDPOINTS, timeout=TIMEOUT) as running:
        first = increment(running[0].replica)
        now = time.time()
        wait_until(lambda: deployment.has_saved(now), "backup has what was counted")
        hold(running[1])
        _lose_volumes_under(deployment, running)
        assert raise_and_resume(running, {"": first.value}, HoldReason.MANUAL) == {}
        _lose_volumes_under(deployment, running)
        assert_no_hold(running)
        last = increment(running[2].replica)
    assert (last.value, last.count_epoch) == (first.value + 1, first.count_epoch)


def _lose_volumes_under(deployment, running):
    """Lose all volumes, and wait until the running replicas have joined the next epoch."""
    epoch = epoch_of(deployment)
    lose_volumes(deployment, *range(3))
    wait_until(lambda: all(each.replica.epoch_state.epoch.number > epoch for each in running), "the replicas join")
    wait_until_healthy(deployment)


def backup_restarts_during_restore(deployment, _rng):
    """All volumes are lost, and the backup service is down when the first member begins to download. No hold begins."""
    kubernetes, write_record = deployment.kubernetes, deployment.kubernetes.write_record

    def write_and_restart_backup(record, *arguments):
        is_next_epoch = (kubernetes.record.epoch, record.epoch) == (1, 2)
        is_written = write_record(record, *arguments)
        if is_written and is_next_epoch:
            deployment.restart_backup()
        return is_written

    with counting() as clients, patch.object(kubernetes, "write_record", write_and_restart_backup):
        wait_until_saved(deployment, clients)
        _lose_volumes_under(deployment, clients.running)
    assert epoch_of(deployment) == 2


def first_epoch_fails(deployment, _rng):
    """In a first deployment, the seed of the first epoch is lost. The second attempt begins without a hold."""
    kubernetes = deployment.kubernetes
    lose_all_data(deployment)
    kubernetes.has_first_record = True  # as in a new stack
    write_record = kubernetes.write_record

    def write_and_lose_seed(record, *arguments):
        is_first_attempt = (kubernetes.record.epoch, record.epoch) == (0, 1)
        is_written = write_record(record, *arguments)
        if is_written and is_first_attempt:
            lose_volumes(deployment, *record.voters)
        return is_written

    with patch.object(kubernetes, "write_record", write_and_lose_seed):
        deployment.start_backup()
        deployment.start_controller()
        wait_until_healthy(deployment)
    assert (count(1).value, epoch_of(deployment)) == (1, 2)


HOLD_SCENARIOS = (
    losses_with_retrying_clients,
    volumes_lost_after_hold,
    backup_restarts_during_restore,
    first_epoch_fails,
)
