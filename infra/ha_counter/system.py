"""The whole system. `deploy` lists all of its parts."""

from typing import Any
from weakref import WeakSet

import pulumi
from pulumi.runtime.mocks import MockMonitor
from pulumi.runtime.settings import get_monitor

from ha_counter.checks.inspection import warn_about_placement
from ha_counter.checks.watcher import watch
from ha_counter.config.args import HaCounterArgs
from ha_counter.config.outputs import resolved, with_setting
from ha_counter.config.parsing import add_defaults
from ha_counter.config.settings import Settings
from ha_counter.resources.backup import Backup, make_claim
from ha_counter.resources.certificates import Certificates
from ha_counter.resources.controller import Controller
from ha_counter.resources.counter import Counter
from ha_counter.resources.destination import Destination
from ha_counter.resources.endpoints import Endpoints
from ha_counter.resources.etcd import EtcdCluster
from ha_counter.resources.images import Images
from ha_counter.resources.monitoring import Monitoring
from ha_counter.resources.network_policies import NetworkPolicies
from ha_counter.resources.nfs import NfsServer, NfsVolume
from ha_counter.resources.volume_growth import warn_about_growth


def deploy(settings: Settings, parent: pulumi.Resource | None = None) -> dict[str, Any]:
    """Declare all parts in dependency order, and return the stack's outputs."""
    cluster = Destination(settings, parent)
    images = Images(settings, cluster.namespace_uid, cluster.after_checks)
    certificates = Certificates(settings, cluster.namespace, cluster.after_checks) if settings["etcd_tls"] else None
    shared = cluster.shared_args(images, certificates)
    NetworkPolicies(shared)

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
    etcd = EtcdCluster(shared, controller, backup)  # the members' pods and Services
    monitoring = [Monitoring(shared, etcd.stateful_set)] if settings["monitoring"] == "operator" else []
    # Deploy the replicas after etcd, which they need, so that a failed rollout points to a problem in the replicas.
    # They also depend on the alerts, so that a protected counter keeps its alerts (see `shared.unprotected`).
    counter = Counter(shared, endpoints, after=[etcd.stateful_set, *monitoring])  # the Deployment and its Service

    # These checks need running pods, or report on the pods while they start.
    etcd.stateful_set.urn.apply(lambda _: resolved(settings, warn_about_placement))
    if not pulumi.runtime.is_dry_run():
        counter.deployment.urn.apply(lambda _: resolved(settings, warn_about_growth))
    backup_service = backup.service if backup else None
    _watched: pulumi.Output[None] = cluster.namespace.apply(
        lambda name: watch(settings, name, backup_service, etcd.stateful_set, counter.deployment)
    )

    bucket = settings["offsite_url"]
    return {
        "nodeport": counter.node_port,
        "url": counter.url,
        "namespace": cluster.namespace,
        "images": images.references,
        "etcdEndpoints": endpoints.urls,
        "backupUrl": backup.url if backup else "",
        # `pulumi destroy` does not run this program, but it prints the outputs.
        **({"bucket": pulumi.Output.concat(bucket, " (destroy leaves it as it is)")} if bucket else {}),
    }


def _is_unit_test() -> bool:
    """Return whether the program runs with a test's mocks. The built-in engine has a MockMonitor, too, but no mocks."""
    monitor = get_monitor()
    return isinstance(monitor, MockMonitor) and monitor.mocks is not None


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
        settings = add_defaults(args)
        if _is_unit_test():
            # Mocks don't intercept the checks' queries. With an empty kubeconfig, the checks find no cluster to query.
            settings = with_setting(settings, "kubeconfig", "{}")
        # The checks look for objects that the program may create, and every query needs the kubeconfig.
        settings = with_setting(settings, "kubeconfig", self._after_dependencies(settings["kubeconfig"]))
        outputs = deploy(settings, parent=self)
        self.node_port, self.url, self.namespace = outputs["nodeport"], outputs["url"], outputs["namespace"]
        self.register_outputs({"node_port": self.node_port, "url": self.url, "namespace": self.namespace})

    def _after_dependencies(self, value: pulumi.Input[str]) -> pulumi.Output[str]:
        """Return the value as an Output that resolves once all that this component depends on is deployed."""
        # Pulumi registers a resource only after its dependencies and its parent. The future keeps the component itself
        # out of the Output's dependencies.
        return pulumi.Output.all(value, self.urn.future()).apply(lambda both: str(both[0]))

    def _check_use(self, args: HaCounterArgs) -> None:
        """Raise pulumi.RunError if the stack already has a HaCounter, or if a Kubernetes provider was passed without
        `kubeconfig` or `context`, and so would be ignored.
        """
        # All unit tests of a process share one stack (https://github.com/pulumi/pulumi/issues/24338).
        if not _is_unit_test() and (stack := pulumi.runtime.get_root_resource()):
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
