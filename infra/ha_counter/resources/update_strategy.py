"""The migration of the etcd StatefulSet from `RollingUpdate`, which earlier releases used, to `OnDelete`.

Those releases set no strategy, so the API server added `rollingUpdate: {partition: 0}`. `OnDelete` forbids that field,
but server-side apply removes a field only if the applying field manager is its only owner.
"""

from typing import Any

import pulumi

from ha_counter.config.outputs import cluster_address
from ha_counter.config.settings import Settings
from ha_counter.kube.cluster import Cluster, describe
from ha_counter.kube.objects import stateful_set

# The output in which Pulumi's provider names the field manager that applies an object.
FIELD_MANAGER_OUTPUT = "__fieldManager"

# The old strategy's fields, in `managedFields` notation. Kubernetes 1.37 also adds `maxUnavailable`.
_STRATEGY_FIELDS: dict[str, Any] = {"f:rollingUpdate": {".": {}, "f:partition": {}, "f:maxUnavailable": {}}}


def migration_hooks(settings: Settings) -> pulumi.ResourceHookBinding:
    """Return hooks that make the program the only owner of the old strategy, so that its next apply removes it.

    The hooks also run in previews, because the API server would otherwise reject the dry run. They change only
    `managedFields`. Patching the strategy itself would add another owner, and `OnDelete` would then survive a rollback.
    """

    async def migrate(args: pulumi.ResourceHookArgs) -> None:
        outputs = args.old_outputs
        if not outputs or "rollingUpdate" not in outputs["spec"].get("updateStrategy", {}):
            return
        if (address := await cluster_address(settings)) is None:
            return
        try:
            _give_strategy_to(outputs[FIELD_MANAGER_OUTPUT], outputs["metadata"]["namespace"], *address)
        except Exception as error:
            raise RuntimeError(
                f"the update strategy of StatefulSet etcd can't be migrated ({error}). "
                "Run the `kubectl patch` command from CHANGELOG.md#upgrading-from-100, and then `pulumi up --refresh`"
            ) from error

    hook = pulumi.ResourceHook("update-strategy", migrate, pulumi.ResourceHookOptions(on_dry_run=True))
    return pulumi.ResourceHookBinding(before_update=[hook])


def _give_strategy_to(manager: str, namespace: str, kubeconfig: str, context: str) -> None:
    cluster, members = Cluster(context, kubeconfig), stateful_set(namespace)
    live = cluster.request("GET", cluster.path_of(members), describe(members))
    entries = live["metadata"].get("managedFields", [])
    for entry in entries:
        entry["fieldsV1"].get("f:spec", {}).pop("f:updateStrategy", None)
    # The provider creates objects with a different field manager, so `manager` has no entry until the first update.
    identity = {"manager": manager, "operation": "Apply"}
    own_entry = next((entry for entry in entries if identity.items() <= entry.items()), None)
    if own_entry is None:
        own_entry = {**identity, "apiVersion": "apps/v1", "fieldsType": "FieldsV1", "fieldsV1": {"f:spec": {}}}
        entries.append(own_entry)
    own_entry["fieldsV1"]["f:spec"]["f:updateStrategy"] = _STRATEGY_FIELDS
    cluster.patch(members, {"metadata": {"managedFields": entries}}, manager)
