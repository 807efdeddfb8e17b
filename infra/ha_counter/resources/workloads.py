"""Parts that workloads share besides the pod template: volume claims, updates, evictions and ports."""

from collections.abc import Mapping

import pulumi
from pulumi_kubernetes.apps import v1 as apps
from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import LabelSelectorArgs, ObjectMetaArgs
from pulumi_kubernetes.policy import v1 as policy

from ha_counter.config.sizing import STARTS_PER_COPY, STARTS_PER_RESTORE
from ha_counter.names import Workload
from ha_counter.resources.shared import SharedArgs

# Annotations for a Service or claim. Without them, Pulumi would wait for a pod and time out after ten minutes, but
# building the images may take longer. Even if a Service's pods are ready, Pulumi would wait for ten seconds.
SKIP_AWAIT = {"pulumi.com/skipAwait": "true"}

# A JSONPath condition: the status describes the workload's current generation, and all pods are updated and ready. The
# parentheses are required. Without them, the provider's parser rejects a second `&&`, and it does so only when the
# object is applied.
_IS_ROLLED_OUT = (
    "(@.observedGeneration == $.metadata.generation && @.updatedReplicas == $.spec.replicas)"
    " && (@.replicas == $.spec.replicas && @.readyReplicas == $.spec.replicas)"
)

# Annotations that make Pulumi wait for a workload's rollout. Its default wait may accept the previous revision's
# status.
AWAIT_ROLLOUT = {"pulumi.com/waitFor": f"jsonpath={{[?{_IS_ROLLED_OUT}]}}"}

# The variant for a workload whose replica count Pulumi ignores. It also accepts a workload that was manually scaled to
# 0, whose status lacks the counts.
AWAIT_ROLLOUT_UNLESS_STOPPED = {"pulumi.com/waitFor": f"jsonpath={{[?{_IS_ROLLED_OUT} || $.spec.replicas == 0]}}"}

# Enough seconds for a member to start with the largest capacity that `config/sizing.py` accepts without a warning.
_START_SECONDS_IF_UNKNOWN = 720

# The update strategy for a workload with a single pod. Kubernetes starts the new pod as soon as the old one is
# terminating. With `Recreate`, it would wait until the old pod is gone, which never happens on a lost node.
SINGLE_POD_UPDATE = apps.DeploymentStrategyArgs(
    type="RollingUpdate", rolling_update=apps.RollingUpdateDeploymentArgs(max_surge=0, max_unavailable=1)
)


def volume_claim(storage: pulumi.Input[str], storage_class: pulumi.Input[str]) -> core.PersistentVolumeClaimArgs:
    """Return a StatefulSet's volume claim template `data`. An empty `storage_class` means the cluster's default."""

    def spec(size: str, class_name: str) -> core.PersistentVolumeClaimSpecArgs:
        return core.PersistentVolumeClaimSpecArgs(
            access_modes=["ReadWriteOnce"],
            storage_class_name=class_name or None,
            resources=core.VolumeResourceRequirementsArgs(requests={"storage": size}),
        )

    return core.PersistentVolumeClaimArgs(
        # The API server adds these two fields if they are missing, and server-side apply would then see a change.
        api_version="v1",
        kind="PersistentVolumeClaim",
        metadata=ObjectMetaArgs(name="data"),
        # The whole spec is one Output, because a field whose Output resolves to None would be sent as null instead of
        # being omitted.
        spec=pulumi.Output.all(storage, storage_class).apply(lambda both: spec(*both)),
    )


def rollout_timeouts(
    pods: int = 1, *, start_seconds: int | pulumi.Output[int] = 0, max_stop_seconds: int = 0
) -> pulumi.CustomTimeouts:
    """Return how long Pulumi waits for a new workload, and for an update, which replaces the pods one by one.

    A new workload gets ten more minutes, as by default, because pulling images is slow on a poor connection.

    Args:
        pods: The number of pods.
        start_seconds: Seconds that one pod may need to load the data of a full deployment.
        max_stop_seconds: Seconds that one pod may need to stop if it hangs.
    """
    if isinstance(start_seconds, pulumi.Output):  # Pulumi needs the timeouts before it resolves Outputs
        start_seconds = _START_SECONDS_IF_UNKNOWN
    # Allow twice the time, because pods also have to catch up. One of them may need a copy of the data.
    update = max(180, (45 + 2 * start_seconds) * pods) + STARTS_PER_COPY * start_seconds + max_stop_seconds
    create = f"{600 + STARTS_PER_RESTORE * start_seconds}s" if start_seconds else None
    return pulumi.CustomTimeouts(create=create, update=f"{update}s")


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
    """Return Service ports with the same names and numbers as the container's ports."""
    return [core.ServicePortArgs(name=name, port=port, target_port=name) for name, port in ports.items()]
