"""Files that are written completely or not at all, even if the machine crashes."""

import hashlib
import os
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

PART_SUFFIX = ".part"

_BLOCK_SIZE = 1 << 20


def write(path: Path, blocks: Iterable[bytes]) -> str:
    """Write a file as `atomic_writer` does, and return its sha256."""
    digest = hashlib.sha256()
    with atomic_writer(path) as file:
        for block in blocks:
            file.write(block)
            digest.update(block)
    return digest.hexdigest()


@contextmanager
def atomic_writer(path: Path, mode: int = 0o666) -> Iterator[BinaryIO]:
    """Yield a temporary file, and rename it to `path` once it is completely synced to disk. Raises OSError.

    `mode` sets the file's permissions, subject to the umask.
    """
    part_path = path.with_name(path.name + PART_SUFFIX)
    try:
        part_path.unlink(missing_ok=True)  # a leftover file may have other permissions
        with os.fdopen(os.open(part_path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "wb") as file:
            yield file
            file.flush()
            os.fsync(file.fileno())
        part_path.replace(path)
    finally:
        with suppress(OSError):
            part_path.unlink()
    sync_folder(path.parent)


def read(path: Path, start: int = 0, end: int = sys.maxsize) -> Iterator[bytes]:
    """Yield a file's bytes from offset `start` up to but excluding `end`, in blocks. Raises OSError."""
    with path.open("rb") as file:
        file.seek(start)
        while block := file.read(min(_BLOCK_SIZE, end - file.tell())):
            yield block


def exists(path: Path) -> bool:
    """Return whether a path exists.

    Raises OSError if the check fails, unlike `Path.exists`, which may return False in that case.
    """
    try:
        path.stat()
    except FileNotFoundError:
        return False
    return True


def sync_folder(folder: Path) -> None:
    """Sync a folder to disk, so that the names of its files survive a crash. Raises OSError."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def sha256(path: Path) -> str:
    """Return the hash of a file, in hex. Raises OSError."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def explain_error(error: Exception) -> str:
    """Return an error's message. If a volume's permissions are the cause, add what to change."""
    if not (isinstance(error, PermissionError) and error.filename):
        return str(error)
    return (
        f"{error}. User {os.geteuid()} must be able to write to the volume. Use a storage driver that applies the "
        "pod's fsGroup, or make this user the volume's owner"
    )
