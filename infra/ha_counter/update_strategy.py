"""The migration of the members' StatefulSet from the strategy `RollingUpdate` of earlier releases to `OnDelete`.

These releases named no strategy, so the API server added `rollingUpdate: {partition: 0}`. `OnDelete` forbids that
field, but server-side apply removes only fields that its own field manager owns, and this one belongs to none.
"""

from collections.abc import Mapping
from typing import Any

import pulumi

from ha_counter.settings import HaCounterArgs

# In the notation of `managedFields`. Kubernetes 1.37 adds `maxUnavailable`, too.
_STRATEGY_FIELDS: Mapping[str, Any] = {"f:rollingUpdate": {".": {}, "f:partition": {}, "f:maxUnavailable": {}}}


def migration_hooks(settings: HaCounterArgs) -> pulumi.ResourceHookBinding:
    """Return hooks that make the program the owner of the old strategy, so that its next apply removes it.

    They run in previews, too, because the API server would reject a dry run as well. They change only `managedFields`.
    A patch of the strategy itself would make its author an owner, and `OnDelete` would stay after going back.
    """

    def migrate(args: pulumi.ResourceHookArgs) -> None:
        if "rollingUpdate" not in (args.old_outputs or {}).get("spec", {}).get("updateStrategy", {}):
            return
        try:
            _take_over_strategy(settings)
        except Exception as error:
            raise RuntimeError(
                f"the update strategy of StatefulSet etcd can't be migrated ({getattr(error, 'reason', error)}). "
                "Type the `kubectl patch` that CHANGELOG.md shows, and then `pulumi up --refresh`"
            ) from error

    hook = pulumi.ResourceHook("update-strategy", migrate, pulumi.ResourceHookOptions(on_dry_run=True))
    return pulumi.ResourceHookBinding(before_update=[hook])


def _take_over_strategy(settings: HaCounterArgs) -> None:
    from kubernetes.client import AppsV1Api  # only here: it takes a second

    from ha_counter.kubeconfig import KubeconfigClient

    api = AppsV1Api(KubeconfigClient(settings["kubeconfig"], settings["context"] or None))
    live: Any = api.read_namespaced_stateful_set("etcd", settings["namespace"])
    api.patch_namespaced_stateful_set("etcd", settings["namespace"], _ownership_patch(live.metadata.managed_fields))


def _ownership_patch(entries: list[Any]) -> list[dict[str, object]]:
    """Return a JSON patch that gives the strategy to the field manager that applies the StatefulSet, and to no other.

    That is the owner of the selector, which nobody can change.
    """
    patch: list[dict[str, object]] = []
    for index, entry in enumerate(entries):
        fields, path = entry.fields_v1.get("f:spec", {}), f"/metadata/managedFields/{index}"
        strategy = f"{path}/fieldsV1/f:spec/f:updateStrategy"
        patch.append({"op": "test", "path": f"{path}/manager", "value": entry.manager})
        if "f:selector" in fields:
            patch.append({"op": "add", "path": strategy, "value": _STRATEGY_FIELDS})
        elif "f:updateStrategy" in fields:
            patch.append({"op": "remove", "path": strategy})
    return patch
