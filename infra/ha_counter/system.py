"""The whole system. `deploy` lists all of its parts."""

from typing import Any
from weakref import WeakSet

import pulumi

from ha_counter.checks.inspection import inspect_cluster, warn_about_placement, warn_about_sizes
from ha_counter.checks.watcher import watch
from ha_counter.config.args import HaCounterArgs
from ha_counter.config.exposure import warn_about_exposure
from ha_counter.config.outputs import resolved
from ha_counter.config.parsing import add_defaults
from ha_counter.config.settings import Settings
from ha_counter.resources.backup import Backup, make_claim
from ha_counter.resources.certificates import Certificates
from ha_counter.resources.controller import Controller
from ha_counter.resources.counter import Counter
from ha_counter.resources.endpoints import Endpoints
from ha_counter.resources.etcd import EtcdCluster
from ha_counter.resources.fixed_settings import first_values
from ha_counter.resources.images import Images, make_pull_secrets
from ha_counter.resources.monitoring import Monitoring
from ha_counter.resources.namespaces import make_namespace
from ha_counter.resources.network_policies import NetworkPolicies
from ha_counter.resources.nfs import NfsServer, NfsVolume
from ha_counter.resources.providers import make_provider
from ha_counter.resources.shared import SharedArgs, unprotected
from ha_counter.resources.volume_growth import grow_volumes, warn_about_growth


def deploy(settings: Settings, parent: pulumi.Resource | None = None) -> dict[str, Any]:
    """Declare all parts in dependency order, and return the stack's outputs."""
    resolved(settings, warn_about_exposure)
    resolved(settings, warn_about_sizes)
    # The inspection's result is not secret, even if it was obtained with a secret kubeconfig.
    inspection = pulumi.Output.unsecret(pulumi.Output.from_input(resolved(settings, inspect_cluster)))
    verified = first_values(settings, inspection, parent)
    member_volume_size = grow_volumes(settings, verified, parent)
    # The context is known only after the checks that no fixed setting has changed, and that the volumes can get their
    # sizes. Everything else needs the context, and so waits for these checks.
    context = pulumi.Output.all(verified, member_volume_size).apply(lambda both: str(both[0]["context"]))
    cluster = make_provider("cluster", settings, context, parent, adopts=False)
    # Don't rename this provider, or Pulumi would replace all objects that it has created.
    adopting = make_provider("namespace", settings, context, parent, adopts=True)
    in_cluster = pulumi.ResourceOptions(parent=parent, provider=cluster)
    retained = unprotected(pulumi.ResourceOptions(parent=parent, provider=adopting, retain_on_delete=True))
    after_check = pulumi.ResourceOptions(parent=parent, provider=cluster, depends_on=[cluster])

    existing = inspection.namespaces.apply(lambda namespaces: namespaces.get(""))
    if settings["create_namespace"]:
        namespace = make_namespace("namespace", settings["namespace"], "restricted", existing, retained)
        namespace_name, namespace_uid = namespace.metadata.name, namespace.metadata.uid
    else:
        namespace_name = context.apply(lambda _: settings["namespace"])
        namespace_uid = existing.apply(lambda metadata: (metadata or {}).get("uid", ""))
    images = Images(settings, namespace_uid, after_check)
    shared = SharedArgs(
        settings=settings,
        namespace=namespace_name,
        existing_namespaces=inspection.namespaces,
        member_volume_size=member_volume_size,
        images=images.references,
        node_selector=images.node_selector,
        pull_secrets=make_pull_secrets("registry-login", settings, namespace_name, in_cluster),
        tls_secrets=Certificates(settings, namespace_name, after_check).secret_names if settings["etcd_tls"] else {},
        opts=in_cluster,
        retained=retained,
    )
    NetworkPolicies(shared)
    monitoring = [Monitoring(shared)] if settings["monitoring"] == "operator" else []

    endpoints = Endpoints(shared)  # the ConfigMap `etcd-config`
    backup = None
    match settings["snapshot_volume"]:
        case "server":
            backup = Backup(shared, endpoints, NfsVolume(shared, NfsServer(shared).export).claim)
        case "export":
            backup = Backup(shared, endpoints, NfsVolume(shared, settings["snapshot_export"]).claim)
        case "claim":
            backup = Backup(shared, endpoints, settings["snapshot_claim"] or make_claim(shared))
    controller = Controller(shared, endpoints, backup)
    etcd = EtcdCluster(shared, controller, backup)
    # The members' placement is known once they run.
    etcd.stateful_set.urn.apply(lambda _: resolved(settings, warn_about_placement))
    # Deploy the replicas after etcd, which they need, so that a failed rollout points to a problem in the replicas.
    # They also depend on the alerts, so that a protected counter keeps its alerts (see `unprotected`).
    counter = Counter(shared, endpoints, after=[etcd.stateful_set, *monitoring])
    if not pulumi.runtime.is_dry_run():
        counter.deployment.urn.apply(lambda _: resolved(settings, warn_about_growth))
    backup_service = backup.service if backup else None
    _: pulumi.Output[None] = namespace_name.apply(
        lambda name: watch(settings, name, backup_service, etcd.stateful_set, counter.deployment)
    )

    bucket = settings["offsite_url"]
    return {
        "nodeport": counter.node_port,
        "url": counter.url,
        "namespace": namespace_name,
        "images": images.references,
        "etcdEndpoints": endpoints.urls,
        "backupUrl": backup.url if backup else "",
        # `pulumi destroy` does not run this program, but it prints the outputs.
        **({"bucket": pulumi.Output.concat(bucket, " (destroy leaves it as it is)")} if bucket else {}),
    }


_stacks_with_counter: WeakSet[pulumi.Resource] = WeakSet()


class HaCounter(pulumi.ComponentResource):
    """A highly available counter, as a component for other Pulumi programs. A stack can have only one."""

    node_port: pulumi.Output[int]
    """The Service's node port, or 0 if the Service's type is ClusterIP. It resolves once the replicas are ready."""
    url: pulumi.Output[str]
    """The URL for clients in the cluster. It resolves once the replicas are ready."""
    namespace: pulumi.Output[str]
    """The namespace that the counter is in."""

    def __init__(self, name: str, args: HaCounterArgs, opts: pulumi.ResourceOptions | None = None) -> None:
        super().__init__("ha-counter:index:HaCounter", name, None, opts)
        self._check_use(args)
        outputs = deploy(add_defaults(args), parent=self)
        self.node_port, self.url, self.namespace = outputs["nodeport"], outputs["url"], outputs["namespace"]
        self.register_outputs({"node_port": self.node_port, "url": self.url, "namespace": self.namespace})

    def _check_use(self, args: HaCounterArgs) -> None:
        """Raise pulumi.RunError if the stack already has a HaCounter, or if a Kubernetes provider was passed without
        `kubeconfig` or `context`, and so would be ignored.
        """
        if stack := pulumi.runtime.get_root_resource():
            if stack in _stacks_with_counter:
                raise pulumi.RunError(
                    "A stack can have only one HaCounter. One deployment serves many counters: each name in "
                    "/increment/NAME is one. For a separate deployment, use another stack"
                )
            _stacks_with_counter.add(stack)
        if self.get_provider("kubernetes:core/v1:Pod") and not (args.get("kubeconfig") or args.get("context")):
            raise pulumi.RunError(
                "HaCounter creates its own Kubernetes providers, and would deploy to kubectl's current context instead "
                "of your provider's cluster. Pass `kubeconfig` or `context`. If the stack is deployed, pass the "
                "context in which it runs"
            )
