"""Arguments and labels that all parts of the system share."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace

import pulumi
from pulumi_kubernetes.meta.v1 import ObjectMetaArgs

from ha_counter.config.outputs import resolved, with_setting
from ha_counter.config.settings import Settings
from ha_counter.kube.cluster import Object
from ha_counter.kube.objects import PART_OF
from ha_counter.names import Workload


@dataclass(frozen=True)
class SharedArgs:
    """Arguments that every part needs.

    Attributes:
        settings: All settings.
        namespace: The namespace that all objects are created in.
        existing_namespaces: See `Inspection.namespaces`.
        member_volume_size: The bytes that all members' volumes hold. During a growth, that is less than `etcdStorage`.
        images: The image references, by Dockerfile target. A workload without an image is not deployed.
        node_selector: Labels of the nodes that the images are for.
        pull_secrets: Names of the image pull Secrets. Empty if the registry needs no credentials.
        tls_secrets: Names of the Secrets with the workloads' certificates. Empty without TLS.
        opts: The default resource options, which include the Kubernetes provider.
        retained: The resource options for objects that outlive the stack. The next stack adopts these objects.
    """

    settings: Settings
    namespace: pulumi.Input[str]
    existing_namespaces: pulumi.Output[Mapping[str, Object]]
    member_volume_size: pulumi.Output[int]
    images: Mapping[str, pulumi.Output[str]]
    node_selector: pulumi.Output[Mapping[str, str]]
    pull_secrets: Sequence[pulumi.Output[str]]
    tls_secrets: Mapping[Workload, pulumi.Output[str]]
    opts: pulumi.ResourceOptions
    retained: pulumi.ResourceOptions

    def resolved[Result](self, compute: Callable[[SharedArgs], Result]) -> Result | pulumi.Output[Result]:
        """Call `compute` with these arguments once the settings that it reads are known (see `outputs.resolved`)."""
        return resolved(self.settings, lambda settings: compute(replace(self, settings=settings)))

    def with_real_size[Result](self, compute: Callable[[Settings], Result]) -> pulumi.Output[Result]:
        """Call `compute` with settings in which `etcdStorage` is what the members' volumes hold so far."""
        return self.member_volume_size.apply(
            lambda size: resolved(with_setting(self.settings, "etcd_storage", str(size)), compute)
        )

    def url(self, host: str, port: int) -> str:
        """Return the URL at which pods reach a workload or a member."""
        return f"{'https' if self.tls_secrets else 'http'}://{host}:{port}"

    def metadata(
        self,
        labels: Mapping[str, str],
        name: pulumi.Input[str] | None = None,
        annotations: pulumi.Input[Mapping[str, pulumi.Input[str]]] | None = None,
    ) -> ObjectMetaArgs:
        """Return the metadata of an object in our namespace. Without a name, Pulumi generates one."""
        return ObjectMetaArgs(namespace=self.namespace, name=name, labels=labels, annotations=annotations)


def unprotected(opts: pulumi.ResourceOptions) -> pulumi.ResourceOptions:
    """Return the options for a resource that routine changes replace or remove, which `protect` would refuse.

    A protected resource must depend on it. Otherwise, `pulumi destroy --skip-preview` would delete it.
    """
    return pulumi.ResourceOptions.merge(opts, pulumi.ResourceOptions(protect=False))


def labels(name: str, component: str) -> dict[str, str]:
    """Return all labels of an object: the workload that it belongs to, like `etcd`, and that workload's role, like
    `database`. Kubernetes recommends these keys:
    https://kubernetes.io/docs/concepts/overview/working-with-objects/common-labels/
    """
    return {"app.kubernetes.io/name": name, "app.kubernetes.io/component": component, **PART_OF}
