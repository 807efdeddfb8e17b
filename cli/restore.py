"""`restore`: have the controller begin a new epoch from a snapshot, from an exported file, or with no data."""

import sys
from contextlib import nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO

from backup import commands
from backup.commands import Snapshot
from cli import other_history
from cli.deployed import cluster_record, holds, losses, replicas, totals
from cli.deployed.backup import backup_client
from cli.deployed.totals import Totals
from cli.deployment import Deployment
from cli.rollback import Rollback
from controller.record import ManualRequest, RequestKind
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import is_ready
from tools import confirmation
from tools.confirmation import confirm
from tools.kube.pod_http import pods_of
from tools.steps import Steps

LATEST = "latest"

_SOURCES = "specify what to restore: latest, a snapshot's name, --file FILE or --empty"

# Warnings about lost idempotency keys, for `restore latest`, and for a restore of any other data.
_KEYS_LOST_WITH_LATEST = "A retry with an idempotency key that only the other history knows is counted again."
_KEYS_LOST_WITH_OTHER_DATA = (
    "The idempotency keys in the restored data are kept, but only the newest of this deployment's own. A retry with "
    "any other key is counted again."
)

# Values of `--count`: roll back to the restored totals, or continue from the newest ones.
BACK = "back"
CONTINUE = "continue"
_EFFECTS = {
    BACK: "The counters are rolled back to the restored totals, and all later increments are lost.",
    CONTINUE: "The counters keep any higher totals that the replicas, the members or the backup service have. "
    + _KEYS_LOST_WITH_OTHER_DATA,
}
_BOTH_EFFECTS = "\n".join(f"{name}: {effect}" for name, effect in _EFFECTS.items())


@dataclass(frozen=True)
class Choice:
    """The options of `restore`.

    At most one of `snapshot`, `file` and `empty` may be set. `count` is BACK, CONTINUE, or None without `--count`.
    """

    snapshot: str
    file: BinaryIO | None
    empty: bool
    count: str | None

    @property
    def source(self) -> str:
        """The restored data, as messages call them."""
        return "the file" if self.file else "empty data" if self.empty else "the snapshot"


def restore(deployment: Deployment, choice: Choice, yes: bool) -> None:
    """Request the chosen restore, and wait until it is done. Print the new epoch and the counters.

    If `choice` names no source, wait for the most recently requested restore. Raises CommandError if there is none.
    """
    kube, namespace = deployment.kube, deployment.namespace
    source_count = sum(map(bool, (choice.snapshot, choice.file, choice.empty)))
    if source_count > 1:
        raise CommandError(f"only one source can be restored; {_SOURCES}")
    cluster_record.member_count(kube, namespace)  # raises CommandError if nothing is deployed
    record = cluster_record.read(kube, namespace)
    open_request, request = record.open_request, record.request
    if open_request is not None and open_request.kind is RequestKind.REPLACE:
        raise CommandError(
            f"`{cluster_record.command_for(deployment, open_request)}` is still in progress: rerun it to wait for it"
        )
    rollback = None
    if source_count:
        request, rollback = _confirmed_request(deployment, choice, yes)
        with rollback.on_hold(yes) if rollback else nullcontext():
            request = cluster_record.write_request(kube, namespace, request)
    elif request is None or request.kind is RequestKind.REPLACE:
        raise CommandError(f"no restore is in progress: {_SOURCES}")
    else:
        command = f"`{cluster_record.command_for(deployment, request)}`"
        message = f"waiting for {command}" if open_request else f"{command} has finished; to restore again, {_SOURCES}"
        print(message, file=sys.stderr)
    # If the members have never started, there are no replicas to wait for. Only a running `pulumi up` creates them.
    has_replicas = bool(pods_of(kube, namespace, "counter"))
    try:
        cluster_record.wait_until_healthy(
            deployment, request, lambda: not has_replicas or replicas.count(kube, namespace) is not None
        )
    except KeyboardInterrupt:
        # Don't suggest rerunning the same command, because a second restore would undo the increments since the first.
        raise KeyboardInterrupt(
            f"interrupted, but the restore continues; to wait for it, run `{deployment.command('restore')}`"
        ) from None
    except CommandError as error:
        if rollback and (advice := rollback.describe_hold()):
            raise CommandError(f"{error}\n{advice}") from error
        raise
    if rollback:
        rollback.finish()
    print(f"restored: epoch {cluster_record.read(kube, namespace).epoch}\n{losses.describe_current(deployment)}")
    holds.print_advice(deployment)
    if not has_replicas:
        print("there were no replicas: run `pulumi up`, unless it is still running", file=sys.stderr)


def _confirmed_request(deployment: Deployment, choice: Choice, yes: bool) -> tuple[ManualRequest, Rollback | None]:
    """Return the chosen request, and the rollback if it is one. Raises CommandError if the user declines."""
    if choice.snapshot == LATEST:
        # This must work while the backup service is down, because a member may have the newest data.
        _confirm_latest(deployment, choice, yes)
        return ManualRequest("", RequestKind.CONTINUE), None
    if yes and not choice.count:
        raise CommandError(f"with --yes, pass --count back or --count continue, too.\n{_BOTH_EFFECTS}")
    snapshot = None if choice.empty else _chosen_snapshot(deployment, choice)
    _warn_about_losses(deployment)
    rollback = _confirm_count(deployment, snapshot, choice, yes)
    if rollback is None and other_history.exists(deployment):
        other_history.confirm_merge(deployment, _KEYS_LOST_WITH_OTHER_DATA, yes)
    if snapshot is None:
        return ManualRequest("", RequestKind.EMPTY, back=rollback is not None), rollback
    return ManualRequest("", RequestKind.SNAPSHOT, snapshot["name"], back=rollback is not None), rollback


def _warn_about_losses(deployment: Deployment) -> None:
    _warn_about_missing_members(deployment)
    if risk := other_history.describe_risk(deployment):
        print(risk, file=sys.stderr)
    print(holds.describe_loss(deployment), file=sys.stderr)


def _chosen_snapshot(deployment: Deployment, choice: Choice) -> Snapshot:
    """Return the snapshot with the chosen name, or upload the chosen file as a new snapshot."""
    backup = backup_client(deployment.kube, deployment.namespace)
    if choice.file:
        if choice.file.isatty():
            raise CommandError("--file - reads standard input, which is a terminal: redirect an exported file to it")
        steps = Steps(["upload and verify the file"])
        with steps.shown(), steps.step("upload and verify the file"):
            return commands.upload(backup, choice.file)
    path = Path(choice.snapshot)
    if path.suffix or "/" in choice.snapshot or path.is_file():
        command = deployment.command("restore", "--file", choice.snapshot)
        raise CommandError(f"{choice.snapshot!r} is not a snapshot's name. To restore a file, run `{command}`")
    snapshots: dict[str, Snapshot] = {each["name"]: each for each in commands.overview(backup)["snapshots"]}
    if choice.snapshot not in snapshots:
        raise CommandError(f"there is no snapshot {choice.snapshot!r}; choose one of {', '.join([LATEST, *snapshots])}")
    return snapshots[choice.snapshot]


def _confirm_latest(deployment: Deployment, choice: Choice, yes: bool) -> None:
    if choice.count == BACK:
        raise CommandError("--count back: with latest, the count always continues; name another snapshot")
    _warn_about_losses(deployment)
    if other_history.exists(deployment):
        other_history.confirm_merge(deployment, _KEYS_LOST_WITH_LATEST, yes)
    elif not yes:
        confirm(
            f"A new epoch of etcd begins in {deployment.location} with the newest data that the members or the backup "
            f"service have. Increments are lost if neither these data nor the replicas have them.\n"
            f"{losses.describe_current(deployment)}",
            yes,
        )


def _confirm_count(deployment: Deployment, snapshot: Snapshot | None, choice: Choice, yes: bool) -> Rollback | None:
    """Show the counters that are ahead of the restored data, and prompt the user.

    Return the confirmed rollback, or None if the count continues. `snapshot` is None for `--empty`.
    """
    if yes and choice.count == CONTINUE:
        return None
    restored, lines, names_ahead = _totals_in(deployment, snapshot), [], set[str]()
    if not yes:
        current = totals.read(deployment.kube, deployment.namespace)
        lines.append(losses.describe_difference(current, restored, deployment.location, choice.source))
        names_ahead = losses.names_ahead(current, restored)
    if choice.count != CONTINUE and (other := other_history.read_totals(deployment)):
        lines.append(losses.describe_dropped(other, restored, choice.source))
    if count := choice.count:
        text = "\n".join([*lines, _EFFECTS[count]])
        if yes:
            print(text, file=sys.stderr)
        confirm(text, yes)
    else:
        hint = "To skip the prompt, pass --count back or --count continue, and --yes"
        question = f"Roll back or continue? [{BACK}/{CONTINUE}/N]"
        count = confirmation.prompt("\n".join([*lines, _BOTH_EFFECTS]), question, [*_EFFECTS], hint)
    return Rollback(deployment, restored, choice.source, names_ahead) if count == BACK else None


def _warn_about_missing_members(deployment: Deployment) -> None:
    """Without a quorum, name the members whose data may be missing when the next epoch begins."""
    kube, namespace = deployment.kube, deployment.namespace
    members = {f"etcd-{number}" for number in range(cluster_record.member_count(kube, namespace))}
    unready = members - {pod["metadata"]["name"] for pod in pods_of(kube, namespace, "etcd") if is_ready(pod)}
    if 2 * len(unready) >= len(members):
        print(
            f"Warning: etcd has no quorum. If the data of {', '.join(sorted(unready))} can't be read, the totals that "
            "only they have are lost.",
            file=sys.stderr,
        )


def _totals_in(deployment: Deployment, snapshot: Snapshot | None) -> Totals:
    """Return a snapshot's totals. If the backup service can't provide them, fall back to the count in its metadata."""
    if snapshot is None:
        return Totals({})
    try:
        return Totals(commands.totals_in(backup_client(deployment.kube, deployment.namespace), snapshot["name"]))
    except CommandError as error:
        problem = f"Could not read the snapshot's totals from the backup service: {error}."
        return Totals({"": snapshot["count"]}, is_known=False, problem=problem)
