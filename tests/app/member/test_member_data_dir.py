import errno
import json
import os
import shutil
from contextlib import nullcontext
from unittest.mock import Mock

import pytest

from member.data_dir import DataDir, database_in, epoch_of, revision_in
from service import files
from tests.app.member.data_dirs import fill_data_dir


@pytest.fixture
def data_dir(tmp_path):
    return DataDir(tmp_path / "data")


def test_new_volume_has_no_data(data_dir):
    assert (epoch_of(data_dir.path), epoch_of(data_dir.aside)) == (None, None)


def test_epoch_is_read_from_marker(data_dir):
    fill_data_dir(data_dir.path, 3)
    assert epoch_of(data_dir.path) == 3


@pytest.mark.parametrize("marker", [None, "", "{}", '{"epoch": "x"}'])
def test_data_without_valid_marker_have_epoch_0(data_dir, marker):
    fill_data_dir(data_dir.path)
    if marker is not None:
        (data_dir.path / "marker").write_text(marker)
    assert epoch_of(data_dir.path) == 0


def test_file_is_synced_before_it_is_renamed(tmp_path, fsync_calls):
    """Otherwise a machine crash could leave a truncated snapshot under its final name."""
    files.write(tmp_path / "a", [b"text"])
    file, part_path = tmp_path / "a", tmp_path / "a.part"
    assert fsync_calls == [(file.stat().st_ino, [part_path]), (tmp_path.stat().st_ino, [file])]


def test_activated_data_dir_keeps_previous_one_aside(data_dir, fsync_calls):
    fill_data_dir(data_dir.path, 3)
    fill_data_dir(data_dir.aside, 1)
    fill_data_dir(data_dir.make_new() / "inside")
    data_dir.activate_new(4)
    assert json.loads((data_dir.path / "marker").read_text()) == {"epoch": 4}
    assert (data_dir.path / "inside").exists()
    assert epoch_of(data_dir.aside) == 3
    assert fsync_calls[-1] == (data_dir.path.parent.stat().st_ino, [data_dir.path, data_dir.aside])


def test_partly_removed_data_dir_has_no_epoch(data_dir, monkeypatch):
    fill_data_dir(data_dir.path, 3)
    fill_data_dir(data_dir.aside, 1)
    monkeypatch.setattr(shutil, "rmtree", Mock(side_effect=KeyboardInterrupt))
    with pytest.raises(KeyboardInterrupt):
        data_dir.set_aside()
    assert epoch_of(data_dir.aside) is None


def test_empty_data_dir_does_not_replace_old_data(data_dir):
    fill_data_dir(data_dir.aside, 1)
    data_dir.make_new()
    data_dir.activate_new(4)
    data_dir.set_aside()
    assert (epoch_of(data_dir.aside), data_dir.path.exists()) == (1, False)


def test_leftovers_of_killed_member_are_removed(data_dir):
    fill_data_dir(data_dir.path, 3)
    fill_data_dir(data_dir.make_new())
    data_dir.sibling("file").touch()
    data_dir.sibling("saved").touch()
    data_dir.remove_leftovers()
    assert [path.name for path in data_dir.path.parent.iterdir()] == ["data"]


@pytest.mark.parametrize(("size", "is_kept", "fits"), [(100, True, True), (250, False, True), (400, True, False)])
def test_old_data_are_removed_only_if_that_helps(data_dir, monkeypatch, size, is_kept, fits):
    fill_data_dir(data_dir.aside, 1)
    os.truncate(data_dir.aside / "marker", 100_000_000)
    monkeypatch.setattr(data_dir, "free_bytes", lambda: 300_000_000)
    with nullcontext() if fits else pytest.raises(OSError, match="needs 503 MiB, but only 381 are free"):
        data_dir.make_space_for_restore(size * 1_000_000, may_remove_aside=True)
    assert data_dir.aside.exists() == is_kept


def test_unreadable_data_are_not_reported_missing(data_dir, monkeypatch):
    fill_data_dir(data_dir.path, 3)
    for name in ("listdir", "scandir"):
        monkeypatch.setattr(os, name, Mock(side_effect=OSError(errno.EACCES, "the disk fails")))
    with pytest.raises(OSError, match="the disk fails"):
        epoch_of(data_dir.path)


def test_unreadable_database_is_not_reported_missing(data_dir):
    """Otherwise the next epoch would begin with older data."""
    fill_data_dir(data_dir.path, 3)
    database = database_in(data_dir.path)
    database.parent.mkdir()
    database.symlink_to(database)
    with pytest.raises(OSError, match="symbolic links"):
        revision_in(data_dir.path)
