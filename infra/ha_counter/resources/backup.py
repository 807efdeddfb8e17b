"""The backup service: a Deployment that saves etcd snapshots, and the Service through which members request them."""

import base64

import pulumi
from pulumi_kubernetes.apps import v1 as apps
from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import LabelSelectorArgs

from ha_counter.checks.ownership import own_name
from ha_counter.checks.volumes import SIZE_ANNOTATION
from ha_counter.config import sizing
from ha_counter.config.quantities import in_bytes
from ha_counter.config.settings import Settings
from ha_counter.names import PORTS, Workload
from ha_counter.resources import colocation
from ha_counter.resources.endpoints import Endpoints
from ha_counter.resources.pods import env_from_cpu_limit, env_from_pod, http_probe, pod_template, tcp_probe
from ha_counter.resources.shared import SharedArgs, labels, unprotected
from ha_counter.resources.workloads import (
    AWAIT_ROLLOUT,
    SINGLE_POD_UPDATE,
    SKIP_AWAIT,
    rollout_timeouts,
    service_ports,
    volume_claim,
)

_LABELS = labels(Workload.BACKUP, "backup")
_PORTS = PORTS[Workload.BACKUP]


class Backup(pulumi.ComponentResource):
    """Saves etcd's snapshots. The backup service also serves while etcd is down, because members request data from it
    before their first start.

    Attributes:
        service: The Service, which Pulumi creates once the backup pod is ready.
        url: The URL at which members and the controller reach the backup service.
    """

    def __init__(self, shared: SharedArgs, endpoints: Endpoints, claim: pulumi.Input[str]) -> None:
        """`claim` is the name of the snapshot volume's PersistentVolumeClaim."""
        super().__init__("ha-counter:index:Backup", "backup", None, shared.opts)
        self.url = shared.url(Workload.BACKUP, _PORTS["http"])
        access_keys = _make_access_keys(shared, self) if shared.settings["offsite_access_key_id"] else None
        deployment = apps.Deployment(
            Workload.BACKUP,
            metadata=shared.metadata(_LABELS, Workload.BACKUP, AWAIT_ROLLOUT),
            spec=apps.DeploymentSpecArgs(
                replicas=1,
                selector=LabelSelectorArgs(match_labels=Workload.BACKUP.selector),
                # Two backup pods may overlap for a few seconds. Each one writes its own journal.
                strategy=SINGLE_POD_UPDATE,
                progress_deadline_seconds=120,
                template=shared.resolved(lambda plain: _pods(plain, endpoints, claim, access_keys)),
            ),
            opts=pulumi.ResourceOptions(parent=self, custom_timeouts=rollout_timeouts()),
        )
        self.service = core.Service(
            Workload.BACKUP,
            metadata=shared.metadata(_LABELS, Workload.BACKUP, SKIP_AWAIT),
            spec=core.ServiceSpecArgs(selector=Workload.BACKUP.own_pods, ports=service_ports(**_PORTS)),
            opts=pulumi.ResourceOptions(parent=self, depends_on=[deployment]),
        )
        self.register_outputs({})


def make_claim(shared: SharedArgs) -> pulumi.Output[str]:
    """Declare the claim for the snapshot volume, and return its name. Like the members' claims, it outlives the stack.

    The claim is named as a StatefulSet would name it, because `make destroy` recognizes our claims by their names.
    """
    settings = shared.settings
    annotations = shared.resolved(lambda plain: {**SKIP_AWAIT, SIZE_ANNOTATION: plain.settings["snapshot_storage"]})
    claim = core.PersistentVolumeClaim(
        "snapshot-claim",
        # Pulumi must not wait for the volume, because many StorageClasses create it only when a pod needs it.
        metadata=shared.metadata(_LABELS, f"data-{Workload.BACKUP}-0", annotations),
        spec=volume_claim(settings["snapshot_storage"], settings["snapshot_storage_class"]).spec,
        # See `volume_growth.py` for how the size changes.
        opts=pulumi.ResourceOptions.merge(shared.retained, pulumi.ResourceOptions(ignore_changes=["spec.resources"])),
    )
    return claim.metadata.name


def _make_access_keys(shared: SharedArgs, parent: pulumi.Resource) -> core.Secret:
    """Declare the Secret with the bucket's access keys."""

    def encoded(key: pulumi.Input[str]) -> pulumi.Output[str]:
        return pulumi.Output.secret(key).apply(lambda text: base64.b64encode(text.encode()).decode())

    return core.Secret(
        "offsite",
        metadata=shared.metadata(_LABELS),
        data={
            "access-key-id": encoded(shared.settings["offsite_access_key_id"]),
            "secret-access-key": encoded(shared.settings["offsite_secret_access_key"]),
        },
        opts=unprotected(pulumi.ResourceOptions(parent=parent)),
    )


def _bucket_variables(settings: Settings) -> dict[str, str]:
    encryption = settings["offsite_encryption"]
    kms_key = encryption if encryption.startswith("arn:") else ""
    texts = {
        "OFFSITE_URL": settings["offsite_url"],
        "OFFSITE_ENDPOINT": settings["offsite_endpoint"],
        "OFFSITE_REGION": settings["offsite_region"],
        "OFFSITE_AUTHORITY": settings["offsite_authority"],
        # The S3 client reads these two variables itself.
        "AWS_SERVER_SIDE_ENCRYPTION": "aws:kms" if kms_key else encryption,
        "AWS_SSE_KMS_KEY_ID": kms_key,
        "OFFSITE_OWNER": own_name(),
        # A Kustomize overlay changes the namespace of rendered manifests, but not this value.
        "OFFSITE_NAMESPACE": settings["namespace"],
        "OFFSITE_FORMER_OWNER": settings["offsite_former_owner"],
        "OFFSITE_READ_ONLY": "true" if settings["offsite_read_only"] else "",
        "HOLD_AFTER_LOSS": "false" if settings["hold"] == "never" else "",
    }
    return {name: text for name, text in texts.items() if text}


def _access_key_variables(access_keys: core.Secret) -> dict[str, core.EnvVarSourceArgs]:
    def from_secret(key: str) -> core.EnvVarSourceArgs:
        return core.EnvVarSourceArgs(secret_key_ref=core.SecretKeySelectorArgs(name=access_keys.metadata.name, key=key))

    return {
        "OFFSITE_ACCESS_KEY_ID": from_secret("access-key-id"),
        "OFFSITE_SECRET_ACCESS_KEY": from_secret("secret-access-key"),
    }


def _restart_with(access_keys: core.Secret) -> dict[str, pulumi.Output[str]]:
    """Return a pod annotation that changes with the Secret, because pods read their environment only at startup.

    The value is not a hash of the access keys, because anyone who can see the pod could test guesses against a hash.
    """
    return {"ha-counter/offsite-keys": access_keys.metadata.resource_version.apply(lambda version: version or "1")}


def _pods(
    shared: SharedArgs, endpoints: Endpoints, claim: pulumi.Input[str], access_keys: core.Secret | None
) -> core.PodTemplateSpecArgs:
    scratch_request = shared.member_volume_size.apply(lambda size: sizing.backup_scratch(size)[0])
    scratch_limit = shared.member_volume_size.apply(lambda size: str(sizing.backup_scratch(size)[1]))
    snapshots = core.PersistentVolumeClaimVolumeSourceArgs(claim_name=claim)
    return pod_template(
        shared,
        Workload.BACKUP,
        labels={**_LABELS, **colocation.labels(shared.settings)},
        annotations={**endpoints.annotation, **(_restart_with(access_keys) if access_keys else {})},
        env={
            "MY_POD_NAME": env_from_pod("metadata.name"),
            "MY_POD_NAMESPACE": env_from_pod("metadata.namespace"),
            "MY_POD_IP": env_from_pod("status.podIP"),
            "ETCD_ENDPOINTS": endpoints.env_source,
            "SNAPSHOTS_DIR": "/snapshots",
            "SCRATCH_DIR": "/scratch",
            "SNAPSHOT_INTERVAL": str(shared.settings["snapshot_interval"]),
            "MAX_UPLOAD_BYTES": shared.member_volume_size.apply(lambda size: str(sizing.max_upload(size))),
            "PORT": str(_PORTS["http"]),
            "METRICS_PORT": str(_PORTS["metrics"]),
            "LOG_LEVEL": shared.settings["backup_log_level"],
            # These two are for the temporary etcd process that opens an uploaded snapshot or creates an export.
            "GOMAXPROCS": env_from_cpu_limit(),
            "GOMEMLIMIT": str(in_bytes(shared.settings["backup_memory_limit"]) * 6 // 10),
            **(_bucket_variables(shared.settings) if shared.settings["offsite_url"] else {}),
            **(_access_key_variables(access_keys) if access_keys else {}),
        },
        mounts={"snapshots": "/snapshots"},
        volumes=[core.VolumeArgs(name="snapshots", persistent_volume_claim=snapshots)],
        scratch={"/scratch": scratch_limit},
        scratch_request=scratch_request,
        # Neither probe depends on etcd or the volume. The backup service keeps serving without them, and restarting it
        # would not repair them.
        readiness=http_probe("/healthz", every=3, failures=3, timeout=3),
        liveness=tcp_probe(),
        grace_seconds=30,
        affinity=colocation.backup_affinity(shared.settings),
        has_fast_failover=True,
        # EKS adds its own token volume, so the pod needs no token for the Kubernetes API. The name is always set,
        # because Kubernetes keeps a name that is removed (https://github.com/kubernetes/kubernetes/issues/72519).
        service_account=shared.settings["offsite_service_account"] or "default",
    )
