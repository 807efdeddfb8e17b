"""The guard against a stack that has lost its data, and whose counters would silently begin at 1 again.

The cluster can't tell such a stack from a new one, but the stack's state can. A Stash is created there once the members
are ready, and before any replica serves. It lasts until the stack is destroyed or forgotten, even through a refresh.
"""

from collections.abc import Mapping
from contextlib import suppress
from functools import partial

import pulumi

from ha_counter.checks.remains import Remains, find_remains
from ha_counter.checks.stack_state import may_have_stash
from ha_counter.config.outputs import resolved
from ha_counter.config.settings import Settings
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster
from ha_counter.kube.objects import record_object
from ha_counter.resources.shared import unprotected

_STASH_NAME = "count-deployed"

_RAISE_ADVICE = "Raise the counters before clients return (docs/recovery.md#raise-the-counters)"


class LostCountGuard:
    """Stops a deployment whose count is gone, and warns if it has continued from a backup.

    Attributes:
        checked_values: The stack's first settings, as an Output that raises pulumi.RunError if the count is gone.
    """

    def __init__(
        self,
        settings: Settings,
        first_values: pulumi.Output[Mapping[str, str]],
        is_first_run: pulumi.Output[bool],
        parent: pulumi.Resource | None,
    ) -> None:
        self._settings, self._parent = settings, parent
        # The result is not secret, even if it was read with a secret kubeconfig.
        self._remains: pulumi.Output[Remains] = pulumi.Output.unsecret(
            first_values.apply(lambda _: resolved(settings, _find_remains))
        )
        self._is_count_missing: pulumi.Output[bool] = pulumi.Output.all(self._remains, is_first_run).apply(
            lambda both: _is_count_missing(*both)
        )
        checked = pulumi.Output.all(self._remains, self._is_count_missing).apply(lambda both: _check(*both))
        self.checked_values: pulumi.Output[Mapping[str, str]] = checked.apply(lambda _: first_values)

    def mark_as_deployed(self, members: pulumi.Resource) -> pulumi.Stash:
        """Declare the Stash. The replicas must depend on it."""
        opts = unprotected(pulumi.ResourceOptions(parent=self._parent, depends_on=[members]))
        # The Stash is forgotten together with `fixed-settings`, even if a refresh has dropped the members.
        return pulumi.Stash(_STASH_NAME, input=self.checked_values.apply(lambda _: True), opts=opts)

    def warn_about_lost_increments(self, deployed: pulumi.Output[None]) -> None:
        """Once `deployed` resolves, warn if this run has continued the count without members' volumes or replicas."""
        pulumi.Output.all(self._remains, self._is_count_missing, deployed).apply(
            lambda each: resolved(self._settings, partial(_warn_about_lost_increments, each[0], each[1]))
        )


def _find_remains(settings: Settings) -> Remains:
    try:
        return find_remains(Cluster(settings["context"], settings["kubeconfig"]), settings)
    except CommandError:  # the inspection has warned already
        return Remains.COUNT


async def _is_count_missing(remains: Remains, is_first_run: bool) -> bool:
    """Return whether the stack has deployed a count, but neither the members' volumes nor replicas remain."""
    return remains is not Remains.COUNT and not is_first_run and await may_have_stash(_STASH_NAME)


def _check(remains: Remains, is_count_missing: bool) -> None:
    if is_count_missing and remains is Remains.NOTHING:
        raise pulumi.RunError(
            "The count is gone, so nothing was changed. This stack has deployed a count, but the cluster has neither "
            "its volumes nor its replicas, and there is no bucket. Every counter would begin at 1 again.\n"
            "If that is unexpected, check that the kubeconfig leads to the right cluster. To go on without the count, "
            "stop your clients, and follow docs/recovery.md#the-namespace-is-gone. Its steps have Pulumi forget the "
            "deployment, and restore your last export. If you want to begin at 1, run `pulumi destroy` instead "
            "(docs/pulumi.md#deleting)"
        )


def _warn_about_lost_increments(remains: Remains, is_count_missing: bool, settings: Settings) -> None:
    if remains is not Remains.BACKUP or pulumi.runtime.is_dry_run() or settings["offsite_read_only"]:
        return
    with suppress(CommandError):
        record = Cluster(settings["context"], settings["kubeconfig"]).get(record_object(settings["namespace"]))
        # An epoch that begins from a backup is later than the backup's epoch, so it is never the first one.
        if record and int(record.get("data", {}).get("epoch", 0)) > 1:
            pulumi.log.warn(
                "The count continues from the bucket or from snapshots, which may lack the last increments, so clients "
                f"may get duplicates. {_RAISE_ADVICE}"
            )
        elif record and is_count_missing:
            pulumi.log.warn(
                f"The count is gone, and no backup had it, so every counter begins at 1 again. {_RAISE_ADVICE}"
            )
