"""`hold` and `resume`: stop counting on purpose, and continue after any hold."""

import sys

from cli import other_history, takeover
from cli.deployed import holds, losses
from cli.deployment import Deployment
from ha_counter.errors import CommandError
from service.holds import REQUESTED_REASONS, Hold, HoldReason
from tools.confirmation import prompt


def hold(deployment: Deployment) -> None:
    """Put counting on hold. Raises CommandError unless nothing more is counted."""
    if ignoring := holds.replicas_that_ignore(deployment):
        raise CommandError(
            f"nothing was changed, because a release before 3.0.0 would ignore the hold: {', '.join(ignoring)}. "
            "Upgrade the deployment, or wait until its upgrade has finished"
        )
    earlier = holds.read(deployment)
    holds.begin(deployment, earlier, HoldReason.MANUAL)
    if earlier.hold:
        print(f"your hold is added to an earlier one. {deployment.complete_commands(earlier.hold.advice())}")
    else:
        print(f"counting is on hold; to continue, run `{deployment.command('resume')}`")


def resume(deployment: Deployment, yes: bool) -> None:
    """Show the hold and the first totals, and resume counting if the user agrees. Raises CommandError."""
    decision = holds.read(deployment)
    if decision.hold is None:
        holds.end(deployment, decision, HoldReason.MANUAL)  # so that a `hold` that has timed out can't begin later
        print("counting is not on hold")
        return
    if yes and decision.hold.needs_person:
        raise CommandError(
            "--yes does not end an operator's hold together with another one, so run the command without it. "
            + deployment.complete_commands(decision.hold.advice())
        )
    bucket = other_history.check_resume(deployment, decision.hold)
    lines = [f"{decision.hold.describe()}.", losses.describe_current(deployment)]
    if takeover.is_needed(deployment, decision, bucket):
        lines = [takeover.describe_other_deployment(deployment, decision), *lines, takeover.NOTICE]
    _confirm("\n".join(filter(None, lines)), decision.hold, yes)
    # Check the bucket again, because it may have changed while the prompt waited.
    if takeover.is_needed(deployment, decision, other_history.check_resume(deployment, decision.hold)):
        decision = takeover.take_over(deployment, decision)
    holds.end(deployment, decision)
    print(f"counting has resumed, in count epoch {decision.count_epoch}")


def _confirm(text: str, hold: Hold, yes: bool) -> None:
    if yes:
        print(text, file=sys.stderr)
        return
    question, hint = "Resume counting?", "To confirm without a prompt, pass --yes"
    if not REQUESTED_REASONS.issuperset(hold.reasons):
        question = "Have you raised all counters that are behind your stored numbers?"
        hint = "If you have raised the counters, confirm without a prompt by passing --yes"
    if hold.needs_person:
        text += "\nThis also ends the operator's hold."
        hint = "To confirm that, run the command in a terminal"
    prompt(text, f"{question} [y/N]", ("y", "yes"), hint)
