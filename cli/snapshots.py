"""`snapshot`, `snapshots` and `export`: take, list and export snapshots through the backup service."""

import hashlib
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path
from typing import BinaryIO

from backup import commands
from cli.deployed.backup import backup_client
from cli.deployment import Deployment
from ha_counter.errors import CommandError
from tools import files
from tools.steps import Steps
from tools.streams import has_discarded_stdout


def take(deployment: Deployment) -> None:
    print(commands.format_table([commands.take_snapshot(backup_client(deployment.kube, deployment.namespace))]))


def print_list(deployment: Deployment, output_format: str) -> None:
    overview = commands.overview(backup_client(deployment.kube, deployment.namespace))
    text = commands.format_overview(overview, output_format)
    print(deployment.complete_commands(text) if output_format == "table" else text)


def export(deployment: Deployment, snapshot: str, file: str, overwrite: bool) -> None:
    """Export a snapshot to a file on this machine, or to standard output. Any deployment can be restored from it.

    A file is written completely or not at all. Raises CommandError if the export fails.
    """
    is_piped, path = file in ("-", "/dev/stdout"), Path(file)
    if is_piped and sys.stdout.isatty():
        raise CommandError("standard output is a terminal, and the data are not text: redirect it, or name a file")
    if not is_piped and path.exists() and not overwrite:
        raise CommandError(f"the file {file} exists. To overwrite it, add --yes")
    if not path.parent.is_dir():
        raise CommandError(f"can't write {file}: there is no folder {path.parent}")
    backup = backup_client(deployment.kube, deployment.namespace)
    steps = Steps(["create the export", "download the export"])
    # Get stdout's buffer now, because on a terminal the progress display replaces `sys.stdout` while it is shown.
    output = nullcontext(sys.stdout.buffer) if is_piped else _replacing(path)
    digest, size = hashlib.sha256(), 0
    with steps.shown():
        with steps.step("create the export"):
            exported = commands.export(backup, snapshot)
        with steps.step("download the export") as report, output as sink:
            for piece in commands.read_export(backup, exported):
                digest.update(piece)
                size += sink.write(piece)
                sink.flush()
                if is_piped and has_discarded_stdout():
                    raise CommandError("the export is incomplete, because the reader of standard output has exited")
                report(f"{size >> 20} of {exported['size'] >> 20} MiB")
            if digest.hexdigest() != exported["sha256"]:
                raise CommandError(f"the copy is damaged: its sha256 is {digest.hexdigest()}, not {exported['sha256']}")
    print(
        f"{file}: {exported['size']} bytes, {commands.describe_count(exported)}, made from {exported['source']}\n"
        f"sha256 {exported['sha256']}",
        file=sys.stderr if is_piped else sys.stdout,
    )
    if not is_piped:  # a pipe may lead to another deployment, as in a merge
        print(f"To restore it: {deployment.command('restore', '--file', file)}")


@contextmanager
def _replacing(path: Path) -> Iterator[BinaryIO]:
    """Yield a file that atomically replaces `path` when the block ends, keeping the old file's owner and mode."""
    old = path.stat() if path.is_file() else None
    with files.atomic_writer(path, 0o600 if old else 0o666) as sink:
        if old:
            with suppress(PermissionError):  # only root may give a file to another user
                os.fchown(sink.fileno(), old.st_uid, old.st_gid)
            os.fchmod(sink.fileno(), old.st_mode)
        yield sink
