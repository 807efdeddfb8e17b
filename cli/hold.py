"""`hold` and `resume`: stop counting on purpose, and continue after any hold."""

import sys

from cli import other_history
from cli.deployed import holds, losses
from cli.deployment import Deployment
from ha_counter.errors import CommandError
from tools.confirmation import prompt


def hold(deployment: Deployment) -> None:
    """Put counting on hold. Raises CommandError unless nothing more is counted."""
    if ignoring := holds.replicas_that_ignore(deployment):
        raise CommandError(
            f"nothing was changed, because a release before 3.0.0 would ignore the hold: {', '.join(ignoring)}. "
            "Upgrade the deployment, or wait until its upgrade has finished"
        )
    holds.begin(deployment)
    print(f"counting is on hold; to continue, run `{deployment.command('resume')}`")


def resume(deployment: Deployment, yes: bool) -> None:
    """Show the hold and the first totals, and resume counting if the user agrees. Raises CommandError."""
    hold, count_epoch = holds.read(deployment)
    if hold is None:
        print("counting is not on hold")
        return
    takeover = other_history.check_resume(deployment, hold) if holds.is_automatic(deployment) else ""
    text = "\n".join(filter(None, [f"{hold.describe()}.", losses.describe_current(deployment), takeover]))
    if yes:
        print(text, file=sys.stderr)
    else:
        question = "Have you raised all counters that are behind your stored numbers? [y/N]"
        prompt(
            text, question, ("y", "yes"), "If you have raised the counters, confirm without a prompt by passing --yes"
        )
    holds.end(deployment, count_epoch)
    print(f"counting has resumed, in count epoch {count_epoch}")
