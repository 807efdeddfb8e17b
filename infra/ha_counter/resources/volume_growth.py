"""The growth of a live stack's volumes to `etcdStorage` and `snapshotStorage`.

A StatefulSet's claim template is immutable, and Pulumi would replace the StatefulSet with all its pods. So Pulumi
ignores the sizes of live objects. Instead, each `up` compares them with the config, and plans the changes that are left
(`checks/growth_plan.py`). That also finishes or undoes a growth that was interrupted.

A hook makes the changes, because the program also runs in a preview, and for a `--target` that excludes the counter.
Pulumi calls a hook only if its resource changes, so the hook belongs to a Stash that holds the plan.
"""

import asyncio
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial

import pulumi

from ha_counter.checks import growth_advice, growth_plan, volumes
from ha_counter.checks.growth_plan import Resize
from ha_counter.config.outputs import cluster_address, resolved
from ha_counter.config.quantities import in_bytes
from ha_counter.config.settings import Settings
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster, Object, describe
from ha_counter.kube.kubeconfig import command_flags
from ha_counter.kube.resizing import resize
from ha_counter.names import Workload
from ha_counter.resources.shared import unprotected

# Seconds to wait for the storage driver. The kubelet resizes file systems about once a minute.
TIMEOUT = 300.0
_POLL_INTERVAL = 0.5


def grow_volumes(
    settings: Settings, first_values: pulumi.Output[Mapping[str, str]], parent: pulumi.Resource | None
) -> pulumi.Output[int]:
    """Grow the volumes to their configured sizes. Return the smallest member volume's bytes, at most `etcdStorage`.

    `first_values` are the settings of the stack's first deployment, by config key. If the growth can't finish, the
    deployment fails before anything has changed.
    """
    is_preview = pulumi.runtime.is_dry_run()
    # Neither the plan nor the size is secret, even if they were read with a secret kubeconfig.
    plan: pulumi.Output[Sequence[Resize]] = pulumi.Output.unsecret(
        first_values.apply(lambda first: resolved(settings, partial(_plan, first)))
    )

    async def grow(_args: pulumi.ResourceHookArgs) -> None:
        address, resizes = await cluster_address(settings), await plan.future()
        if address and resizes:
            await asyncio.to_thread(_carry_out, resizes, *address)

    async def keep_last_plan(args: pulumi.ResourceTransformArgs) -> pulumi.ResourceTransformResult | None:
        """Leave the Stash unchanged if there is nothing to do, so that a preview after a growth shows no drift."""
        if await plan.future() != []:
            return None
        args.opts.ignore_changes = ["input"]
        return pulumi.ResourceTransformResult(args.props, args.opts)

    hook = pulumi.ResourceHook("volume-growth", grow)
    hooks = pulumi.ResourceHookBinding(before_create=[hook], before_update=[hook])
    # A rollback to 1.4.0 removes the Stash.
    opts = unprotected(pulumi.ResourceOptions(parent=parent, hooks=hooks, transforms=[keep_last_plan]))
    stash = pulumi.Stash("volume-sizes", input=plan.apply(_summarize), opts=opts)
    size = pulumi.Output.all(first_values, plan, stash.output).apply(
        lambda each: resolved(settings, partial(_member_volume_size, each[0], each[1] if is_preview else []))
    )
    return pulumi.Output.unsecret(size)


def warn_about_growth(settings: Settings) -> None:
    """Warn about the steps that `up` can't take itself."""
    kubeconfig, context, namespace = settings["kubeconfig"], settings["context"], settings["namespace"]
    with suppress(CommandError):  # the inspection has warned already
        cluster = Cluster(context, kubeconfig)
        for step in growth_advice.unfinished_growth(cluster, namespace, partial(command_flags, context)):
            pulumi.log.warn(step)


def _plan(first_values: Mapping[str, str], settings: Settings) -> Sequence[Resize]:
    """Return the changes that the volumes need. Raises pulumi.RunError if they can't be made, or are unknown."""
    try:
        return growth_plan.make(Cluster(settings["context"], settings["kubeconfig"]), settings)
    except CommandError as error:
        _require_first_sizes(first_values, settings, error)
        return []


def _require_first_sizes(first_values: Mapping[str, str], settings: Settings, error: CommandError) -> None:
    """Raise pulumi.RunError if a size differs from the first deployment's. `error` is why the volumes can't be read.

    With unchanged sizes, nothing has to grow, so the deployment can continue without reading the volumes.
    """
    for workload, size in growth_plan.configured_sizes(settings).items():
        if in_bytes(size) != in_bytes(first_values[key := volumes.size_key_of(workload)]):
            raise pulumi.RunError(
                f"{key} has been changed, but the volumes' sizes can't be read: {error}. Try again when this account "
                "can read the cluster's PersistentVolumeClaims and StatefulSets"
            ) from None


def _summarize(plan: Sequence[Resize]) -> dict[str, str]:
    """Return the plan as the preview shows it."""
    # With the objects' versions, the Stash changes even if the same sizes are planned again, so that the hook runs.
    return {
        describe(each.item): f"{each.size}, from version {each.item['metadata']['resourceVersion']}" for each in plan
    }


def _carry_out(plan: Sequence[Resize], kubeconfig: str, context: str) -> None:
    """Make the planned changes, and wait for the storage driver. Raises CommandError."""
    cluster = Cluster(context, kubeconfig)
    for each in plan:
        pulumi.log.info(f"Resizing {describe(each.item)} to {each.size}")
        resize(cluster, each.item, each.size)
    # If the storage driver takes longer, the capacity stays as it is, and `warn_about_growth` says so.
    claims, deadline = [each.item for each in plan if each.is_claim], time.monotonic() + TIMEOUT
    while any(_is_expanding(cluster.get(claim)) for claim in claims) and time.monotonic() < deadline:
        time.sleep(_POLL_INTERVAL)


def _is_expanding(claim: Object | None) -> bool:
    return claim is not None and volumes.is_growing(claim) and not volumes.is_expansion_failing(claim)


def _member_volume_size(first_values: Mapping[str, str], pending: Sequence[Resize], settings: Settings) -> int:
    """Return the size of the smallest member volume, once the `pending` changes are made. Raises pulumi.RunError."""
    size = in_bytes(settings["etcd_storage"])
    try:
        live = volumes.read(Cluster(settings["context"], settings["kubeconfig"]), settings["namespace"], Workload.ETCD)
    except CommandError as error:
        _require_first_sizes(first_values, settings, error)
        return size
    resized = {describe(each.item) for each in pending}
    return min([size, *(volumes.actual_bytes(claim) for claim in live.claims if describe(claim) not in resized)])
