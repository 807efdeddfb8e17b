"""The Kubernetes providers, through which Pulumi creates all objects."""

from typing import cast

import pulumi
from pulumi_kubernetes import Provider

from ha_counter.config.outputs import resolved
from ha_counter.config.settings import Settings
from ha_counter.kube.kubeconfig import is_content


def make_provider(
    name: str, settings: Settings, context: pulumi.Input[str], parent: pulumi.Resource | None, *, adopts: bool
) -> Provider:
    """Declare a Kubernetes provider. With `adopts`, it takes over objects that already exist."""
    kubeconfig = cast(pulumi.Input[str], resolved(settings, _provider_kubeconfig))
    identifier = resolved(settings, lambda plain: plain["context"] or None)
    return Provider(
        name,
        context=context,
        # Pass "" rather than None. With None, Pulumi would store this machine's KUBECONFIG in the stack's state, and
        # fail if that variable lists several files.
        kubeconfig=kubeconfig,
        # Otherwise Pulumi replaces all resources when the cluster's address or CA changes in the kubeconfig.
        cluster_identifier=identifier,
        # Otherwise Pulumi deletes a changed ConfigMap before it creates the new one, and pods can't start meanwhile.
        enable_config_map_mutable=None if adopts else True,
        # Otherwise every deployment fails once somebody has changed a field by hand, as `kubectl scale` does.
        enable_patch_force=None if adopts else True,
        upsert_existing_objects=True if adopts else None,
        opts=pulumi.ResourceOptions(parent=parent),
    )


def _provider_kubeconfig(settings: Settings) -> pulumi.Input[str]:
    """Return the kubeconfig, as a secret if it is the file's content, which has credentials."""
    kubeconfig = settings["kubeconfig"]
    return pulumi.Output.secret(kubeconfig) if is_content(kubeconfig) else kubeconfig
