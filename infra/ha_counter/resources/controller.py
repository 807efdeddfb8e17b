"""The controller: the Deployment that decides how etcd members start, and its Kubernetes permissions."""

from collections.abc import Sequence

import pulumi
from pulumi_kubernetes.apps import v1 as apps
from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import LabelSelectorArgs
from pulumi_kubernetes.rbac import v1 as rbac

from ha_counter.checks.ownership import OWNER_ANNOTATION, own_name
from ha_counter.config.settings import MAX_MEMBERS
from ha_counter.names import PORTS, Workload
from ha_counter.resources.backup import Backup
from ha_counter.resources.endpoints import Endpoints
from ha_counter.resources.first_record import first_record_uid
from ha_counter.resources.pods import env_from_pod, http_probe, pod_template, tcp_probe
from ha_counter.resources.shared import SharedArgs, labels
from ha_counter.resources.workloads import AWAIT_ROLLOUT, SINGLE_POD_UPDATE, SKIP_AWAIT, rollout_timeouts, service_ports

_NAME = Workload.CONTROLLER
_LABELS = labels(_NAME, "controller")
_PORTS = PORTS[_NAME]


class Controller(pulumi.ComponentResource):
    """Decides how etcd's members start. The controller mounts no persistent volume, because a hanging mount must not
    block a member's recovery.

    Attributes:
        service: The Service, which Pulumi creates once the controller is ready.
        url: The URL at which members reach the controller.
    """

    def __init__(self, shared: SharedArgs, endpoints: Endpoints, backup: Backup | None) -> None:
        super().__init__("ha-counter:index:Controller", "controller", None, shared.opts)
        self.url = shared.url(_NAME, _PORTS["http"])
        # The controller's record of its decisions. It outlives the stack, like the members' volumes, because it says
        # which of their data are current. Pulumi creates it empty, and never changes what the controller writes,
        # because no `data` is declared.
        record = core.ConfigMap(
            "etcd-cluster",
            metadata=shared.metadata(labels(Workload.ETCD, "database"), "etcd-cluster", {OWNER_ANNOTATION: own_name()}),
            # Wait for `etcd-config`. Creating that ConfigMap fails in a namespace where another stack is deployed, so
            # this stack never marks itself as the owner there.
            opts=pulumi.ResourceOptions.merge(shared.retained, pulumi.ResourceOptions(depends_on=[endpoints])),
        )
        first_uid = first_record_uid(shared, record)
        metadata = shared.metadata(_LABELS, _NAME)
        account = core.ServiceAccount(_NAME, metadata=metadata, opts=pulumi.ResourceOptions(parent=self))
        role = rbac.Role(
            _NAME, metadata=metadata, rules=_rules(endpoints, record), opts=pulumi.ResourceOptions(parent=self)
        )
        binding = rbac.RoleBinding(
            _NAME,
            metadata=metadata,
            # The ID of a new Role is unknown in a preview, so Pulumi skips the dry run of this binding. Without the
            # Role, the API server would reject that dry run unless the account is a cluster administrator.
            role_ref=rbac.RoleRefArgs(
                api_group="rbac.authorization.k8s.io", kind="Role", name=role.id.apply(lambda _: role.metadata.name)
            ),
            subjects=[
                rbac.SubjectArgs(
                    kind="ServiceAccount", name=account.metadata.name, namespace=account.metadata.namespace
                )
            ],
            opts=pulumi.ResourceOptions(parent=self),
        )
        deployment = apps.Deployment(
            _NAME,
            metadata=shared.metadata(_LABELS, _NAME, AWAIT_ROLLOUT),
            spec=apps.DeploymentSpecArgs(
                replicas=1,
                selector=LabelSelectorArgs(match_labels=_NAME.selector),
                # Two controllers may run at once for some seconds. Only one of them can write its decision, and only
                # that one acts.
                strategy=SINGLE_POD_UPDATE,
                template=shared.resolved(lambda plain: _pods(plain, backup, account.metadata.name, first_uid)),
            ),
            opts=pulumi.ResourceOptions(parent=self, depends_on=[binding], custom_timeouts=rollout_timeouts()),
        )
        self.service = core.Service(
            _NAME,
            metadata=shared.metadata(_LABELS, _NAME, SKIP_AWAIT),
            spec=core.ServiceSpecArgs(selector=_NAME.own_pods, ports=service_ports(**_PORTS)),
            opts=pulumi.ResourceOptions(parent=self, depends_on=[deployment]),
        )
        self.register_outputs({})


def _pods(
    shared: SharedArgs, backup: Backup | None, account: pulumi.Output[str], first_uid: pulumi.Output[str]
) -> core.PodTemplateSpecArgs:
    return pod_template(
        shared,
        _NAME,
        labels=_LABELS,
        env={
            "MY_POD_NAME": env_from_pod("metadata.name"),
            "MY_POD_NAMESPACE": env_from_pod("metadata.namespace"),
            "MY_POD_IP": env_from_pod("status.podIP"),
            "BACKUP_URL": backup.url if backup else "",
            "FIRST_RECORD_UID": first_uid,
            "PORT": str(_PORTS["http"]),
            "METRICS_PORT": str(_PORTS["metrics"]),
            "LOG_LEVEL": shared.settings["controller_log_level"],
        },
        # Neither probe depends on etcd or Kubernetes, because a restart would not bring them back.
        readiness=http_probe("/healthz", every=3, failures=3, timeout=3),
        liveness=tcp_probe(),
        grace_seconds=10,
        has_fast_failover=True,
        service_account=account,
    )


def _rules(endpoints: Endpoints, record: core.ConfigMap) -> list[rbac.PolicyRuleArgs]:
    """Allow access to objects by name only, so that the controller reaches nothing else in the namespace."""
    members = range(MAX_MEMBERS)
    return [
        # To read and write the record. Pulumi creates it, because RBAC can't limit `create` to a name.
        _rule("", "configmaps", ["get", "update"], [record.metadata.name]),
        # To read how many members are wanted.
        _rule("", "configmaps", ["get"], [endpoints.config_map]),
        # To delete a member's pod, which updates the member, or makes it ask the controller for a new order.
        _rule("", "pods", ["get", "delete"], [f"etcd-{member}" for member in members]),
        # To delete the volumes of removed members.
        _rule("", "persistentvolumeclaims", ["get", "delete"], [f"data-etcd-{member}" for member in members]),
        # To read the newest revision, and how many pods there are.
        _rule("apps", "statefulsets", ["get"], ["etcd"]),
        # To add a pod before its member joins etcd, and to remove a pod after its member has left.
        _rule("apps", "statefulsets/scale", ["patch"], ["etcd"]),
    ]


def _rule(group: str, resource: str, verbs: Sequence[str], names: Sequence[pulumi.Input[str]]) -> rbac.PolicyRuleArgs:
    return rbac.PolicyRuleArgs(api_groups=[group], resources=[resource], verbs=[*verbs], resource_names=[*names])
