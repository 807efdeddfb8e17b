"""The namespaces, which outlive the stack."""

from typing import Literal

import pulumi
from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import ObjectMetaArgs

from ha_counter.checks.inspection import NOT_ASKED, OWN_NAMESPACE
from ha_counter.kube.cluster import Object


def make_namespace(
    resource: str,
    name: pulumi.Input[str],
    pod_security: Literal["restricted", "privileged"],
    existing: pulumi.Output[Object | None],
    retained: pulumi.ResourceOptions,
) -> core.Namespace:
    """Declare a namespace. It outlives the stack, because deleting it would delete the volumes that the next deployment
    reuses.

    A new namespace gets labels for the Pod Security Standard `pod_security`
    (https://kubernetes.io/docs/concepts/security/pod-security-standards/). Kubernetes then rejects pods that violate
    the standard, and warns about workloads that would create such pods. An existing namespace may contain foreign pods,
    so it only keeps the labels that an earlier deployment set.

    `existing` is the live namespace's metadata, None if the namespace does not exist, or NOT_ASKED.
    """
    labels = {f"pod-security.kubernetes.io/{mode}": str(pod_security) for mode in ("enforce", "warn", "audit")}

    def metadata(plain_name: str, live: Object | None) -> ObjectMetaArgs:
        is_ours = live is None or OWN_NAMESPACE.items() <= live.get("annotations", {}).items()
        if not is_ours:
            return ObjectMetaArgs(name=plain_name)
        present = labels if live is None else live.get("labels", {})
        own_labels = dict(sorted(labels.items() & present.items()))
        return ObjectMetaArgs(name=plain_name, labels=own_labels or None, annotations=OWN_NAMESPACE)

    async def keep_metadata_if_not_asked(args: pulumi.ResourceTransformArgs) -> pulumi.ResourceTransformResult | None:
        """Keep the labels and annotations from an earlier run if the cluster could not be queried.

        This is a transform, because only a transform can set resource options that depend on an Output.
        """
        if await existing.future() != NOT_ASKED:
            return None
        args.opts.ignore_changes = ["metadata.labels", "metadata.annotations"]
        return pulumi.ResourceTransformResult(args.props, args.opts)

    computed = pulumi.Output.all(name, existing).apply(lambda both: metadata(*both))
    opts = pulumi.ResourceOptions.merge(retained, pulumi.ResourceOptions(transforms=[keep_metadata_if_not_asked]))
    return core.Namespace(resource, metadata=computed, opts=opts)
