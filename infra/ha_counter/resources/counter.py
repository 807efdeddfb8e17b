"""The counter: a Deployment, the ConfigMap with its clients, and the Service through which they reach it."""

import hashlib
import json
from collections.abc import Sequence
from operator import itemgetter

import pulumi
from pulumi_kubernetes.apps import v1 as apps
from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import LabelSelectorArgs

from ha_counter.config import sizing
from ha_counter.config.outputs import resolved
from ha_counter.config.settings import Settings
from ha_counter.names import LOOPBACK_PORT, PORTS, Workload
from ha_counter.resources.endpoints import Endpoints
from ha_counter.resources.pods import env_from_pod, http_probe, pod_template
from ha_counter.resources.shared import SharedArgs, labels
from ha_counter.resources.spread import spread_replicas
from ha_counter.resources.workloads import AWAIT_ROLLOUT, SKIP_AWAIT, make_disruption_budget, rollout_timeouts

_LABELS = labels(Workload.COUNTER, "api")
_PORTS = PORTS[Workload.COUNTER]


class Counter(pulumi.ComponentResource):
    """The counter's replicas and their Service.

    Attributes:
        node_port: The Service's node port, or 0 if it has none.
        url: The URL for clients in the cluster.
    """

    def __init__(self, shared: SharedArgs, endpoints: Endpoints, after: Sequence[pulumi.Resource]) -> None:
        super().__init__("ha-counter:index:Counter", "counter", None, shared.opts)
        start_seconds = resolved(shared.settings, sizing.replica_start_seconds)
        # The clients are not in the pod template, because `kubectl rollout undo` would bring back revoked tokens. The
        # ConfigMap also exists without clients, so that a revision from that time enforces later ones.
        clients = core.ConfigMap(
            "counter-clients",
            metadata=shared.metadata(_LABELS, "counter-clients"),
            data={"clients": resolved(shared.settings, _clients_text)},
            opts=pulumi.ResourceOptions(parent=self),
        )
        self.deployment = apps.Deployment(
            "counter-deployment",
            metadata=shared.metadata(_LABELS, "counter-deployment", AWAIT_ROLLOUT),
            spec=apps.DeploymentSpecArgs(
                replicas=shared.settings["counter_replicas"],
                selector=LabelSelectorArgs(match_labels=Workload.COUNTER.selector),
                # A new pod must be ready before an old pod is stopped.
                strategy=apps.DeploymentStrategyArgs(
                    type="RollingUpdate",
                    rolling_update=apps.RollingUpdateDeploymentArgs(max_unavailable=0, max_surge=1),
                ),
                progress_deadline_seconds=pulumi.Output.from_input(start_seconds).apply(lambda seconds: 120 + seconds),
                template=shared.resolved(lambda plain: _pods(plain, endpoints, clients)),
            ),
            opts=pulumi.ResourceOptions(
                parent=self,
                depends_on=after,
                custom_timeouts=rollout_timeouts(shared.settings["counter_replicas"], start_seconds=start_seconds),
            ),
        )
        make_disruption_budget(shared, Workload.COUNTER, _LABELS, self)
        annotations = shared.resolved(lambda plain: {**plain.settings["service_annotations"], **SKIP_AWAIT})
        service = core.Service(
            "svc-counter",
            metadata=shared.metadata(_LABELS, "svc-counter", annotations),
            spec=shared.resolved(_service),
            opts=pulumi.ResourceOptions(parent=self),
        )
        # Pulumi does not wait for the Service's pods, so both outputs also wait for the Deployment. They use its URN,
        # which is known even in a preview.
        node_port = service.spec.ports[0].node_port.apply(lambda port: port or 0)
        url = pulumi.Output.format("http://{}.{}.svc:{}", service.metadata.name, shared.namespace, _PORTS["http"])
        self.node_port: pulumi.Output[int] = pulumi.Output.all(node_port, self.deployment.urn).apply(itemgetter(0))
        self.url: pulumi.Output[str] = pulumi.Output.all(url, self.deployment.urn).apply(itemgetter(0))
        self.register_outputs({"node_port": self.node_port, "url": self.url})


def _service(shared: SharedArgs) -> core.ServiceSpecArgs:
    service_type = shared.settings["service_type"]
    node_port = None if service_type == "ClusterIP" else shared.settings["node_port"]
    return core.ServiceSpecArgs(
        type=service_type,
        selector=Workload.COUNTER.own_pods,
        ports=[core.ServicePortArgs(name="http", port=_PORTS["http"], target_port="http", node_port=node_port)],
    )


def _clients_text(settings: Settings) -> str:
    """Return the clients as JSON, or "" if no token is needed."""
    return json.dumps(settings["clients"], sort_keys=True) if settings["clients"] else ""


def _clients_version(settings: Settings, clients: core.ConfigMap) -> pulumi.Output[str]:
    """Return a text that changes with the clients, to trigger a rollout. Replicas read the ConfigMap only at startup.

    The hash alone would not do, because after an undo, the live template may already have the hash of the next clients.
    Manifests have no resource version.
    """
    digest = hashlib.sha256(_clients_text(settings).encode()).hexdigest()[:16]
    return clients.metadata.resource_version.apply(lambda version: f"{digest}-{version}" if version else digest)


def _pods(shared: SharedArgs, endpoints: Endpoints, clients: core.ConfigMap) -> core.PodTemplateSpecArgs:
    memory = shared.settings["etcd_memory_limit"]
    return pod_template(
        shared,
        Workload.COUNTER,
        labels=_LABELS,
        annotations={**endpoints.annotation, "ha-counter/clients": _clients_version(shared.settings, clients)},
        args=["--require-tokens"] if shared.settings["clients"] else [],  # keeps an image of 1.0.0 from starting
        env={
            "MY_POD_NAME": env_from_pod("metadata.name"),
            "MY_POD_NAMESPACE": env_from_pod("metadata.namespace"),
            "MY_NODE_NAME": env_from_pod("spec.nodeName"),
            "MY_POD_IP": env_from_pod("status.podIP"),
            "ETCD_ENDPOINTS": endpoints.env_source,
            "CONTROLLER_STATUS_URL": f"http://{Workload.CONTROLLER}:8082",
            "BACKUP_STATUS_URL": f"http://{Workload.BACKUP}:8082" if "backup" in shared.images else "",
            "DATABASE_ROOM": shared.member_volume_size.apply(lambda size: str(sizing.database_capacity(size, memory))),
            "MAX_COUNTERS": str(sizing.max_counters(shared.settings)),
            "KEY_RETENTION": str(shared.settings["key_retention"]),
            "REQUIRE_IDEMPOTENCY_KEY": "true" if shared.settings["require_idempotency_key"] else "false",
            "HOLD_AFTER_LOSS": "false" if shared.settings["hold"] == "never" else "true",
            **({"OFFSITE_READ_ONLY": "true"} if shared.settings["offsite_read_only"] else {}),
            "LOG_LEVEL": shared.settings["counter_log_level"],
            "LOOPBACK_PORT": str(LOOPBACK_PORT),
            "COUNTER_CLIENTS": core.EnvVarSourceArgs(
                config_map_key_ref=core.ConfigMapKeySelectorArgs(name=clients.metadata.name, key="clients")
            ),
        },
        # Probes use a different port than clients. Otherwise an overloaded replica would fail its probes and be
        # restarted or taken out of the Service, which would overload the other replicas.
        # Readiness depends on etcd. The replica responds within 2 s, with 503 if etcd does not answer.
        readiness=http_probe("/healthz", every=3, failures=2, timeout=3),
        # Liveness does not depend on etcd, which a restart would not repair. The probe fails when the event loop that
        # serves clients hangs.
        liveness=http_probe("/livez", every=10, failures=6, timeout=5),
        # Delay SIGTERM until the nodes have stopped routing requests to the pod.
        pre_stop=core.LifecycleHandlerArgs(sleep=core.SleepActionArgs(seconds=5)),
        grace_seconds=45,
        spread=spread_replicas(shared.settings),
    )
