import errno
import json
import os
import random
from datetime import UTC, datetime, timedelta
from unittest.mock import Mock

import pytest

from backup.count_at_revision import CountAtRevision
from backup.problems import SnapshotError
from backup.snapshots import Snapshot, Snapshots, _names_to_keep
from service import files

NOW = datetime.now(UTC)


@pytest.fixture
def add(tmp_path):
    """Add a snapshot to the volume, as the backup service does."""
    (tmp_path / "volume").mkdir()
    (tmp_path / "taken").write_bytes(b"database")

    def run(revision=7, epoch=1, cluster=0xA, reason="schedule"):
        volume = Snapshots(tmp_path / "volume")
        volume.reload()
        return volume.add(tmp_path / "taken", reason, CountAtRevision(epoch, cluster, revision, 3, NOW))

    return run


@pytest.fixture
def volume(tmp_path):
    return Snapshots(tmp_path / "volume")


def test_saved_snapshots_are_listed_with_their_description(add, volume):
    first, second = add(7), add(9)
    volume.reload()
    assert list(volume.usable.values()) == [first, second]
    assert (first.name[:36], first.count, first.size) == ("snapshot-E000001-R000000000000000000", 3, 8)
    assert volume.newest() == second
    assert volume.path(first.name).read_bytes() == b"database"


def test_snapshot_has_the_time_of_its_content(add, volume, tmp_path):
    add()
    time = datetime(2026, 3, 4, 5, 6, 7, tzinfo=UTC)
    older = volume.add(tmp_path / "taken", "offsite", CountAtRevision(1, 0xA, 5, 3, time, 2, 351))
    reloaded = Snapshots(volume.folder)
    reloaded.reload()
    assert next(iter(reloaded.usable.values())) == older
    assert (older.time, older.named_counters, older.named_sum) == (time, 2, 351)
    assert "-20260304T050607Z-" in older.name


def test_newest_snapshot_is_of_newest_epoch(add, volume):
    add(9)
    newest = add(5, epoch=2, cluster=0xB)
    add(99, epoch=9, cluster=0, reason="upload")
    volume.reload()
    assert volume.newest() == newest


@pytest.mark.parametrize(
    ("damage", "reason"),
    [
        (lambda path: path.write_bytes(b""), "has 0 bytes, but must have 8"),
        (lambda path: path.write_bytes(b"data"), "has 4 bytes"),
        (lambda path: path.unlink(), "No such file"),
        (lambda path: path.with_suffix(".json").write_text("{"), "Expecting"),
        (lambda path: path.with_suffix(".json").write_text("{}"), "time"),
        (lambda path: path.with_suffix(".json").unlink() or path.with_suffix(".json").mkdir(), "it can't be read"),
    ],
    ids=["empty", "cut", "gone", "no description", "another one", "an unreadable one"],
)
def test_damaged_snapshot_is_unusable_with_its_reason(add, volume, damage, reason):
    valid, damaged = add(7), add(9)
    damage(volume.path(damaged.name))
    volume.reload()
    assert volume.newest() == valid
    assert reason in volume.unusable[damaged.name]
    volume.remove_old()
    assert len(list(volume.folder.glob(f"{damaged.name}*"))) > 0, "operators may want to examine it"


def test_verification_rejects_changed_or_unreadable_file(add, volume, monkeypatch):
    changed, unreadable = add(), add()
    volume.reload()
    volume.path(changed.name).write_bytes(b"databasE")
    with pytest.raises(ValueError, match="its sha256 is"):
        volume.verify(changed)

    monkeypatch.setattr(files, "sha256", Mock(side_effect=OSError(errno.EIO, "a bad sector")))
    with pytest.raises(ValueError, match="a bad sector"):
        volume.verify(unreadable)
    (volume.folder / "epochs.json").unlink()
    (volume.folder / "epochs.json").mkdir()
    with pytest.raises(OSError, match="Is a directory"):
        volume.verify(unreadable)


def test_snapshot_of_another_deployment_is_unusable(add, volume, tmp_path):
    add()
    (tmp_path / "other").mkdir()
    other = Snapshots(tmp_path / "other")
    foreign = other.add(tmp_path / "taken", "schedule", CountAtRevision(3, 0xC, 99, 3, NOW))
    for path in other.folder.glob("snapshot*"):
        path.rename(volume.folder / path.name)
    volume.reload()
    assert "it belongs to another deployment" in volume.unusable[foreign.name]


def test_new_cluster_without_later_epoch_is_rejected(add, volume):
    snapshot = add(epoch=3)
    with pytest.raises(SnapshotError, match="each deployment needs its own volume"):
        add(epoch=3, cluster=0xD)
    volume.path(snapshot.name).unlink()
    add(epoch=1, cluster=0xD)


def test_deleted_snapshot_is_no_longer_listed(add, volume):
    add()
    volume.reload()
    for path in volume.folder.iterdir():
        path.unlink()
    volume.reload()
    assert volume.newest() is None


def test_incomplete_files_of_dead_writer_are_removed(add, volume):
    complete, incomplete = add(), add()
    volume.path(incomplete.name).with_suffix(".json").unlink()
    (volume.folder / "x.part").touch()
    volume.reload()
    volume.remove_old()
    assert {path.name for path in volume.folder.iterdir()} == {
        "epochs.json",
        f"{complete.name}.db",
        f"{complete.name}.json",
    }


def test_removed_snapshots_are_not_remembered(add, volume):
    for revision in range(20):
        add(revision)
    volume.remove_old()
    assert volume.verified == volume.usable.keys()
    assert len(volume.verified) < 20


def test_brief_volume_failure_deletes_no_snapshot(add, volume):
    snapshot = add()
    volume.reload()
    file = volume.path(snapshot.name).with_suffix(".json")
    file.rename(volume.folder / "meanwhile")
    file.symlink_to(file)  # every version of `Path.exists` returns False after this error
    with pytest.raises(OSError, match="symbolic links"):
        volume.remove_old()
    file.unlink()
    (volume.folder / "meanwhile").rename(file)
    volume.verify(snapshot)


def test_descriptions_of_earlier_releases_are_read(add, volume):
    snapshot = add()
    path = volume.path(snapshot.name).with_suffix(".json")
    description = json.loads(path.read_text())
    path.write_text(
        json.dumps(description | {"bump": 100, "proof": {"state": "proven", "detail": ""}, "checksum": "x"})
    )
    volume.reload()
    assert volume.usable[snapshot.name].revision == 107
    path.write_text(json.dumps(description | {"proof": {"state": "failed", "detail": "another hash"}}))
    reloaded = Snapshots(volume.folder)
    reloaded.reload()
    assert "another hash" in reloaded.unusable[snapshot.name]


def snapshot_taken_ago(hours, reason="schedule"):
    time, cluster = NOW - timedelta(hours=hours), 0 if reason == "upload" else 0xA
    return Snapshot(f"{hours} {reason}", time, reason, 1, cluster, int(10**6 - hours * 60), 1, 1, "")


def test_newest_hourly_and_daily_snapshots_are_kept():
    snapshots = [snapshot_taken_ago(minutes / 60) for minutes in range(0, 60 * 24 * 10, 5)]
    kept = _names_to_keep(random.sample(snapshots, len(snapshots)), "", is_full=False)
    assert {one.name for one in snapshots[:12]} <= kept
    assert 12 + 23 + 6 <= len(kept) <= 12 + 25 + 8


def test_full_volume_deletes_oldest_but_keeps_two():
    snapshots = [snapshot_taken_ago(minutes) for minutes in range(4)]
    assert _names_to_keep(snapshots, "", is_full=False) == {one.name for one in snapshots}
    assert _names_to_keep(snapshots, "", is_full=True) == {one.name for one in snapshots[:3]}
    assert _names_to_keep(snapshots[:2], "", is_full=True) == {one.name for one in snapshots[:2]}


def test_uploads_are_kept_for_a_day():
    assert _names_to_keep([snapshot_taken_ago(1, "upload"), snapshot_taken_ago(25, "upload")], "", is_full=True) == {
        "1 upload"
    }


def test_missing_clusters_are_added_to_list_later(add, volume, monkeypatch):
    add()
    volume.reload()
    new_snapshot = volume.folder.parent / "taken", "epoch", CountAtRevision(2, 0xB, 9, 3, NOW)
    with monkeypatch.context() as full:
        full.setattr(files, "write", Mock(side_effect=OSError(errno.ENOSPC, "no space left")))
        with pytest.raises(OSError, match="no space left"):
            volume.add(*new_snapshot)
    newest = volume.add(*new_snapshot)
    restarted = Snapshots(volume.folder)
    restarted.reload()
    assert restarted.newest() == newest
    (volume.folder / "epochs.json").unlink()
    add(epoch=2, cluster=0xB)
    restarted_again = Snapshots(volume.folder)
    restarted_again.reload()
    assert len(restarted_again.usable) == 3, "including those of earlier clusters"


def test_unreadable_volume_does_not_count_as_empty(add, volume, monkeypatch):
    add()
    for name in ("listdir", "scandir"):
        monkeypatch.setattr(os, name, Mock(side_effect=OSError(errno.EACCES, "it hangs")))
    with pytest.raises(OSError, match="it hangs"):
        volume.reload()
