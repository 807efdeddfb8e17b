"""The growth of a live stack's volumes, when `etcdStorage` or `snapshotStorage` is raised.

A StatefulSet's claim template is immutable, and Pulumi would replace the StatefulSet with all its pods. So Pulumi
ignores the sizes of live objects, and a hook changes them. The hook belongs to a Stash with the sizes. Pulumi records
new sizes only once the hook has succeeded, so the next `up` repeats an interrupted growth.
"""

import asyncio
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from http import HTTPStatus

import pulumi
from pulumi.runtime.rpc import unwrap_rpc_secret

from ha_counter.checks import volumes
from ha_counter.config.outputs import cluster_address, resolved
from ha_counter.config.quantities import in_bytes
from ha_counter.config.settings import Settings
from ha_counter.config.sizing import snapshot_workload
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster, Object, RefusedError, describe
from ha_counter.kube.kubeconfig import command_flags
from ha_counter.names import Workload
from ha_counter.resources.shared import unprotected

# Seconds to wait for the storage driver, or for a deletion. The kubelet resizes file systems about once a minute.
TIMEOUT = 300.0
_POLL_INTERVAL = 0.5

# Pulumi's provider takes over the fields of a manager with this name, so it can still remove them later.
_FIELD_MANAGER = "pulumi-kubernetes"

# Volume sizes, by workload.
Sizes = Mapping[str, str]


def grow_volumes(
    settings: Settings, first_values: pulumi.Output[Mapping[str, str]], parent: pulumi.Resource | None
) -> pulumi.Output[int]:
    """Grow the volumes to their configured sizes. Return the bytes of the smallest member volume, up to that size.

    `first_values` are the stack's first settings, by config key. The deployment fails if a volume would have to shrink.
    """
    is_preview = pulumi.runtime.is_dry_run()
    sizes = first_values.apply(lambda _: resolved(settings, _configured_sizes))

    async def grow(args: pulumi.ResourceHookArgs) -> None:
        address, first, new = await cluster_address(settings), await first_values.future(), await sizes.future()
        if address is None or first is None or new is None:
            return  # in a preview
        # A stack of an earlier release has no Stash with the sizes, and still has its first ones.
        old = (
            unwrap_rpc_secret(args.old_inputs["input"])
            if args.old_inputs
            else {each: first[_key_of(each)] for each in new}
        )
        await asyncio.to_thread(_grow, address, first["namespace"], old, new, is_preview)

    hook = pulumi.ResourceHook("volume-growth", grow, pulumi.ResourceHookOptions(on_dry_run=True))
    hooks = pulumi.ResourceHookBinding(before_create=[hook], before_update=[hook])
    opts = unprotected(pulumi.ResourceOptions(parent=parent, hooks=hooks))  # a rollback to 1.4.0 removes the stash
    stash = pulumi.Stash("volume-sizes", input=sizes, opts=opts)
    size = pulumi.Output.all(first_values, stash.output).apply(
        lambda both: resolved(settings, lambda plain: _member_volume_size(plain, both[0]["etcdStorage"], is_preview))
    )
    # The size is not secret, even if it was read with a secret kubeconfig.
    return pulumi.Output.unsecret(size)


def warn_about_growth(settings: Settings) -> None:
    """Warn about the steps that `up` can't take itself."""
    kubeconfig, context, namespace = settings["kubeconfig"], settings["context"], settings["namespace"]
    with suppress(CommandError):  # the inspection has warned already
        for step in volumes.unfinished_growth(Cluster(context, kubeconfig), namespace, partial(command_flags, context)):
            pulumi.log.warn(step)


def _configured_sizes(settings: Settings) -> Sizes:
    workload = snapshot_workload(settings)
    return {
        str(Workload.ETCD): settings["etcd_storage"],
        **({workload: settings["snapshot_storage"]} if workload else {}),
    }


def _key_of(workload: str) -> str:
    return "etcdStorage" if workload == Workload.ETCD else "snapshotStorage"


def _member_volume_size(settings: Settings, first_size: str, is_preview: bool) -> int:
    """Return the size of the smallest member volume. Raises pulumi.RunError if it can't be determined."""
    size = in_bytes(settings["etcd_storage"])
    try:
        live = volumes.read(Cluster(settings["context"], settings["kubeconfig"]), settings["namespace"], Workload.ETCD)
    except CommandError as error:
        if size <= in_bytes(first_size):
            return size
        raise pulumi.RunError(f"etcdStorage has been raised, but the volumes' sizes can't be read: {error}") from None
    if is_preview and in_bytes(live.wanted_size) < size:
        return size  # the growth has not begun, so show what it may lead to
    return min([size, *map(volumes.actual_bytes, live.claims)])


def _grow(address: tuple[str, str], namespace: str, old: Sizes, new: Sizes, is_preview: bool) -> None:
    """Raise ValueError if a volume would have to shrink. Otherwise, grow the volumes. Also raises CommandError."""
    kubeconfig, context = address
    try:
        cluster = Cluster(context, kubeconfig)
        live = {workload: volumes.read(cluster, namespace, workload) for workload in new}
    except CommandError as error:
        if all(size == old.get(workload, size) for workload, size in new.items()):
            return  # the inspection has warned already
        raise CommandError(f"the volumes' sizes can change only while the cluster can be queried: {error}") from None
    # A smaller size is accepted if no volume has grown beyond it, so that a mistyped size can be corrected.
    if problems := [
        f"{_key_of(workload)} is {size!r}: it must be {old[workload]!r} or more, because volumes can't shrink"
        for workload, size in new.items()
        if in_bytes(size) < in_bytes(old.get(workload, size))
        and any(volumes.requested_bytes(claim) > in_bytes(size) for claim in live[workload].claims)
    ]:
        raise ValueError("\n  ".join(problems))
    if is_preview:
        return
    expanded = []
    for workload, size in new.items():
        # Change the template first, so that no new claim gets the old size.
        if (stateful_set := live[workload].stateful_set) and in_bytes(live[workload].wanted_size) != in_bytes(size):
            _recreate(cluster, stateful_set, size)
        for claim in volumes.read(cluster, namespace, workload).smaller_than(size):
            if _expand(cluster, claim, size):
                expanded.append(workload)
    # If the storage driver takes longer, the capacity stays as it is, and `warn_about_growth` says so.
    _wait_until(lambda: not any(volumes.read(cluster, namespace, workload).growing for workload in {*expanded}))


def _recreate(cluster: Cluster, stateful_set: Object, size: str) -> None:
    """Replace a StatefulSet with one whose claim template has this size. The pods keep running, and it adopts them."""
    path, subject = cluster.path_of(stateful_set), describe(stateful_set)
    collection = f"{path.rpartition('/')[0]}?fieldManager={_FIELD_MANAGER}"
    # Delete nothing unless the account's permissions and the cluster's policies allow the new StatefulSet.
    try:
        cluster.request("POST", f"{collection}&dryRun=All", subject, _with_size(stateful_set, size))
    except RefusedError as error:
        if error.status != HTTPStatus.CONFLICT:  # "already exists" is the last check
            raise
    # Copy the deleted object, because the controller may have scaled the StatefulSet since it was read.
    deleted = cluster.request("DELETE", path, subject, {"propagationPolicy": "Orphan"})
    _wait_until(lambda: cluster.get(deleted) is None)
    cluster.request("POST", collection, subject, _with_size(deleted, size))
    cluster.patch(deleted, {"metadata": {"managedFields": deleted["metadata"]["managedFields"]}}, _FIELD_MANAGER)


def _with_size(live: Object, size: str) -> Object:
    """Return a new StatefulSet that differs from a live one only in the size of its volumes."""
    [template] = live["spec"]["volumeClaimTemplates"]
    template = {**template, "spec": {**template["spec"], "resources": {"requests": {"storage": size}}}}
    return {
        "apiVersion": live["apiVersion"],
        "kind": live["kind"],
        "metadata": {key: live["metadata"].get(key) for key in ("namespace", "name", "labels", "annotations")},
        "spec": {**live["spec"], "volumeClaimTemplates": [template]},
    }


def _expand(cluster: Cluster, claim: Object, size: str) -> bool:
    """Request a larger volume. Returns False if the claim has no volume yet, or its StorageClass can't expand one."""
    if claim["status"].get("phase") != "Bound":
        return False
    try:
        cluster.patch(claim, {"spec": {"resources": {"requests": {"storage": size}}}}, _FIELD_MANAGER)
    except RefusedError as error:
        # Try instead of reading the StorageClass, which an account with one namespace lacks permission for.
        if "must support resize" in str(error):
            return False
        raise
    pulumi.log.info(f"Expanding {describe(claim)} to {size}")
    return True


def _wait_until(condition: Callable[[], bool]) -> None:
    """Return once the condition holds, or after TIMEOUT seconds."""
    deadline = time.monotonic() + TIMEOUT
    while not condition() and time.monotonic() < deadline:
        time.sleep(_POLL_INTERVAL)
