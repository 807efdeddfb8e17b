"""Creation of a new epoch's data dir: from a snapshot and its journal, from a member's own data, or empty.

The data is first prepared in a standalone etcd that listens only on localhost. All receipts are deleted, so that no
earlier batch can still be counted, and the key `epoch` records what was restored. Counting resumes only after the
replicas have merged the values that they remember (see `service/epochs.py`).
"""

import errno
import json
import math
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from urllib.request import Request

from etcd import keys
from member import command
from member.addresses import PEER_PORT, url_of
from member.command import FirstMember
from member.data_dir import DataDir, database_in
from member.messages import ASIDE_DATA, OWN_DATA, Begin
from member.settings import MemberSettings
from member.standalone_etcd import DataOperationError, StandaloneEtcd, run, run_standalone
from service import web
from service.epochs import FIRST_EPOCH, Epoch, View, count_epoch_of_format_1, new_count_epoch, parse_epoch
from service.holds import Acceptance, HoldReason

# The standalone etcd's JSON API takes keys as text.
_TOTALS, _RECEIPTS, _VIEWS = keys.TOTAL_PREFIX.decode(), keys.RECEIPT_PREFIX.decode(), keys.VIEW_PREFIX.decode()
_RESUMED = keys.RESUMED.decode()

# Read timeout for downloads from the backup service, in seconds. Before the service sends the first bytes, it reads the
# whole file, which may be 8 GiB in size and on a slow network share.
_DOWNLOAD_TIMEOUT = 300.0

# Seconds for which a failed download is retried, which is enough for a restart of the backup service. Giving up costs
# an epoch number, and the replicas can then no longer show that they have all values.
_RETRY_TIME = 90.0
_RETRY_INTERVAL = 1.0

# Timeout for the bucket's totals, in seconds. The backup service has to download a snapshot, and to open it in etcd.
_MERGE_TIMEOUT = 3600.0

# The speed at which etcd opens a snapshot on a busy CPU. A restore waits no longer for the backup service's own totals,
# because a hanging snapshot volume may be the reason for the restore.
_OPENED_BYTES_PER_SECOND = 3_000_000

# The share of its usual memory that etcd gets in a merge. The merged totals need the rest.
_MEMORY_SHARE_IN_MERGE = 0.75


def begin_epoch(member: MemberSettings, data_dir: DataDir, order: Begin) -> None:
    """Create and activate the data dir of a new epoch. Raises DataOperationError, web.WebError and OSError."""
    steps = _StepTimer()
    # Beside the new data dir, the volume has space for only one old database, and not for its Raft log.
    if ASIDE_DATA in (order.source, *order.newest):
        data_dir.discard()
    else:
        data_dir.set_aside()
    first_member = FirstMember(
        member.name, url_of(member.name, PEER_PORT, tls=member.identity is not None), order.token
    )
    newest_totals = _read_newest_totals(order.newest, member, data_dir, first_member)
    if order.newest:
        steps.log("reading the newest totals")
    new_dir = data_dir.make_new()
    with _database_of(order.source, member, data_dir) as database:
        if database is not None:
            steps.log("fetching the database")
            run(command.restore(database, new_dir, first_member, order.bump))
            steps.log("restoring the database")
    print("preparing the restored data in a standalone etcd", flush=True)
    memory_share = _MEMORY_SHARE_IN_MERGE if order.merge or newest_totals else 1
    with run_standalone(new_dir, first_member, member.identity, memory_share) as etcd:
        steps.log("starting the standalone etcd")
        last_counted = etcd.revision() - order.bump
        keep_receipts(etcd)
        # A rollback skips the journal, which has the increments after the snapshot.
        if order.source not in ("", OWN_DATA, ASIDE_DATA) and not order.back:
            # Replay the journal as it arrives, because the volume may have no space for it beside the databases.
            # Its lines have absolute values, so replaying some of them twice does no harm.
            url = f"{member.backup_url}/journals/{order.source}"
            journal_end = _retry(lambda: etcd.replay_journal(web.read_lines(url, _DOWNLOAD_TIMEOUT, member.identity)))
            last_counted = max(last_counted, journal_end)
            steps.log("replaying the journal")
        write_epoch(etcd, order, last_counted)
        steps.log("writing the epoch")
        if newest_totals:
            merge_totals(etcd, newest_totals)
            newest_totals.clear()  # the bucket's totals need the memory
            steps.log("merging the newest totals")
        if order.merge:
            merge_totals(etcd, _totals_from_backup(member, "/offsite/totals", _MERGE_TIMEOUT))
            steps.log("merging the bucket's totals")
    steps.log("stopping the standalone etcd")
    data_dir.activate_new(order.epoch)


class _StepTimer:
    def __init__(self) -> None:
        self._started_at = time.monotonic()

    def log(self, step: str) -> None:
        """Log the duration of a step that has just ended, and that began when the previous one ended."""
        now = time.monotonic()
        print(f"{step} took {now - self._started_at:.1f} s", flush=True)
        self._started_at = now


@contextmanager
def _database_of(source: str, member: MemberSettings, data_dir: DataDir) -> Iterator[Path | None]:
    """Yield the file to restore, or None for no data, and ensure that a copy of it fits on the volume.

    A snapshot is downloaded and verified first, and deleted afterwards.
    """
    if not source:
        yield None
    elif source in (OWN_DATA, ASIDE_DATA):
        database = database_in(data_dir.aside)
        data_dir.make_space_for_restore(database.stat().st_size, may_remove_aside=False)
        yield database
    elif not member.backup_url:
        raise DataOperationError(f"can't download {source}: there is no backup service (BACKUP_URL is not set)")
    else:
        file = data_dir.sibling("file")
        _retry(lambda: _download(source, member, data_dir, file))
        data_dir.make_space_for_restore(file.stat().st_size, may_remove_aside=True)
        yield file
        file.unlink()


def _download(snapshot: str, member: MemberSettings, data_dir: DataDir, file: Path) -> None:
    file.unlink(missing_ok=True)  # a part from the last attempt takes space
    with web.send(Request(f"{member.backup_url}/files/{snapshot}"), _DOWNLOAD_TIMEOUT, member.identity) as response:
        data_dir.make_space_for_download(response.length or 0)
        web.save(response, file)


def _retry[Result](download: Callable[[], Result]) -> Result:
    """Call `download` until it succeeds. Raises WebError if its file is gone, or _RETRY_TIME after its first error."""
    deadline = math.inf
    while True:
        try:
            return download()
        except web.WebError as error:
            deadline = min(deadline, time.monotonic() + _RETRY_TIME)
            if isinstance(error, web.NotFoundError) or time.monotonic() >= deadline:
                raise
            print(f"a download has failed, retrying: {error}", flush=True)
        time.sleep(_RETRY_INTERVAL)


def _read_newest_totals(
    sources: Sequence[str], member: MemberSettings, data_dir: DataDir, first_member: FirstMember
) -> dict[str, int | None]:
    """Return the totals of the first source that can be read, or none. Unreadable data may be why a restore runs.

    Raises OSError instead if intact data only lack the space for their copy, so that the controller waits for space.
    """
    lack_of_space = None
    for source in sources:
        try:
            if source not in (OWN_DATA, ASIDE_DATA):
                timeout = _DOWNLOAD_TIMEOUT + member.quota / _OPENED_BYTES_PER_SECOND
                return _totals_from_backup(member, "/totals/latest", timeout)
            copy = data_dir.make_new()
            with _database_of(source, member, data_dir) as database:
                assert database is not None
                run(command.restore(database, copy, first_member, 0))
            with run_standalone(copy, first_member, member.identity, _MEMORY_SHARE_IN_MERGE) as etcd:
                return read_totals(etcd)
        except (DataOperationError, web.WebError, OSError) as error:
            print(f"can't read the newest totals from {source!r}, so they may be lost: {error}", flush=True)
            if isinstance(error, OSError) and error.errno == errno.ENOSPC:
                lack_of_space = error
    if lack_of_space:
        raise lack_of_space
    return {}


def _totals_from_backup(member: MemberSettings, path: str, timeout: float) -> dict[str, int | None]:
    totals: dict[str, int | None] = json.loads(web.call(member.backup_url + path, timeout, member.identity))["totals"]
    return totals


def read_totals(etcd: StandaloneEtcd) -> dict[str, int | None]:
    """Return all totals by counter name, after migrating the data if they are in format 1. Invalid totals are None."""
    migrate_format_1(etcd)
    return {keys.counter_name(pair.key): keys.parse_total(pair.value) for pair in etcd.scan_prefix(_TOTALS)}


def keep_receipts(etcd: StandaloneEtcd) -> None:
    """Detach the receipts from their leases, which would expire while a long journal is replayed.

    The receipts list the replicas that were counting. Without them, the recovery would not notice a missing replica.
    """
    etcd.put_all((pair.key.decode(), "") for pair in etcd.read_prefix(_RECEIPTS))


def merge_totals(etcd: StandaloneEtcd, totals: dict[str, int | None]) -> None:
    """Raise each counter to its total in `totals`, if that is larger. Invalid totals stay as they are.

    The totals that are not larger are removed from `totals`. A copy would not fit into the member's memory.
    """
    for pair in etcd.scan_prefix(_TOTALS):
        name, own = pair.key.decode(errors="replace").removeprefix(_TOTALS), pair.value.strip()
        if not own.isdigit() or (totals.get(name) or 0) <= int(own):
            totals.pop(name, None)
    etcd.put_all((_TOTALS + name, str(total)) for name, total in totals.items() if total)


def write_epoch(etcd: StandaloneEtcd, order: Begin, last_counted: int) -> None:
    """Write the key `epoch` for a new epoch, create the key `resumed` if it is missing, and delete receipts and views.

    `last_counted` is the revision up to which the data contains all increments.
    """
    migrate_format_1(etcd)
    stored = _read_epoch(etcd)
    count_epoch = stored.count_epoch if stored and not stored.format_1 else 0
    if order.back:
        epoch = Epoch(order.epoch, new_count_epoch(count_epoch))
    elif order.merge or not order.data_epoch:  # the data is merged, diverged, from another deployment, or empty
        epoch = Epoch(order.epoch, count_epoch, View())
    elif stored and stored.restored_view:  # an earlier recovery was still in progress, so keep its view
        epoch = Epoch(order.epoch, count_epoch, stored.restored_view)
    else:
        receipts = frozenset(pair.key.decode() for pair in etcd.read_prefix(_RECEIPTS))
        view = View(order.data_epoch, at=last_counted, living=receipts)
        epoch = Epoch(order.epoch, count_epoch or new_count_epoch(), view)  # start a count epoch if none is known
    puts = {"epoch": epoch.encode().decode()}
    if not order.is_first and not etcd.read(_RESUMED):
        # Accept only the data's own count epoch, so that any new one puts counting on hold.
        marks = frozenset(() if order.source else [HoldReason.EMPTY])
        puts[_RESUMED] = Acceptance(0, count_epoch, marks).encode().decode()
    etcd.write(puts, deleted_prefixes=[_RECEIPTS, _VIEWS])


def _read_epoch(etcd: StandaloneEtcd) -> Epoch | None:
    """Return the stored epoch, or None if the key is missing or invalid, so that a restore can repair the key."""
    try:
        return parse_epoch(etcd.read("epoch").strip())
    except ValueError:
        return None


def migrate_format_1(etcd: StandaloneEtcd) -> None:
    """Migrate data from format 1, where the total is the sum of all shards (see `counter/protocol/format_1.py`)."""
    shards = {pair.key: pair.value for pair in etcd.read_prefix("c/")}
    if shards and shards.get(b"c/base") != b"taken over":
        total = sum(int(value.split()[0]) for value in shards.values())
        number = stored.number if (stored := _read_epoch(etcd)) else FIRST_EPOCH
        epoch = Epoch(number, count_epoch_of_format_1(number, etcd.read("count-epoch")))
        migrated = {"c/base": "taken over", "epoch": epoch.encode().decode()}
        # A counter that was never incremented has no key for its total.
        migrated |= {_TOTALS: str(total)} if total else {}
        etcd.write(migrated, deleted_prefixes=["c/s/", "o/", "count-epoch"])
