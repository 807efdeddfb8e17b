"""Parts that workloads share besides their pods' template: volume claims, updates, evictions and ports."""

from collections.abc import Mapping

import pulumi
from pulumi_kubernetes.apps import v1 as apps
from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import LabelSelectorArgs, ObjectMetaArgs
from pulumi_kubernetes.policy import v1 as policy

from ha_counter.names import Workload
from ha_counter.resources.shared import SharedArgs

# Annotations of a Service or a claim that is made before its pods. Without them, Pulumi would wait for a pod, and give
# up after ten minutes. Building the images may take longer.
SKIP_AWAIT = {"pulumi.com/skipAwait": "true"}

# The status is that of the workload's newest revision, and all its pods are new and ready. The provider's parser
# rejects a second `&&` without the parentheses, and only when the object is applied.
_IS_ROLLED_OUT = (
    "(@.observedGeneration == $.metadata.generation && @.updatedReplicas == $.spec.replicas)"
    " && (@.replicas == $.spec.replicas && @.readyReplicas == $.spec.replicas)"
)

# Annotations of a workload. Pulumi's own wait may accept the status of the previous revision.
AWAIT_ROLLOUT = {"pulumi.com/waitFor": f"jsonpath={{[?{_IS_ROLLED_OUT}]}}"}

# The same for a workload whose replicas Pulumi leaves alone. If a person has set them to 0, its status has no numbers.
AWAIT_ROLLOUT_UNLESS_STOPPED = {"pulumi.com/waitFor": f"jsonpath={{[?{_IS_ROLLED_OUT} || $.spec.replicas == 0]}}"}

# How a workload with a single pod is updated: Kubernetes starts the new pod as soon as it has asked the old one to
# stop. With `Recreate`, it would first wait until the old pod is gone, and a pod on a lost node never goes.
SINGLE_POD_UPDATE = apps.DeploymentStrategyArgs(
    type="RollingUpdate", rolling_update=apps.RollingUpdateDeploymentArgs(max_surge=0, max_unavailable=1)
)


def volume_claim(storage: pulumi.Input[str], storage_class: pulumi.Input[str]) -> core.PersistentVolumeClaimArgs:
    """Return the claim of each pod of a StatefulSet, which is named `data`. An empty class is the cluster's default."""

    def spec(size: str, class_name: str) -> core.PersistentVolumeClaimSpecArgs:
        return core.PersistentVolumeClaimSpecArgs(
            access_modes=["ReadWriteOnce"],
            storage_class_name=class_name or None,
            resources=core.VolumeResourceRequirementsArgs(requests={"storage": size}),
        )

    return core.PersistentVolumeClaimArgs(
        # The API server adds these two where they are missing, and server-side apply then sees a change.
        api_version="v1",
        kind="PersistentVolumeClaim",
        metadata=ObjectMetaArgs(name="data"),
        # The whole spec is computed, because an Output of None would be sent as null, and not be left out.
        spec=pulumi.Output.all(storage, storage_class).apply(lambda both: spec(*both)),
    )


def rollout_timeouts(pods: int = 1, *, max_stop_seconds: int = 0) -> pulumi.CustomTimeouts:
    """Return how long Pulumi waits for an update, which replaces the pods one by one.

    The first deployment has ten minutes, Pulumi's default, because images take long over a slow line.

    Args:
        pods: The number of pods.
        max_stop_seconds: Seconds that one of them may need to stop, if it hangs.
    """
    return pulumi.CustomTimeouts(update=f"{max(180, 45 * pods) + max_stop_seconds}s")


def make_disruption_budget(
    shared: SharedArgs, workload: Workload, labels: Mapping[str, str], parent: pulumi.Resource
) -> None:
    """Allow only one pod at a time to be evicted, for instance while nodes are drained."""
    policy.PodDisruptionBudget(
        workload,
        metadata=shared.metadata(labels),
        spec=policy.PodDisruptionBudgetSpecArgs(
            max_unavailable=1, selector=LabelSelectorArgs(match_labels=workload.own_pods)
        ),
        opts=pulumi.ResourceOptions(parent=parent),
    )


def service_ports(**ports: int) -> list[core.ServicePortArgs]:
    """Return ports with the numbers and names of the container's ports."""
    return [core.ServicePortArgs(name=name, port=port, target_port=name) for name, port in ports.items()]
