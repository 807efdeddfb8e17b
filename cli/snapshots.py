"""`snapshot`, `snapshots` and `export`: take, list and export backup's snapshots."""

import hashlib
from pathlib import Path

from backup import commands
from cli.deployed.backup import backup_client
from cli.deployment import Deployment
from tools import files
from tools.errors import CommandError
from tools.steps import Steps


def take(deployment: Deployment) -> None:
    print(commands.format_table([commands.take_snapshot(backup_client(deployment.kube, deployment.namespace))]))


def print_list(deployment: Deployment, output_format: str) -> None:
    overview = commands.overview(backup_client(deployment.kube, deployment.namespace))
    print(commands.format_overview(overview, output_format))


def export(deployment: Deployment, snapshot: str, file: Path, overwrite: bool) -> None:
    """Export a snapshot to a file on this machine, from which any deployment can be restored.

    The file is written completely or not at all. Raises CommandError if the export fails.
    """
    if file.exists() and not overwrite:
        raise CommandError(f"FILE={file}: the file exists. To overwrite it, add {deployment.option('yes')}")
    if not file.parent.is_dir():
        raise CommandError(f"FILE={file}: there is no folder {file.parent}")
    backup = backup_client(deployment.kube, deployment.namespace)
    steps = Steps(["file made", "file copied"])
    digest = hashlib.sha256()
    with steps.shown():
        with steps.step("file made"):
            exported = commands.export(backup, snapshot)
        with steps.step("file copied") as report, files.atomic_writer(file) as sink:
            for piece in commands.read_export(backup, exported):
                digest.update(piece)
                sink.write(piece)
                report(f"{sink.tell() >> 20} of {exported['size'] >> 20} MiB")
            if digest.hexdigest() != exported["sha256"]:
                raise CommandError(f"the copy is damaged: its sha256 is {digest.hexdigest()}, not {exported['sha256']}")
    print(
        f"{file}: {exported['size']} bytes, {commands.describe_count(exported)}, made from {exported['source']}\n"
        f"sha256 {exported['sha256']}\n"
        f"To go back to it: {deployment.command('restore', deployment.option('file', file))}"
    )
