"""Files and folders that are written completely or not at all, even if the command that writes them is killed."""

import contextlib
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from ha_counter.errors import CommandError
from service import files


def write(file: Path, content: str, mode: int = 0o666) -> None:
    """Write the file atomically. See `atomic_writer`."""
    with atomic_writer(file, mode) as sink:
        sink.write(content.encode())


@contextlib.contextmanager
def atomic_writer(file: Path, mode: int = 0o666) -> Iterator[BinaryIO]:
    """Yield a file to write to, which replaces the old one when the block ends. Creates the folder if needed.

    Raises CommandError if the file can't be written.
    """
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        is_device = file.exists() and not file.is_file()  # such as /dev/null, which must stay a device
        with file.open("wb") if is_device else files.atomic_writer(file.resolve(), mode) as sink:
            yield sink
    except OSError as error:
        raise CommandError(f"{file}: can't be written: {error.strerror}") from error


@contextlib.contextmanager
def staging_folder(target: Path) -> Iterator[Path]:
    """Yield an empty folder next to the target. The caller builds the target there, and then renames it into place.

    The staging folder is removed afterwards. Staging folders left by killed commands are removed first, so only one
    command at a time may build the target.
    """
    prefix = f"{target.name}.part"
    target.parent.mkdir(parents=True, exist_ok=True)
    for leftover in target.parent.glob(f"{prefix}*"):
        shutil.rmtree(leftover, ignore_errors=True)
    folder = Path(tempfile.mkdtemp(prefix=prefix, dir=target.parent))
    try:
        yield folder
    finally:
        shutil.rmtree(folder, ignore_errors=True)
