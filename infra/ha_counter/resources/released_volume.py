"""The reuse of the NFS PersistentVolume after its claim was deleted, usually together with the namespace.

The volume is then `Released`. It still has the deleted claim's UID, so a new claim would stay pending forever.
"""

import pulumi

from ha_counter.config.settings import Settings
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster
from ha_counter.kube.objects import named


def rebinding_hooks(settings: Settings, volume: pulumi.Output[str]) -> pulumi.ResourceHookBinding:
    """Return hooks that remove the old UID before the claim is created. The claim has the same name as `volume`."""

    async def forget_old_claim(_: pulumi.ResourceHookArgs) -> None:
        inputs = pulumi.Output.all(settings["kubeconfig"], settings["context"], settings["namespace"], volume)
        if (values := await inputs.future()) is None:
            return  # in a preview
        kubeconfig, context, namespace, name = values
        try:
            cluster = Cluster(context, kubeconfig)
            if cluster.get(named("PersistentVolumeClaim", namespace, name)) is None:
                cluster.patch(named("PersistentVolume", "", name), {"spec": {"claimRef": {"uid": None}}}, "ha-counter")
        except CommandError as error:  # the provider may still reach the cluster, and a new volume needs no patch
            pulumi.log.warn(
                f"Could not check the PersistentVolume {name}. If its claim stays pending, see "
                f"docs/recovery.md#the-namespace-is-gone ({error})"
            )

    return pulumi.ResourceHookBinding(before_create=[pulumi.ResourceHook("released-volume", forget_old_claim)])
