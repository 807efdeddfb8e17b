"""Scenarios in which an operator restores an old file, or no data, while no replica remembers the totals."""

import shutil
import time

from controller.record import RequestKind
from member.data_dir import database_in
from service.holds import HoldReason
from tests.members.cluster import wait_until
from tests.members.healing.steps import (
    ENDPOINTS,
    count_each,
    end_hold,
    export,
    is_running,
    lose_volumes,
    make_manual_request,
    restore,
    upload,
    wait_for_restore,
    wait_until_healthy,
)
from tests.members.load import total_of

_IN_FILE = {"orders": 5, "invoices": 0}
_NEWEST = {"orders": 25, "invoices": 3}

# The bytes at the start of a database that say where its tree begins.
_META_PAGES = 2 * 4096


def _export_and_count(deployment):
    """Return a file with the totals _IN_FILE. The members and the backup service then have the totals _NEWEST."""
    count_each(**_IN_FILE)
    _wait_until_saved(deployment)
    file = export()
    count_each(**{name: _NEWEST[name] - total for name, total in _IN_FILE.items()})
    _wait_until_saved(deployment)
    return file


def _wait_until_saved(deployment):
    counted_at = time.time()
    wait_until(lambda: deployment.has_saved(counted_at), "backup has what was counted")


def _assert_continues_from(deployment, totals, reason=HoldReason.LOSS):
    wait_for_restore(deployment)
    wait_until_healthy(deployment)
    assert {name: total_of(ENDPOINTS, name) for name in totals} == totals
    end_hold({}, reason)
    assert count_each(orders=1, invoices=1)[0] == {name: total + 1 for name, total in totals.items()}


def old_file_while_members_hang(deployment, rng):
    """Two members hang, so etcd has no quorum. A restore with `--count continue` keeps the totals."""
    file, kubernetes = _export_and_count(deployment), deployment.kubernetes
    *hanging, running = rng.sample(range(3), 3)
    with kubernetes.paused(*hanging):
        make_manual_request(deployment, RequestKind.SNAPSHOT, snapshot=upload(file))
        wait_until(lambda: not is_running(running), "the restore has begun")
    _assert_continues_from(deployment, _NEWEST)


def old_file_with_only_backup(deployment, _rng):
    """All members have lost their volumes, so the totals come from the backup service."""
    snapshot = upload(_export_and_count(deployment))
    deployment.stop_controller()  # it would restore the newest data by itself
    lose_volumes(deployment, *range(3))
    make_manual_request(deployment, RequestKind.SNAPSHOT, snapshot=snapshot)
    deployment.start_controller()
    _assert_continues_from(deployment, _NEWEST)


def old_file_with_only_member(deployment, rng):
    """The snapshot volume and two members' volumes are lost, so the totals come from the third member."""
    file = _export_and_count(deployment)
    deployment.stop_controller()
    deployment.stop_backup()
    shutil.rmtree(deployment.folder / "snapshots")
    lose_volumes(deployment, *rng.sample(range(3), 2))
    deployment.start_backup()
    make_manual_request(deployment, RequestKind.SNAPSHOT, snapshot=upload(file))
    deployment.start_controller()
    _assert_continues_from(deployment, _NEWEST)


def old_file_with_damaged_data(deployment, _rng):
    """All databases and snapshots have damaged pages. That loses the newest totals, but does not block the restore."""
    snapshot, kubernetes = upload(_export_and_count(deployment)), deployment.kubernetes
    deployment.stop_controller()
    for member in range(3):
        kubernetes.lose_node(member, keeps_volume=True)
    snapshots = [file for file in (deployment.folder / "snapshots").glob("*.db") if file.stem != snapshot]
    for file in [*snapshots, *(database_in(pod.data_dir) for pod in kubernetes.pods.values())]:
        content = file.read_bytes()
        file.write_bytes(content[:_META_PAGES].ljust(len(content), b"\xff"))
    make_manual_request(deployment, RequestKind.SNAPSHOT, snapshot=snapshot)
    deployment.start_controller()
    for member in range(3):
        kubernetes.return_node(member)
    _assert_continues_from(deployment, _IN_FILE)


def empty_and_back(deployment, _rng):
    """`restore --empty --count continue` keeps the totals, while a restore with `--count back` gives them up."""
    file = _export_and_count(deployment)
    restore(deployment, RequestKind.EMPTY)
    _assert_continues_from(deployment, _NEWEST, HoldReason.EMPTY)
    restore(deployment, RequestKind.SNAPSHOT, snapshot=upload(file), back=True)
    _assert_continues_from(deployment, _IN_FILE)


RESTORE_SCENARIOS = (
    old_file_while_members_hang,
    old_file_with_only_backup,
    old_file_with_only_member,
    old_file_with_damaged_data,
    empty_and_back,
)
