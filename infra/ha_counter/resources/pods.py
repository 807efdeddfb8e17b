"""The template that the pods of all workloads share, and its parts: environment variables and probes."""

from collections.abc import Mapping, Sequence
from typing import cast

import pulumi
from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import ObjectMetaArgs

from ha_counter.config import sizing
from ha_counter.config.node_filter import parse_labels, parse_tolerations
from ha_counter.config.quantities import format_bytes, in_bytes
from ha_counter.names import PORTS, Workload
from ha_counter.resources.shared import SharedArgs
from ha_counter.resources.spread import Spread

TLS_FOLDER = "/tls"

# The user that the Dockerfile gives its images.
_USER = 65532

# Our pods use their own TLS, and their NetworkPolicies would cut off a service mesh's proxy from its control plane. So
# the pods opt out of Istio's sidecars, Istio's ambient mode, and Linkerd.
_NO_MESH_LABELS = {"sidecar.istio.io/inject": "false", "istio.io/dataplane-mode": "none"}
_NO_MESH_ANNOTATIONS = {"linkerd.io/inject": "disabled"}

# The operators of OpenTelemetry and of Amazon CloudWatch inject init containers that may violate `restricted`. They do
# so for each enabled language, whatever a pod runs. Both let a pod's "false" win over its namespace (`annotationValue`
# in their instrumentation/annotation.go), and CloudWatch's operator adds only the annotations that a pod lacks.
_NO_INSTRUMENTATION = {
    f"instrumentation.opentelemetry.io/inject-{language}": "false"
    for language in ("apache-httpd", "dotnet", "go", "java", "nginx", "nodejs", "python", "sdk")
}

# By default, cluster-autoscaler won't remove a node that runs a pod with an emptyDir. Our emptyDirs hold only temporary
# files.
_SAFE_TO_EVICT = {"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"}

# The settings that the Pod Security Standard `restricted` requires.
RESTRICTED = core.PodSecurityContextArgs(
    run_as_non_root=True,
    run_as_user=_USER,
    run_as_group=_USER,
    fs_group=_USER,
    # Set the volume's permissions only once. Setting them again would give the group access to etcd's data dir, which
    # etcd expects to be private.
    fs_group_change_policy="OnRootMismatch",
    seccomp_profile=core.SeccompProfileArgs(type="RuntimeDefault"),
)

# The controller and backup pods are replaced 30 s after their node is marked as lost, instead of the default five
# minutes, because members that have lost their volumes wait for these pods.
_FAST_FAILOVER = [
    core.TolerationArgs(key=f"node.kubernetes.io/{taint}", operator="Exists", effect="NoExecute", toleration_seconds=30)
    for taint in ("not-ready", "unreachable")
]


def pod_template(
    shared: SharedArgs,
    workload: Workload,
    *,
    labels: Mapping[str, str],
    annotations: Mapping[str, pulumi.Input[str]] = {},  # changing these triggers a rollout
    args: Sequence[str] = (),
    env: Mapping[str, str | pulumi.Output[str] | core.EnvVarSourceArgs],
    readiness: core.ProbeArgs,
    liveness: core.ProbeArgs,
    startup: core.ProbeArgs | None = None,  # the other probes wait for it
    pre_stop: core.LifecycleHandlerArgs | None = None,
    grace_seconds: int,  # includes the time for `pre_stop`
    mounts: Mapping[str, str] = {},  # mount paths, by volume name
    volumes: Sequence[core.VolumeArgs] = (),  # volumes other than a StatefulSet's claim templates
    scratch: Mapping[str, pulumi.Input[str]] = {},  # size limits of emptyDir volumes, by mount path
    scratch_request: pulumi.Input[int] = 0,  # bytes of ephemeral storage to request for `scratch`
    spread: Spread | None = None,
    affinity: core.AffinityArgs | None = None,  # for a pod without `spread`
    has_fast_failover: bool = False,
    service_account: pulumi.Input[str] | None = None,  # only the controller gets its token for the Kubernetes API
    security: core.PodSecurityContextArgs = RESTRICTED,
    capabilities: Sequence[str] = (),  # Linux capabilities that the container keeps
) -> core.PodTemplateSpecArgs:
    """Return a workload's pod template, which has one container.

    `workload` determines the image, resources, ports and certificate. Call this function through `SharedArgs.resolved`.
    """
    quantities = cast(Mapping[str, str], shared.settings)
    disk = pulumi.Output.all(scratch_request, *scratch.values()).apply(lambda sizes: _ephemeral_storage(*sizes))
    all_volumes = [*volumes]
    all_mounts = [core.VolumeMountArgs(name=name, mount_path=path) for name, path in mounts.items()]
    for path, limit in scratch.items():
        name = path.strip("/")
        all_volumes.append(core.VolumeArgs(name=name, empty_dir=core.EmptyDirVolumeSourceArgs(size_limit=limit)))
        all_mounts.append(core.VolumeMountArgs(name=name, mount_path=path))
    if workload in shared.tls_secrets:
        env = {**env, "TLS_DIR": TLS_FOLDER}
        # The files are readable by the pod's fsGroup, which is also the process's group.
        secret = core.SecretVolumeSourceArgs(secret_name=shared.tls_secrets[workload], default_mode=0o440)
        all_volumes.append(core.VolumeArgs(name="tls", secret=secret))
        all_mounts.append(core.VolumeMountArgs(name="tls", mount_path=TLS_FOLDER, read_only=True))
    container = core.ContainerArgs(
        name=workload.image,
        image=shared.images[workload.image],
        args=[*args] or None,
        env=[_variable(name, value) for name, value in env.items()] or None,
        ports=[core.ContainerPortArgs(name=name, container_port=port) for name, port in PORTS[workload].items()],
        startup_probe=startup,
        readiness_probe=readiness,
        liveness_probe=liveness,
        lifecycle=core.LifecycleArgs(pre_stop=pre_stop) if pre_stop else None,
        # If the container fails, the end of its log goes into the pod's status, so that `make up` can show the cause.
        termination_message_policy="FallbackToLogsOnError",
        volume_mounts=all_mounts or None,
        resources=core.ResourceRequirementsArgs(
            requests={
                "cpu": quantities[f"{workload.image}_cpu_request"],
                "memory": quantities[f"{workload.image}_memory_request"],
                "ephemeral-storage": disk["requests"],
            },
            limits={
                "cpu": quantities[f"{workload.image}_cpu_limit"],
                "memory": quantities[f"{workload.image}_memory_limit"],
                "ephemeral-storage": disk["limits"],
            },
        ),
        security_context=core.SecurityContextArgs(
            allow_privilege_escalation=False,
            read_only_root_filesystem=True,
            capabilities=core.CapabilitiesArgs(drop=["ALL"], add=[*capabilities] or None),
        ),
    )
    tolerations = [*_FAST_FAILOVER] if has_fast_failover else []
    tolerations += [
        core.TolerationArgs(
            key=each["key"], operator=each["operator"], value=each.get("value"), effect=each.get("effect")
        )
        for each in parse_tolerations(shared.settings["tolerations"])
    ]
    node_labels = parse_labels(shared.settings["node_selector"])
    return core.PodTemplateSpecArgs(
        metadata=ObjectMetaArgs(
            labels={**labels, **_NO_MESH_LABELS},
            annotations={
                **annotations,
                # Otherwise `kubectl exec` and `logs` choose the first container, which may be an injected sidecar.
                "kubectl.kubernetes.io/default-container": container.name,
                **_NO_MESH_ANNOTATIONS,
                **_NO_INSTRUMENTATION,
                **(_SAFE_TO_EVICT if scratch else {}),
                **_scrape_annotations(shared, workload),
            },
        ),
        spec=core.PodSpecArgs(
            containers=[container],
            image_pull_secrets=[core.LocalObjectReferenceArgs(name=name) for name in shared.pull_secrets] or None,
            topology_spread_constraints=spread.constraints if spread else None,
            affinity=spread.affinity if spread else affinity,
            termination_grace_period_seconds=grace_seconds,
            node_selector=shared.node_selector.apply(lambda of_images: {**of_images, **node_labels}),
            volumes=all_volumes or None,
            tolerations=tolerations or None,
            priority_class_name=shared.settings["priority_class_name"] or None,
            security_context=security,
            service_account_name=service_account,
            automount_service_account_token=workload is Workload.CONTROLLER,
            # Otherwise every Service in the namespace adds variables like ETCD_PORT, which programs mistake for their
            # own settings.
            enable_service_links=False,
        ),
    )


def _ephemeral_storage(scratch_request: int, *scratch_limits: str) -> dict[str, str]:
    sizes = sizing.ephemeral_storage(scratch_request, sum(map(in_bytes, scratch_limits)))
    return {kind: format_bytes(size) for kind, size in sizes.items()}


def _variable(name: str, value: str | pulumi.Output[str] | core.EnvVarSourceArgs) -> core.EnvVarArgs:
    if isinstance(value, core.EnvVarSourceArgs):
        return core.EnvVarArgs(name=name, value_from=value)
    return core.EnvVarArgs(name=name, value=value)


def env_from_pod(field: str) -> core.EnvVarSourceArgs:
    """Return an environment variable source for one of the pod's fields."""
    return core.EnvVarSourceArgs(field_ref=core.ObjectFieldSelectorArgs(field_path=field))


def env_from_cpu_limit() -> core.EnvVarSourceArgs:
    """Return an environment variable source for the container's CPU limit, rounded up.

    It is meant for GOMAXPROCS, without which Go programs would use all of the node's CPUs.
    """
    return core.EnvVarSourceArgs(resource_field_ref=core.ResourceFieldSelectorArgs(resource="limits.cpu", divisor="1"))


def http_probe(path: str, *, every: int, failures: pulumi.Input[int], timeout: int) -> core.ProbeArgs:
    """Return a probe that requests `path` on the port `metrics` every `every` seconds, and fails after `failures`
    failed requests in a row.
    """
    return core.ProbeArgs(
        http_get=core.HTTPGetActionArgs(path=path, port="metrics"),
        period_seconds=every,
        failure_threshold=failures,
        timeout_seconds=timeout,
    )


def tcp_probe() -> core.ProbeArgs:
    """Return a probe that succeeds while the port `http` accepts connections, regardless of other services."""
    return core.ProbeArgs(
        tcp_socket=core.TCPSocketActionArgs(port="http"), period_seconds=10, failure_threshold=6, timeout_seconds=3
    )


def _scrape_annotations(shared: SharedArgs, workload: Workload) -> dict[str, str]:
    """Return the annotations by which Prometheus finds a pod's metrics, if the setting `monitoring` asks for them.

    Kubernetes itself ignores these annotations. The Prometheus chart in
    https://github.com/prometheus-community/helm-charts is configured to use them.
    """
    port = PORTS[workload].get("metrics")
    if port is None or shared.settings["monitoring"] != "annotations":
        return {}
    return {"prometheus.io/scrape": "true", "prometheus.io/port": str(port), "prometheus.io/path": "/metrics"}
