"""Creation of a new epoch's data dir: from a snapshot and its journal, from a member's own data, or empty.

The data is first prepared in a standalone etcd that listens only on localhost. All receipts are deleted, so that no
earlier batch can still be counted, and the key `epoch` records what was restored. Counting resumes only after the
replicas have merged the values that they remember (see `service/epochs.py`).
"""

import json
from collections.abc import Mapping

from member import command
from member.addresses import PEER_PORT, url_of
from member.command import FirstMember
from member.data_dir import DataDir, database_in
from member.messages import ASIDE_DATA, OWN_DATA, Begin
from member.settings import MemberSettings
from member.standalone_etcd import DataOperationError, StandaloneEtcd, run, run_standalone
from service import files, web
from service.epochs import FIRST_EPOCH, Epoch, View, count_epoch_of_format_1, new_count_epoch, parse_epoch

# Read timeout for downloads from the backup service, in seconds. Before the service sends the first bytes, it reads the
# whole file, which may be 8 GiB in size and on a slow network share.
_DOWNLOAD_TIMEOUT = 300.0

# Number of totals to read per request.
_TOTALS_PER_PAGE = 5000


def begin_epoch(member: MemberSettings, data_dir: DataDir, order: Begin) -> None:
    """Create and activate the data dir of a new epoch. Raises DataOperationError, web.WebError and OSError."""
    new_dir = data_dir.make_new()
    own_data_dir = {OWN_DATA: data_dir.path, ASIDE_DATA: data_dir.aside}.get(order.source)
    database = data_dir.sibling("file") if own_data_dir is None else database_in(own_data_dir)
    journal = data_dir.sibling("journal")
    if order.source and own_data_dir is None:
        if not member.backup_url:
            raise DataOperationError(
                f"can't download {order.source}: there is no backup service (BACKUP_URL is not set)"
            )
        web.download(f"{member.backup_url}/files/{order.source}", database, _DOWNLOAD_TIMEOUT, member.identity)
        if not order.back:  # a rollback skips the journal, which has the increments after the snapshot
            web.download(f"{member.backup_url}/journals/{order.source}", journal, _DOWNLOAD_TIMEOUT, member.identity)
    first_member = FirstMember(
        member.name, url_of(member.name, PEER_PORT, tls=member.identity is not None), order.token
    )
    if order.source:
        run(command.restore(database, new_dir, first_member, order.bump))
    with run_standalone(new_dir, first_member, member.identity) as etcd:
        last_counted = last_counted_revision(etcd)
        if files.exists(journal):
            with journal.open("rb") as lines:
                last_counted = max(last_counted, etcd.replay_journal(lines))
        write_epoch(etcd, order, last_counted)
        if order.merge:
            answer = web.call(f"{member.backup_url}/offsite/totals", _DOWNLOAD_TIMEOUT, member.identity)
            merge_totals(etcd, json.loads(answer)["totals"])
    data_dir.activate_new(order.epoch)


def merge_totals(etcd: StandaloneEtcd, totals: Mapping[str, int | None]) -> None:
    """Raise each counter to its total in another history, if that is larger. Invalid totals stay as they are."""
    own_totals = {pair.key: pair.value.strip() for pair in etcd.scan_prefix("n/", _TOTALS_PER_PAGE)}
    etcd.put_all(
        (f"n/{name}", str(total))
        for name, total in totals.items()
        if total and (own := own_totals.get(f"n/{name}".encode(), b"0")).isdigit() and total > int(own)
    )


def last_counted_revision(etcd: StandaloneEtcd) -> int:
    """Return a revision up to which the data contains all increments. etcd's newest revision may be higher.

    The key `ages` is included because it changes even while nothing is counted. Otherwise, a replica that has reloaded
    its state since the last increment would appear to lack results, and a restore would begin a new count epoch.
    """
    prefixes = ("n/", "w/", "c/", "ages")
    revisions = [pair.mod_revision for prefix in prefixes for pair in etcd.read_prefix(prefix, newest=True)]
    return max(revisions, default=0)


def write_epoch(etcd: StandaloneEtcd, order: Begin, last_counted: int) -> None:
    """Write the key `epoch` for a new epoch, and delete receipts and views.

    `last_counted` is the revision up to which the data contains all increments.
    """
    migrate_format_1(etcd)
    stored = _read_epoch(etcd)
    count_epoch = stored.count_epoch if stored and not stored.format_1 else 0
    if order.back:
        epoch = Epoch(order.epoch, new_count_epoch(count_epoch))
    elif order.merge or not order.data_epoch:  # the data is merged, from another deployment, or empty
        epoch = Epoch(order.epoch, count_epoch, View())
    elif stored and stored.restored_view:  # an earlier recovery was still in progress, so keep its view
        epoch = Epoch(order.epoch, count_epoch, stored.restored_view)
    else:
        receipts = frozenset(pair.key.decode() for pair in etcd.read_prefix("w/"))
        view = View(order.data_epoch, at=last_counted, living=receipts)
        epoch = Epoch(order.epoch, count_epoch or new_count_epoch(), view)  # start a count epoch if none is known
    etcd.write({"epoch": epoch.encode().decode()}, deleted_prefixes=["w/", "v/"])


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
        etcd.write(migrated | ({"n/": str(total)} if total else {}), deleted_prefixes=["c/s/", "o/", "count-epoch"])
