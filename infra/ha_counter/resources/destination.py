"""The cluster and the namespace that the system is deployed to, and the checks that precede any change there."""

import pulumi

from ha_counter.checks.inspection import inspect_cluster, warn_about_sizes
from ha_counter.config.exposure import warn_about_exposure
from ha_counter.config.outputs import resolved
from ha_counter.config.settings import Settings
from ha_counter.resources.certificates import Certificates
from ha_counter.resources.fixed_settings import first_values
from ha_counter.resources.images import Images, make_pull_secrets
from ha_counter.resources.namespaces import make_namespace
from ha_counter.resources.providers import make_provider
from ha_counter.resources.shared import SharedArgs, unprotected
from ha_counter.resources.volume_growth import grow_volumes


class Destination:
    """Declares the checks, the Kubernetes providers and the namespace.

    Attributes:
        namespace: The namespace's name.
        namespace_uid: The namespace's UID.
        after_checks: The options for parts that use the Docker or TLS provider, so that they wait for the checks, too.
    """

    def __init__(self, settings: Settings, parent: pulumi.Resource | None) -> None:
        self._settings = settings
        resolved(settings, warn_about_exposure)
        resolved(settings, warn_about_sizes)
        # The inspection's result is not secret, even if it was obtained with a secret kubeconfig.
        self._inspection = pulumi.Output.unsecret(pulumi.Output.from_input(resolved(settings, inspect_cluster)))
        verified = first_values(settings, self._inspection, parent)
        self._member_volume_size = grow_volumes(settings, verified, parent)

        # The providers get their kubeconfig context only after the checks that no fixed setting has changed, and that
        # the volumes can get their sizes. Every Kubernetes object needs a provider, and so waits for these checks.
        context = pulumi.Output.all(verified, self._member_volume_size).apply(lambda both: str(both[0]["context"]))
        cluster = make_provider("cluster", settings, context, parent, adopts=False)
        # Don't rename this provider, or Pulumi would replace all objects that it has created.
        adopting = make_provider("namespace", settings, context, parent, adopts=True)
        self._in_cluster = pulumi.ResourceOptions(parent=parent, provider=cluster)
        self._retained = unprotected(pulumi.ResourceOptions(parent=parent, provider=adopting, retain_on_delete=True))
        self.after_checks = pulumi.ResourceOptions(parent=parent, provider=cluster, depends_on=[cluster])

        existing = self._inspection.namespaces.apply(lambda namespaces: namespaces.get(""))
        if settings["create_namespace"]:
            namespace = make_namespace("namespace", settings["namespace"], "restricted", existing, self._retained)
            self.namespace, self.namespace_uid = namespace.metadata.name, namespace.metadata.uid
        else:
            self.namespace = context.apply(lambda _: settings["namespace"])
            self.namespace_uid = existing.apply(lambda metadata: (metadata or {}).get("uid", ""))

    def shared_args(self, images: Images, certificates: Certificates | None) -> SharedArgs:
        """Declare the image pull Secret if the registry needs one, and return the arguments for all other parts."""
        return SharedArgs(
            settings=self._settings,
            namespace=self.namespace,
            existing_namespaces=self._inspection.namespaces,
            member_volume_size=self._member_volume_size,
            images=images.references,
            node_selector=images.node_selector,
            pull_secrets=make_pull_secrets("registry-login", self._settings, self.namespace, self._in_cluster),
            tls_secrets=certificates.secret_names if certificates else {},
            opts=self._in_cluster,
            retained=self._retained,
        )
