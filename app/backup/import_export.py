"""Export and import of snapshots. Each snapshot is opened in a standalone etcd that no other client can reach.

All functions raise DataOperationError if the snapshot can't be processed, and may raise OSError. `scratch` is a folder
for temporary files. `identity` holds the standalone etcd's certificate, and is None without TLS.
"""

import shutil
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

from backup.count_at_revision import CountAtRevision, NamedTotal
from etcd import keys
from member import command
from member.command import FirstMember
from member.seeding import migrate_format_1, read_totals
from member.standalone_etcd import BadDataError, StandaloneEtcd, revision_of, run, run_standalone
from service.epochs import FIRST_EPOCH, parse_epoch
from service.tls import Identity


def export(
    snapshot: Path, journal: Iterable[bytes], target: Path, scratch: Path, identity: Identity | None
) -> CountAtRevision:
    """Apply journal lines to a snapshot, and save the result to `target`. A deployment can be restored from it."""
    with _run_on_copy(snapshot, scratch, identity) as etcd:
        etcd.replay_journal(journal)
        migrate_format_1(etcd)  # after the replay, because the journal may also be in format 1
        # A hold belongs to its deployment. A restore from the file begins a new count epoch, and so a hold of its own.
        etcd.write({}, deleted_prefixes=[keys.RESUMED.decode()])
        etcd.save_snapshot(target)
        return _read_content(etcd, revision_of(target))


def verify(file: Path, scratch: Path, identity: Identity | None) -> CountAtRevision:
    """Return the count in a snapshot that was taken elsewhere. Raises BadDataError if the snapshot is invalid."""
    revision = revision_of(file)  # detect corruption first, because starting etcd can also fail for other reasons
    with _run_on_copy(file, scratch, identity) as etcd:
        migrate_format_1(etcd)
        return _read_content(etcd, revision)


def totals_in(snapshot: Path, scratch: Path, identity: Identity | None) -> dict[str, int | None]:
    """Return a snapshot's totals, keyed by counter name. An invalid total is None."""
    with _run_on_copy(snapshot, scratch, identity) as etcd:
        return read_totals(etcd)


@contextmanager
def _run_on_copy(snapshot: Path, scratch: Path, identity: Identity | None) -> Iterator[StandaloneEtcd]:
    """Run an etcd on a copy of a snapshot, and delete the copy afterwards."""
    data_dir, first_member = scratch / "opened", FirstMember("backup", "http://localhost:2380", "backup")
    shutil.rmtree(data_dir, ignore_errors=True)
    try:
        run(command.restore(snapshot, data_dir, first_member, 0))
        with run_standalone(data_dir, first_member, identity) as etcd:
            yield etcd
    finally:
        shutil.rmtree(data_dir, ignore_errors=True)


def _read_content(etcd: StandaloneEtcd, revision: int) -> CountAtRevision:
    stored = etcd.read("epoch").strip()
    try:
        epoch = parse_epoch(stored).number if stored else FIRST_EPOCH
    except ValueError:
        raise BadDataError(
            f"it contains no ha-counter data: its etcd key `epoch` is {stored.decode(errors='replace')!r}"
        ) from None
    count = keys.parse_total(etcd.read(keys.total_key("").decode())) or 0  # 0 if it is invalid, as in `read_count`
    return CountAtRevision(epoch, 0, revision, count, datetime.now(UTC)).with_totals(_read_totals(etcd))


def _read_totals(etcd: StandaloneEtcd) -> Iterator[NamedTotal]:
    for pair in etcd.scan_prefix(keys.TOTAL_PREFIX.decode()):
        yield keys.counter_name(pair.key), keys.parse_total(pair.value)
