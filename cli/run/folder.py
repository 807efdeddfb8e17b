"""The data folder of `ha-counter run`, and preflight checks that the etcd members can start with it."""

import fcntl
import random
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from ha_counter.errors import CommandError
from member.addresses import member_name
from service import versions
from tools import commands, files
from tools.folders import cache_root
from tools.ports import LOCALHOST, is_taken

MEMBER_COUNT = 3

# Each program has three consecutive ports, as in its pod. Clients reach all replicas at one shared port. The range is
# below the ephemeral ports that operating systems use for outgoing connections.
PORT_COUNT = 3 * 2 * MEMBER_COUNT
PORTS = range(20000, 30000, PORT_COUNT)

# Size of an etcd WAL file, in bytes. A member preallocates one file at each start, and two at its first start.
_WAL_FILE_SIZE = 64_000_000


def first_port(folder: Path, clients_port: int) -> int:
    """Return the first of the consecutive ports that the programs use.

    The ports stay the same for every run with this folder, because each member stores its peers' ports in its data.
    Raises CommandError if the file that records the first port is lost, or if the ports include `clients_port`.
    """
    file = folder / "first-port"
    if not file.exists():
        if any(data_dir.exists() for data_dir in _data_dirs(folder)):
            raise CommandError(
                f"{file} is missing. With different ports, the members could connect to the members of another data "
                f"folder. Restore the file, or delete {folder} to start a new count"
            )
        free = (one for one in random.sample(PORTS, k=100) if not _taken_ports(one))
        first = next(one for one in free if clients_port not in range(one, one + PORT_COUNT))
        files.write(file, str(first))
    first = int(file.read_text(encoding="utf-8"))
    if clients_port in range(first, first + PORT_COUNT):
        raise CommandError(f"the members and replicas in {folder} use port {clients_port}: choose another --port")
    return first


def member_ports(first: int) -> range:
    """Return the etcd members' client ports. The replicas use the ports after this range."""
    return range(first, first + 3 * MEMBER_COUNT, 3)


@contextmanager
def ports_reserved(folder: Path, first: int) -> Iterator[None]:
    """Lock these ports against other runs while the block runs. Raises CommandError if the ports are in use.

    A copy of the folder uses the same ports. Without the lock, two runs might both find the ports free, and each bind
    some of them.
    """
    file = cache_root() / f"run-{first}.lock"
    file.parent.mkdir(parents=True, exist_ok=True)
    with file.open("ab") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise CommandError(
                f"the counter in {folder} is already running, from this checkout or a copy of it. Stop it first. To "
                f"run a separate counter in a copy, delete the copy's {folder}"
            ) from None
        if taken := _taken_ports(first):
            raise CommandError(
                f"the members and replicas in {folder} need ports on {LOCALHOST} that are already in use. "
                f"`lsof -i :{','.join(map(str, taken))}` shows which processes use them"
            )
        yield


def require_disk_space(folder: Path) -> None:
    """Raise CommandError if the disk is too full for the members, which would otherwise crash in a loop."""
    wal_files = sum(1 if data_dir.exists() else 2 for data_dir in _data_dirs(folder))
    prepared = sum(file.stat().st_size for file in folder.glob("*/member/wal/*.tmp"))  # members delete these at startup
    free, needed = shutil.disk_usage(folder).free + prepared, (wal_files + 1) * _WAL_FILE_SIZE
    if free < needed:
        raise CommandError(
            f"not enough disk space for {folder}: {free >> 20} MiB are free, but the members need {needed >> 20} MiB"
        )


def require_compatible_etcd(etcd: Path, folder: Path) -> None:
    """Raise CommandError if a newer etcd version has used the data, because this binary would then fail to start."""
    file = folder / "etcd-version"
    min_version = file.read_text(encoding="utf-8") if file.exists() else ""
    version = commands.version(etcd, "--version")
    if version < versions.parse(min_version):
        raise CommandError(
            f"{etcd} is too old for the data in {folder}, which need etcd {min_version} or later: install a newer "
            "etcd, or remove this one from PATH so that etcd is built from source"
        )
    files.write(file, versions.format_version(version))


def _data_dirs(folder: Path) -> list[Path]:
    return [folder / member_name(number) for number in range(MEMBER_COUNT)]


def _taken_ports(first: int) -> list[int]:
    return [port for port in range(first, first + PORT_COUNT) if is_taken(port)]
