"""A FUSE file system that forwards each operation to the NFS server.

Data is on the server's disk when write(2) returns, so fsync(2) has nothing to do.
"""

import contextlib
import errno
import itertools
import logging
import os
import stat
import time
from collections.abc import Callable, Iterator

from nfs_rs import Client, File, FileInfo, FileType, NfsError

BLOCK = 4096
RETRY_INTERVAL = 0.25


class Filesystem:
    """The FUSE operations, with libfuse's names. Paths are relative to the mount point, and begin with a slash."""

    use_ns = True  # times in nanoseconds

    def __init__(
        self, host: str, root: str, timeout: float, attempts: int, caller: Callable[[], tuple[int, int]]
    ) -> None:
        """`root` is the folder's path on the server; `caller` returns the user and group of the current operation."""
        self._host = host
        self._root = root
        self._timeout = timeout
        self._total_timeout = timeout * attempts
        self._caller = caller
        self._client: Client | None = None
        self._files: dict[int, tuple[Client, File]] = {}  # open files, by handle
        self._handles = itertools.count(1)

    def getattr(self, path: str, _handle: int | None = None) -> dict[str, int]:
        info = self._call(lambda client: client.stat(self._server_path(path)))
        return {
            "st_mode": _mode(info),
            "st_nlink": info.nlink,
            "st_uid": info.uid,
            "st_gid": info.gid,
            "st_size": info.size,
            "st_blocks": -(-info.used // 512),
            "st_blksize": BLOCK,
            "st_atime": info.atime,
            "st_mtime": info.mtime,
            "st_ctime": info.ctime,
        }

    def readdir(self, path: str, _handle: int) -> Iterator[tuple[str, int, int]]:
        entries = self._call(lambda client: list(client.scandir(self._server_path(path))))
        yield from ((name, stat.S_IFDIR, 0) for name in (".", ".."))
        yield from ((entry.name, _mode(entry.info), 0) for entry in entries)

    def statfs(self, _path: str) -> dict[str, int]:
        # nfs-rs reports disk space only for the folder that it is connected to, so open a separate connection.
        space = self._call(lambda _: self._connect(self._root).fs_stat())
        return {
            "f_bsize": BLOCK,
            "f_frsize": BLOCK,
            "f_blocks": space.total_bytes // BLOCK,
            "f_bfree": space.free_bytes // BLOCK,
            "f_bavail": space.available_bytes // BLOCK,
        }

    def mkdir(self, path: str, mode: int) -> None:
        self._change(lambda client: client.mkdir(self._server_path(path), mode), FileExistsError)
        self._set_mode_and_owner(path, mode)

    def rename(self, old: str, new: str) -> None:
        self._change(lambda client: client.rename(self._server_path(old), self._server_path(new)), FileNotFoundError)

    def unlink(self, path: str) -> None:
        self._change(lambda client: client.unlink(self._server_path(path)), FileNotFoundError)

    def rmdir(self, path: str) -> None:
        self._change(lambda client: client.rmdir(self._server_path(path)), FileNotFoundError)

    def chmod(self, path: str, mode: int) -> None:
        self._call(lambda client: client.chmod(self._server_path(path), stat.S_IMODE(mode)))

    def chown(self, path: str, user: int, group: int) -> None:
        self._call(lambda client: client.chown(self._server_path(path), user, group))

    def truncate(self, path: str, size: int, _handle: int | None = None) -> None:
        self._call(lambda client: client.truncate(self._server_path(path), size))

    def create(self, path: str, mode: int, flags: int) -> int:
        # Open for appending, because "w" would truncate a file that another node has just created and written to.
        self._call(lambda client: client.open(self._server_path(path), "ab").close())
        self._set_mode_and_owner(path, mode)
        return self.open(path, flags)

    def open(self, path: str, flags: int) -> int:
        if flags & os.O_TRUNC:
            self.truncate(path, 0)
        return next(self._handles) << 1 | (flags & os.O_ACCMODE != os.O_RDONLY)

    def read(self, path: str, size: int, offset: int, handle: int) -> bytes:
        return self._call(lambda client: self._open_file(client, path, handle).read_at(offset, size))

    def write(self, path: str, data: bytes, offset: int, handle: int) -> int:
        return self._call(lambda client: self._open_file(client, path, handle).write_at(data, offset))

    def release(self, _path: str, handle: int) -> None:
        _, file = self._files.pop(handle, (None, None))
        with contextlib.suppress(NfsError, OSError):  # if the session was lost, there is nothing to close
            if file:
                file.close()

    def _open_file(self, client: Client, path: str, handle: int) -> File:
        """Return the open file for a handle, reopening it after a reconnect. The handle's lowest bit means writable."""
        opened_by, file = self._files.get(handle, (None, None))
        if file is None or opened_by is not client:
            file = client.open(self._server_path(path), "r+b" if handle & 1 else "rb")
            self._files[handle] = client, file
        return file

    def _server_path(self, path: str) -> str:
        """Return the path on the server."""
        return self._root + path.rstrip("/")

    def _set_mode_and_owner(self, path: str, mode: int) -> None:
        """Set a new file's mode, and make the caller its owner, if the server allows it.

        This is needed because the server sees all requests as coming from one user.
        """
        with contextlib.suppress(PermissionError):
            self.chmod(path, mode)
            self.chown(path, *self._caller())

    def _change(self, action: Callable[[Client], None], already_done: type[OSError]) -> None:
        """Like `_call`, but for actions that are not idempotent.

        If a retry fails with `already_done`, an earlier attempt has succeeded, so the error is ignored.
        """
        attempts = itertools.count()

        def change(client: Client) -> None:
            first = next(attempts) == 0
            try:
                action(client)
            except already_done:
                if first:
                    raise

        self._call(change)

    def _call[Result](self, action: Callable[[Client], Result]) -> Result:
        """Return the action's result. Raises the server's error, or EIO if it does not answer in time.

        After a restart of the server, the nfs-rs client no longer works, so the action is retried with a new client.
        """
        deadline = time.monotonic() + self._total_timeout
        while True:
            try:
                # nfs-rs can't stat the folder that it is connected to, so connect to the server's root instead.
                self._client = client = self._client or self._connect("")
                return action(client)
            except (NfsError, OSError) as error:
                if _is_final_response(error):
                    raise
                self._client = None
                if time.monotonic() + RETRY_INTERVAL > deadline:
                    logging.warning("no valid response from the NFS server: %s", error)
                    raise OSError(errno.EIO, os.strerror(errno.EIO)) from error
                time.sleep(RETRY_INTERVAL)

    def _connect(self, folder: str) -> Client:
        return Client.connect(
            f"nfs://{self._host}/{folder}",
            versions=["4.1"],
            connect_timeout=self._timeout,
            operation_timeout=self._timeout,
        )


def _is_final_response(error: Exception) -> bool:
    """Return whether an error is a final response from the server, rather than a lost connection or session.

    A stale file handle is not final, because a new lookup by path shows whether the file still exists.
    """
    if isinstance(error, TimeoutError | ConnectionError) or not isinstance(error, OSError):
        return False
    return error.errno != errno.ESTALE


def _mode(info: FileInfo) -> int:
    kind = stat.S_IFDIR if info.type is FileType.DIRECTORY else stat.S_IFREG
    return kind | stat.S_IMODE(info.mode)
