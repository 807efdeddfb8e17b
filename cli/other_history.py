"""The question before a restore that merges the deployment's count with another history in its bucket."""

import sys
from contextlib import suppress

from backup import commands
from cli.deployed import losses, totals
from cli.deployed.backup import backup_client
from cli.deployed.totals import Totals
from cli.deployment import Deployment
from tools.confirmation import prompt
from tools.errors import CommandError
from tools.steps import Steps

# Seconds. A restore must also work while backup hangs.
_OVERVIEW_TIMEOUT = 10.0

_EFFECT = (
    "Each counter continues from the larger of its two totals, in a new count epoch, even if one history has deleted "
    "it. Keys that only the other history knows count again if they are repeated. This deployment then writes to the "
    "bucket. The other one must not count any more, or both return the same numbers."
)


def exists(deployment: Deployment) -> bool:
    """Return whether backup answers, and has found another history in its bucket."""
    try:
        overview = commands.overview(backup_client(deployment.kube, deployment.namespace, _OVERVIEW_TIMEOUT))
    except CommandError:
        return False
    return bool((overview.get("offsite") or {}).get("has_other_history"))


def confirm_merge(deployment: Deployment, yes: bool) -> None:
    """Name the counters whose totals differ, and ask. Raises CommandError if the bucket can't be read, or on a no."""
    backup, title = backup_client(deployment.kube, deployment.namespace), "totals of both histories read"
    with Steps([title]).shown() as steps, steps.step(title):
        other = Totals(commands.totals_in_bucket(backup))
        own = totals.read(deployment.kube, deployment.namespace)
        if not own.is_known:  # while the members wait, only backup can tell their totals
            with suppress(CommandError):
                own = Totals(commands.totals_in(backup, "latest"))
    text = f"{losses.describe_histories(own, other, deployment.location)}\n{_EFFECT}"
    if yes:
        print(text, file=sys.stderr)
    else:
        hint = "If the other deployment has stopped, say yes without being asked: --yes"
        prompt(text, "Has the other deployment stopped? [y/N]", ("y", "yes"), hint)
