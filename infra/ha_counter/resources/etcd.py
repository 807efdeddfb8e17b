"""The etcd cluster: one StatefulSet, a Service for each member and one for them all."""

import pulumi
from pulumi_kubernetes.apps import v1 as apps
from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import LabelSelectorArgs

from ha_counter.config import sizing
from ha_counter.config.outputs import resolved
from ha_counter.config.quantities import in_bytes
from ha_counter.names import MEMBER_NAMES, PORTS, Workload
from ha_counter.resources.backup import Backup
from ha_counter.resources.controller import Controller
from ha_counter.resources.pods import TLS_FOLDER, env_from_cpu_limit, env_from_pod, http_probe, pod_template
from ha_counter.resources.shared import SharedArgs, labels
from ha_counter.resources.spread import spread_members
from ha_counter.resources.update_strategy import migration_hooks
from ha_counter.resources.workloads import (
    AWAIT_ROLLOUT_UNLESS_STOPPED,
    SKIP_AWAIT,
    make_disruption_budget,
    rollout_timeouts,
    service_ports,
    volume_claim,
)

_LABELS = labels(Workload.ETCD, "database")
_PORTS = PORTS[Workload.ETCD]

# A member's grace period, in seconds: up to 60 to wait until the other members have a quorum without it, 8 for a
# snapshot, and the rest for etcd's own shutdown.
_GRACE_SECONDS = 120


class EtcdCluster(pulumi.ComponentResource):
    """An etcd cluster inside Kubernetes.

    Member N is pod `etcd-N`; the others and all clients know it as `etcdN`, the name of its Service.

    Attributes:
        stateful_set: The StatefulSet. Pulumi considers it deployed once all members are updated and ready.
    """

    def __init__(self, shared: SharedArgs, controller: Controller, backup: Backup | None) -> None:
        super().__init__("ha-counter:index:EtcdCluster", "etcd", None, shared.opts)
        self._shared = shared
        # `etcd` is the headless Service that a StatefulSet requires. The per-member Services exist for the maximum
        # number of members, because after a scale-down a member must stay reachable until etcd has removed it.
        services = [self._service("etcd"), *(self._service(name, pod) for pod, name in enumerate(MEMBER_NAMES))]
        self.stateful_set = apps.StatefulSet(
            "etcd",
            metadata=shared.metadata(_LABELS, "etcd", _annotations(shared)),
            # service_name, pod_management_policy, selector and volume_claim_templates are immutable. Changing one would
            # replace the whole StatefulSet, which causes an outage.
            spec=apps.StatefulSetSpecArgs(
                service_name="etcd",
                # OrderedReady would never get past the first pod, which is not ready without the others.
                pod_management_policy="Parallel",
                # The controller replaces outdated pods (app/controller/rollout.py). With RollingUpdate, Kubernetes 1.37
                # would replace all unready pods at once, and a brief loss of quorum makes every pod unready.
                update_strategy=apps.StatefulSetUpdateStrategyArgs(type="OnDelete"),
                # This is only the initial number. Afterwards, the controller scales the StatefulSet.
                replicas=shared.settings["etcd_members"],
                selector=LabelSelectorArgs(match_labels=Workload.ETCD.selector),
                template=shared.resolved(lambda plain: _pods(plain, controller, backup)),
                volume_claim_templates=[
                    volume_claim(shared.settings["etcd_storage"], shared.settings["etcd_storage_class"])
                ],
            ),
            opts=pulumi.ResourceOptions(
                parent=self,
                depends_on=[
                    # Without the Services, a member's first DNS query for its peers fails, and the failure is cached
                    # for a while.
                    *services,
                    # A member without data waits for the controller's order. It also waits for the backup service, but
                    # that is not a dependency here, because an update must reach the members even if the backup service
                    # can't run.
                    controller.service,
                ],
                # The controller changes the replicas, and `volume_growth.py` the claim template.
                ignore_changes=["spec.replicas", "spec.volumeClaimTemplates"],
                hooks=migration_hooks(shared.settings),
                custom_timeouts=rollout_timeouts(
                    shared.settings["etcd_members"],
                    start_seconds=resolved(shared.settings, sizing.member_start_seconds),
                    max_stop_seconds=_GRACE_SECONDS,
                ),
            ),
        )
        core.Service(
            "etcd-client",
            metadata=shared.metadata(_LABELS, "etcd-client", SKIP_AWAIT),
            # Select by all labels, because Gatekeeper's `uniqueserviceselector` policy rejects a Service with the same
            # selector as the Service `etcd`.
            spec=core.ServiceSpecArgs(selector=_LABELS, ports=service_ports(client=_PORTS["client"])),
            opts=pulumi.ResourceOptions(parent=self),
        )
        make_disruption_budget(shared, Workload.ETCD, _LABELS, self)
        self.register_outputs({})

    def _service(self, name: str, pod: int | None = None) -> core.Service:
        """Declare the Service of a pod. Without `pod`, declare the headless one, which gives each pod a DNS name."""
        selector = Workload.ETCD.own_pods
        if pod is not None:
            selector = {**selector, "statefulset.kubernetes.io/pod-name": f"etcd-{pod}"}
        return core.Service(
            name,
            metadata=self._shared.metadata(_LABELS, name, SKIP_AWAIT),
            spec=core.ServiceSpecArgs(
                cluster_ip="None" if pod is None else None,
                selector=selector,
                # Members must find one another to form a cluster, and are ready only when they have formed it.
                publish_not_ready_addresses=True,
                ports=service_ports(client=_PORTS["client"], peer=_PORTS["peer"]),
            ),
            opts=pulumi.ResourceOptions(parent=self),
        )


def _annotations(shared: SharedArgs) -> dict[str, pulumi.Input[str]]:
    start_seconds = shared.with_real_size(sizing.member_start_seconds)
    return {**AWAIT_ROLLOUT_UNLESS_STOPPED, sizing.START_SECONDS_ANNOTATION: start_seconds.apply(str)}


def _pods(shared: SharedArgs, controller: Controller, backup: Backup | None) -> core.PodTemplateSpecArgs:
    tls_files = {"CACERT": "ca.crt", "CERT": "tls.crt", "KEY": "tls.key"} if shared.tls_secrets else {}
    copy_seconds = shared.with_real_size(sizing.member_copy_seconds)
    return pod_template(
        shared,
        Workload.ETCD,
        labels=_LABELS,
        env={
            "MY_POD_NAME": env_from_pod("metadata.name"),
            "MY_POD_UID": env_from_pod("metadata.uid"),
            "CONTROLLER_URL": controller.url,
            "BACKUP_URL": backup.url if backup else "",
            # Use a subdirectory, because the volume's root is owned by whichever user provisioned it.
            "DATA_DIR": "/var/lib/etcd/data",
            "GOMAXPROCS": env_from_cpu_limit(),
            # Without GOMEMLIMIT, Go's heap grows to twice the live memory, even beyond the container's limit.
            "GOMEMLIMIT": str(in_bytes(shared.settings["etcd_memory_limit"]) * 9 // 10),
            "QUOTA": shared.member_volume_size.apply(lambda size: str(sizing.quota(size))),
            "CATCH_UP_ENTRIES": shared.with_real_size(sizing.catch_up_entries).apply(str),
            "HASH_CHECK_INTERVAL": shared.with_real_size(sizing.hash_check_interval).apply(str),
            # These variables let you run etcdctl in the container without TLS flags.
            **{f"ETCDCTL_{option}": f"{TLS_FOLDER}/{file}" for option, file in tls_files.items()},
        },
        mounts={"data": "/var/lib/etcd"},
        # /livez succeeds even without a quorum, because restarting a member that has lost its peers would only make
        # things worse. The startup probe allows a day, because a member with much data takes minutes to start, and may
        # first wait for the controller's order or for a manual request.
        startup=http_probe("/livez", every=1, failures=24 * 60 * 60, timeout=5),
        # A healthy member on a busy disk may need more than the default timeout of 1 s. A member that has
        # fallen behind does not respond while it loads the leader's data.
        liveness=http_probe(
            "/livez", every=10, failures=copy_seconds.apply(lambda seconds: 30 + seconds // 10), timeout=5
        ),
        readiness=http_probe("/readyz", every=3, failures=3, timeout=5),
        # The member keeps serving until the other members have a quorum without it. If it is the leader, it then
        # requests a snapshot from the backup service.
        pre_stop=core.LifecycleHandlerArgs(exec_=core.ExecActionArgs(command=["python", "-m", "member.pre_stop"])),
        grace_seconds=_GRACE_SECONDS,
        spread=spread_members(shared.settings),
    )
