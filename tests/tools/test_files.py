import resource
import stat

import pytest

from ha_counter.errors import CommandError
from tools import files


def names_in(folder):
    return sorted(file.name for file in folder.iterdir())


def test_write_replaces_file_and_sets_mode(home):
    file = home / "new" / "file"
    files.write(file, "open to all")
    file.with_name("file.part").write_text("of a run that was killed")

    files.write(file, "secret", mode=0o600)

    assert file.read_text() == "secret"
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    assert names_in(file.parent) == ["file"]


def test_failed_write_keeps_old_file(home):
    files.write(home / "file", "before")
    before = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (4096, before[1]))  # simulate a full disk
    try:
        with pytest.raises(CommandError, match=f"^{home}/file: can't be written: File too large"):
            files.write(home / "file", "x" * 8192)
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, before)

    assert (home / "file").read_text() == "before"
    assert names_in(home) == ["file"]


def test_write_keeps_links_and_devices(home):
    for name in (home / "file", "/dev/null"):
        (home / "link").symlink_to(name)
        files.write(home / "link", "text")
        (home / "link").rename(home / "former")
        assert (home / "former").is_symlink()
    assert (home / "file").read_text() == "text"


def test_staging_folder_is_beside_target_and_removed(home):
    (home / "target.part1" / "of a run that was killed").mkdir(parents=True)

    with files.staging_folder(home / "target") as staging:
        assert names_in(home) == [staging.name]
        (staging / "made").write_text("whole")
        (staging / "made").rename(home / "target")
    with pytest.raises(CommandError), files.staging_folder(home / "target"):
        raise CommandError("failed")

    assert names_in(home) == ["target"]
