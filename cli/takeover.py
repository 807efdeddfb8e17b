"""The takeover of the bucket in `resume`. Counting stays on hold until any other deployment has had time to stop."""

import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from cli.deployed import holds, losses
from cli.deployed.backup import bucket_status, has_writable_bucket
from cli.deployed.holds import Decision
from cli.deployment import Deployment
from ha_counter.config.sizing import restore_seconds
from ha_counter.errors import CommandError
from ha_counter.kube.objects import stateful_set
from service.holds import LOSS_REASONS, HoldReason, format_time
from tools.steps import Steps
from tools.waiting import wait_for

# Seconds until `resume` stops waiting, plus the time that the backup service may need to read the bucket's data. A
# takeover needs under a minute, unless the other deployment checks late.
_TIMEOUT = 180.0

# Seconds for which the backup service may not answer, or report a problem. This is enough for a restart of its pod.
_PROBLEM_TIMEOUT = 30.0

# Seconds that the prompt waits for the backup service's first check, which follows within seconds of a recovery.
_FIRST_CHECK_TIMEOUT = 10.0

_POLL_INTERVAL = 0.5

NOTICE = (
    "This deployment first takes its bucket over, and waits for any other deployment of this count to notice that. "
    "One that can't reach the bucket, or that belongs to another stack, keeps counting, so keep clients away from it."
)


def is_needed(deployment: Deployment, decision: Decision, bucket: Mapping[str, Any] | None) -> bool:
    """Return whether another deployment may be the bucket's writer. `bucket` is the result of `check_resume`."""
    if HoldReason.TAKEOVER in decision.reasons:
        return True
    is_loss = not LOSS_REASONS.isdisjoint(decision.reasons)
    if bucket is None:
        return is_loss and has_writable_bucket(deployment)
    # After a loss during a takeover, this deployment is the writer already, but the other one may not have stopped.
    return is_loss and bool(bucket) and (not bucket.get("is_writer") or HoldReason.OVERLAP in decision.reasons)


def describe_other_deployment(deployment: Deployment, decision: Decision) -> str:
    """Return a warning if the bucket already has increments from elsewhere. Otherwise, return ""."""

    def checked_bucket() -> Mapping[str, Any] | None:
        bucket = bucket_status(deployment)
        return bucket if bucket.get("problem") or _progress(decision, bucket) else None

    with suppress(CommandError):  # `take_over` reports why the bucket can't be checked
        bucket = wait_for("the bucket's first check", checked_bucket, _FIRST_CHECK_TIMEOUT)
        if counted_until := _progress(decision, bucket).get("counted_until"):
            return (
                f"Another deployment is counting, or has counted after this one's data: {bucket['url']} has its "
                f"totals of {format_time(counted_until)}. If it should keep counting, don't resume this one."
            )
    return ""


def take_over(deployment: Deployment, decision: Decision) -> Decision:
    """Take the bucket over, and return the decision that may be resumed.

    Raises CommandError unless the bucket shows that no other deployment has counted. The next `resume` doesn't wait.
    """
    try:
        decision = holds.begin(deployment, decision, HoldReason.TAKEOVER)
        objection = _wait(deployment, decision)
    except KeyboardInterrupt:
        resume = deployment.command("resume")
        raise KeyboardInterrupt(f"interrupted, so counting stays on hold; to continue, run `{resume}`") from None
    if not objection:
        return decision
    holds.begin(deployment, decision, HoldReason.OVERLAP)
    raise CommandError(
        f"counting stays on hold, because {objection}\n"
        "Keep all clients away from any other deployment of this count. Then collect the highest numbers and raise the "
        f"counters again (docs/recovery.md#raise-the-counters), and run `{deployment.command('resume')}`, which won't "
        "check again. With --yes, it needs --reason overlap."
    )


def _wait(deployment: Deployment, decision: Decision) -> str:
    """Wait until the takeover is complete. Return why another deployment may have counted, or "" if none has.

    Raises CommandError if the hold or the count epoch changes meanwhile.
    """
    title, started_at = "take the bucket over", time.monotonic()
    timeout = _TIMEOUT + restore_seconds(deployment.kube.get(stateful_set(deployment.namespace)))
    progress: Mapping[str, Any] = {}
    healthy_at = started_at  # when the backup service last answered without a problem
    with Steps([title]).shown() as steps, steps.step(title) as report:
        while True:
            try:
                bucket = bucket_status(deployment)
                progress, problem = _progress(decision, bucket) or progress, bucket.get("problem")
            except CommandError as error:
                problem = str(error)
            if progress.get("is_complete"):
                break
            _require_unchanged(deployment, decision)
            now = time.monotonic()
            healthy_at = healthy_at if problem else now
            if now - started_at > timeout or now - healthy_at > _PROBLEM_TIMEOUT:
                reason = (problem or "timed out").rstrip(".")
                return (
                    f"the bucket can't show whether another deployment has counted: {reason}.{_list_behind(progress)}"
                )
            report(problem or ("waiting for any other deployment to stop" if progress else "reading its totals"))
            time.sleep(_POLL_INTERVAL)
    if counted_until := progress["counted_until"]:
        return (
            f"another deployment has counted after this one's data. Its newest totals are of "
            f"{format_time(counted_until)}.{_list_behind(progress)}"
        )
    return ""


def _require_unchanged(deployment: Deployment, decision: Decision) -> None:
    """Raise CommandError if the hold or the count epoch has changed. Do nothing if no replica answers."""
    try:
        current = holds.read(deployment)
    except CommandError:
        return
    if current != decision:
        change = "the hold has changed" if current.count_epoch == decision.count_epoch else "there was another loss"
        advice = holds.advice(deployment, current.hold) if current.hold else "Counting is not on hold."
        raise CommandError(f"the takeover has not finished, because {change}. {advice}")


def _list_behind(progress: Mapping[str, Any]) -> str:
    """Return further lines that name the first counters that are behind the bucket, or "" if there are none."""
    rows = [(name, losses.format_total(total)) for name, total in progress.get("behind", {}).items()]
    if not rows:
        return ""
    heading = (
        "Raise these counters at least to the bucket's totals, because a client may not have stored its number yet:"
    )
    return "\n".join(["", heading, *losses.format_table(rows, progress["behind_count"] - len(rows))])


def _progress(decision: Decision, bucket: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the backup service's `Takeover.status` for this count epoch, or {} if there is none yet."""
    progress = bucket.get("takeover")
    return progress if progress and progress["count_epoch"] == decision.count_epoch else {}
