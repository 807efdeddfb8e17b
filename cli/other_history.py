"""The parts of `restore` and `resume` that concern the bucket, which may have another history of the count."""

import sys
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from backup import commands
from cli.deployed import holds, losses, totals
from cli.deployed.backup import backup_client, bucket_status
from cli.deployed.totals import Totals
from cli.deployment import Deployment
from ha_counter.errors import CommandError
from service.holds import Hold, HoldReason
from tools.confirmation import prompt
from tools.steps import Steps

_EFFECT = (
    "Each counter continues from the larger of its two totals, in a new count epoch, even if one history has deleted "
    "the counter. What the other deployment counts from now on is not merged."
)


def exists(deployment: Deployment) -> bool:
    """Return whether the backup service is reachable, and has found another history in its bucket."""
    with suppress(CommandError):
        return bool(bucket_status(deployment).get("has_other_history"))
    return False


def describe_risk(deployment: Deployment) -> str:
    """Return a warning if the totals in the backup service or its bucket are unknown. Otherwise, return ""."""
    try:
        bucket = bucket_status(deployment)
    except CommandError as error:
        return (
            "Warning: the backup service or its bucket may have higher totals, and this restore may discard them "
            f"permanently ({error})."
        )
    # A rehearsal needs no warning, because it never writes to the bucket.
    if not bucket or bucket["is_readable"] or bucket["read_only"] or bucket["has_other_history"]:
        return ""
    problem = bucket["problem"] or "the backup service has not read the bucket yet"
    return f"Warning: the bucket may have higher totals, and this restore may discard them permanently ({problem})."


def read_totals(deployment: Deployment) -> Totals | None:
    """Return the other history's totals, which `--count back` discards, or None if there is no other history."""
    if not exists(deployment):
        return None
    title = "read the totals in the bucket"
    try:
        with Steps([title]).shown() as steps, steps.step(title):
            return Totals(commands.totals_in_bucket(backup_client(deployment.kube, deployment.namespace)))
    except CommandError as error:
        problem = f"The bucket has another history. Rolling back discards its totals, which can't be read: {error}."
        return Totals({}, is_known=False, problem=problem)


def confirm_merge(deployment: Deployment, lost_keys: str, yes: bool) -> None:
    """List the counters whose totals differ between the two histories, and ask for confirmation.

    `lost_keys` says which idempotency keys this kind of merge loses. Raises CommandError if the bucket can't be read,
    or if the user declines.
    """
    backup, title = backup_client(deployment.kube, deployment.namespace), "read the totals of both histories"
    with Steps([title]).shown() as steps, steps.step(title):
        other = Totals(commands.totals_in_bucket(backup))
        own = totals.read(deployment.kube, deployment.namespace)
        if not own.is_known:  # while the members wait to start, only the backup service has this history's totals
            with suppress(CommandError):
                own = Totals(commands.totals_in(backup, "latest"))
    text = f"{losses.describe_histories(own, other, deployment.location)}\n{_EFFECT} {lost_keys}"
    if yes:
        print(text, file=sys.stderr)
    else:
        hint = "If the other deployment has stopped, confirm without a prompt by passing --yes"
        prompt(text, "Has the other deployment stopped? [y/N]", ("y", "yes"), hint)


def check_resume(deployment: Deployment, hold: Hold) -> Mapping[str, Any] | None:
    """Return the bucket's status, which is {} if the bucket has no part in holds, or None if the status is unknown.

    Raises CommandError if the bucket has another history, or had one and can't be read now.
    """
    if not holds.is_automatic(deployment):
        return {}
    had_other_history = HoldReason.OTHER_HISTORY in hold.reasons
    try:
        bucket = bucket_status(deployment)
    except CommandError as error:
        if had_other_history:
            raise _unmerged_error(deployment, f" To check that, the backup service must answer: {error}.") from None
        return None
    if not bucket or bucket["read_only"]:
        return {}
    if bucket["has_other_history"] or (had_other_history and not bucket["is_readable"]):
        unreadable = f" The bucket can't be read now: {bucket['problem'] or 'try again in a few seconds'}."
        raise _unmerged_error(deployment, "" if bucket["is_readable"] else unreadable)
    return bucket


def _unmerged_error(deployment: Deployment, detail: str) -> CommandError:
    return CommandError(
        f"counting stays on hold, because the bucket has another history of the count.{detail}\n"
        f"To merge the two, put the other deployment on hold, and run `{deployment.command('restore', 'latest')}`.\n"
        f"To drop the other history, run `{deployment.command('snapshot')}`, and with the name that it prints, "
        f"`{deployment.command('restore', 'NAME', '--count', 'back')}`.\n"
        "Then raise the counters, and resume. To keep the other deployment instead, see "
        "docs/recovery.md#merge-two-deployments"
    )
