"""The last check before `restore --count back`. Clients count while a prompt waits, so its totals are out of date."""

import sys
from collections.abc import Iterator, Set
from contextlib import contextmanager
from dataclasses import dataclass

from cli.deployed import holds, losses, totals
from cli.deployed.totals import Totals
from cli.deployment import Deployment
from ha_counter.errors import CommandError
from service.holds import HoldReason
from tools.confirmation import confirm


@dataclass
class Rollback:
    """A rollback that the user has confirmed.

    Attributes:
        restored: The totals that the counters are rolled back to.
        source: The restored data, as messages call them.
        confirmed_names: The counters that the prompt has shown to be ahead.
    """

    deployment: Deployment
    restored: Totals
    source: str
    confirmed_names: Set[str]
    _has_begun_hold: bool = False

    @contextmanager
    def on_hold(self, yes: bool) -> Iterator[None]:
        """Put counting on hold if possible, and print the totals that are given up. The block requests the restore.

        If further counters are ahead by now, ask again. If the user declines, or the block fails, end the hold again.
        """
        deployment = self.deployment
        try:
            obstacle = self._hold()
            current = totals.read(deployment.kube, deployment.namespace)
            text = losses.describe_difference(current, self.restored, deployment.location, self.source)
            if obstacle:
                text += "\nCounting can't be put on hold, so anything that clients still count is given up, too: "
                text += obstacle
            if not yes and losses.names_ahead(current, self.restored) - self.confirmed_names:
                confirm(f"More counters are ahead than when you were asked.\n{text}", yes)
            else:
                print(f"Rolling back. {text}", file=sys.stderr)  # the user needs these totals if the data were wrong
            yield
        except BaseException:
            self._resume()
            raise

    def finish(self) -> None:
        """End the rollback's own hold, unless the deployment stays on hold after each loss anyway."""
        if not holds.is_automatic(self.deployment):
            self._resume()

    def describe_hold(self) -> str:
        """Return a sentence for a rollback that has not finished, or "" if the rollback has begun no hold."""
        if not self._has_begun_hold:
            return ""
        return f"Counting is still on hold. Once no restore is in progress, run `{self.deployment.command('resume')}`."

    def _hold(self) -> str:
        """Return why counting is not on hold now, or "". A restore must also work while etcd or replicas are down."""
        try:
            if ignoring := holds.replicas_that_ignore(self.deployment):
                return f"{', '.join(ignoring)} would ignore it"
            decision = holds.read(self.deployment)
            if decision.hold is None:
                self._has_begun_hold = True  # set this first, because a hold may begin although its request fails
                holds.begin(self.deployment, decision, HoldReason.RESTORE)
        except CommandError as error:
            return str(error)
        return ""

    def _resume(self) -> None:
        """End the hold that `_hold` has begun, but none that has another reason."""
        if not self._has_begun_hold:
            return
        try:
            # Do this even if the hold has not begun, so that a request that has timed out can't begin it later.
            holds.end(self.deployment, holds.read(self.deployment), HoldReason.RESTORE)
        except CommandError as error:
            resume = self.deployment.command("resume")
            print(f"warning: counting may still be on hold, so run `{resume}`: {error}", file=sys.stderr)
