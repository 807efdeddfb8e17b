"""`hold` and `resume`: stop counting on purpose, and continue after any hold."""

import sys
from collections.abc import Set

from cli import other_history, takeover
from cli.deployed import holds, losses
from cli.deployment import Deployment
from ha_counter.errors import CommandError
from service.holds import LOSS_REASONS, REQUESTED_REASONS, Hold, HoldReason
from tools.confirmation import prompt

# The reasons that `--yes` ends without `--reason`.
_DEFAULT_REASONS = frozenset({HoldReason.MANUAL})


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
        print(f"your hold is added to an earlier one. {holds.advice(deployment, earlier.hold)}")
    else:
        print(f"counting is on hold; to continue, run `{deployment.command('resume')}`")


def resume(deployment: Deployment, yes: bool, named_reasons: Set[HoldReason]) -> None:
    """Show the hold and the first totals, and resume counting if the user agrees. Raises CommandError.

    `named_reasons` are those that the user may end. Without any, a prompt can end all, and `yes` an operator's hold.
    """
    decision = holds.read(deployment)
    if decision.hold is None:
        holds.end(deployment, decision, HoldReason.MANUAL)  # so that a `hold` that has timed out can't begin later
        print("counting is not on hold")
        return
    if yes or named_reasons:
        _require_named(deployment, decision.hold, named_reasons or _DEFAULT_REASONS)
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


def _require_named(deployment: Deployment, hold: Hold, named_reasons: Set[HoldReason]) -> None:
    """Raise CommandError if the hold has a reason that is not named."""
    # The takeover replaces the reason that it began for, and a script that is killed meanwhile must work again.
    if named_reasons & LOSS_REASONS:
        named_reasons |= {HoldReason.TAKEOVER}
    if unnamed := [reason for reason in hold.reasons if reason not in named_reasons]:
        raise CommandError(
            f"{holds.advice(deployment, hold)}\n"
            f"Nothing was changed, because the command does not name `{'` and `'.join(unnamed)}`. "
            f"If counting may resume, pass {_flags_for(hold)}"
        )


def _confirm(text: str, hold: Hold, yes: bool) -> None:
    if yes:
        print(text, file=sys.stderr)
        return
    question, hint = "Resume counting?", "To confirm without a prompt, pass"
    if not REQUESTED_REASONS.issuperset(hold.reasons):
        question = "Have you raised all counters that are behind your stored numbers?"
        hint = "If you have raised the counters, confirm without a prompt by passing"
    if HoldReason.MANUAL in hold.other_reasons:
        text += "\nThis also ends the operator's hold."
    prompt(text, f"{question} [y/N]", ("y", "yes"), f"{hint} --yes {_flags_for(hold)}")


def _flags_for(hold: Hold) -> str:
    return " ".join(f"--reason {reason}" for reason in hold.reasons)
