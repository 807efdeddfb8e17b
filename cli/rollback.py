"""The last check before `restore --count back`. Clients count while a prompt waits, so its totals are out of date."""

import sys
from collections.abc import Iterator, Set
from contextlib import contextmanager, suppress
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
            is_on_hold = self._hold()
            current = totals.read(deployment.kube, deployment.namespace)
            text = losses.describe_difference(current, self.restored, deployment.location, self.source)
            if not is_on_hold:
                text += "\nCounting can't be put on hold, so anything that clients still count is given up, too."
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

    def _hold(self) -> bool:
        """Return whether counting is on hold now. A restore must also work while etcd or the replicas don't answer."""
        with suppress(CommandError):
            if holds.replicas_that_ignore(self.deployment):
                return False
            if holds.read(self.deployment)[0] is None:
                self._has_begun_hold = True  # set this first, because a hold may begin although its request fails
                holds.begin(self.deployment)
            return True
        return False

    def _resume(self) -> None:
        """End the hold that `_hold` has begun, but none that has another reason by now."""
        if not self._has_begun_hold:
            return
        try:
            hold, count_epoch = holds.read(self.deployment)
            if hold and hold.reason is HoldReason.MANUAL:
                holds.end(self.deployment, count_epoch)
        except CommandError as error:
            resume = self.deployment.command("resume")
            print(f"warning: counting may still be on hold, so run `{resume}`: {error}", file=sys.stderr)
