"""Snapshot storage on NFS, with either a dedicated server that this program deploys, or an existing server."""

import hashlib
import re
from dataclasses import replace
from typing import cast

import pulumi
from pulumi_kubernetes.apps import v1 as apps
from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import LabelSelectorArgs, ObjectMetaArgs
from pulumi_kubernetes.networking import v1 as networking

from ha_counter.names import PORTS, Workload
from ha_counter.resources import colocation
from ha_counter.resources.images import make_pull_secrets
from ha_counter.resources.namespaces import make_namespace
from ha_counter.resources.pods import pod_template
from ha_counter.resources.released_volume import rebinding_hooks
from ha_counter.resources.shared import SharedArgs, labels, unprotected
from ha_counter.resources.workloads import AWAIT_ROLLOUT, SKIP_AWAIT, rollout_timeouts, service_ports, volume_claim

_LABELS = labels(Workload.NFS, "storage")
_PORT = PORTS[Workload.NFS]["nfs"]

# The path that the server exports.
_EXPORT = "/snapshots"

# An NFS volume must declare a size, but nothing enforces it. The real limit is the server's free space.
_ANY_SIZE = {"storage": "1Gi"}

# Pulumi's default wait for a claim warns that a claim without a StorageClass has none.
_AWAIT_BOUND = {"pulumi.com/waitFor": "jsonpath={.status.phase}=Bound"}

# A "hard" mount waits for a dead server forever and can't be unmounted, so its pod and the kubelet hang. With "soft",
# requests fail once the connection breaks, which takes 7.5 s without an acknowledgment: `timeo` (2.5 s) for the first
# attempt and for each of the `retrans` retries. However, a server whose disk hangs still acknowledges packets, and its
# clients wait forever (for NFSv4, see rpc_check_timeout in Linux's net/sunrpc/clnt.c). That is why the backup service
# checks its volume (app/backup/volume_check.py).
_MOUNT_OPTIONS = ["nfsvers=4.1", "soft", "timeo=25", "retrans=2"]

# If any of these is missing, the server does not start, or rejects requests. It acts as the user of each client
# (SETUID, SETGID), opens files by handles instead of paths (DAC_READ_SEARCH), and sets their owner and mode as clients
# ask (CHOWN, FOWNER, DAC_OVERRIDE).
_CAPABILITIES = ("CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "SETGID", "SETUID")


class NfsServer(pulumi.ComponentResource):
    """An NFS server in a namespace of its own, because it needs the Pod Security level `privileged`. It uses the
    capability DAC_READ_SEARCH, and a system call that the default seccomp profile blocks.

    Attributes:
        export: The export as HOST:/PATH, like the setting `snapshotExport`. It is known once the server is ready.
    """

    def __init__(self, shared: SharedArgs) -> None:
        super().__init__("ha-counter:index:NfsServer", "nfs-server", None, unprotected(shared.opts))
        settings = shared.settings
        opts = pulumi.ResourceOptions(parent=self)
        retained = pulumi.ResourceOptions.merge(shared.retained, opts)
        name = pulumi.Output.concat(settings["namespace"], "-nfs")
        existing = shared.existing_namespaces.apply(lambda namespaces: namespaces.get("-nfs"))
        namespace = make_namespace("nfs-namespace", name, "privileged", existing, retained).metadata.name
        secrets = make_pull_secrets("nfs-registry-login", settings, namespace, opts)
        own_shared = replace(shared, namespace=namespace, pull_secrets=secrets)
        policy = networking.NetworkPolicy(
            "nfs", metadata=own_shared.metadata(_LABELS), spec=shared.resolved(_nfs_only), opts=opts
        )
        server = apps.StatefulSet(
            "nfs",
            metadata=own_shared.metadata(_LABELS, "nfs", AWAIT_ROLLOUT),
            # service_name, pod_management_policy, selector and volume_claim_templates are immutable.
            spec=apps.StatefulSetSpecArgs(
                service_name="nfs-service",
                # With OrderedReady, Kubernetes would never replace a pod that does not become ready.
                pod_management_policy="Parallel",
                replicas=1,
                selector=LabelSelectorArgs(match_labels=Workload.NFS.selector),
                template=own_shared.resolved(_pods),
                volume_claim_templates=[volume_claim(settings["snapshot_storage"], settings["snapshot_storage_class"])],
            ),
            opts=pulumi.ResourceOptions(
                parent=self,
                depends_on=[policy],
                ignore_changes=["spec.volumeClaimTemplates"],  # see `volume_growth.py`
                custom_timeouts=rollout_timeouts(),
            ),
        )
        # The Service is created after the server, so that no node mounts the export before it is served. Pulumi deletes
        # in reverse order: the clients first, then the Service, then the server.
        service = core.Service(
            "nfs-service",
            metadata=own_shared.metadata(_LABELS, "nfs-service", SKIP_AWAIT),
            spec=core.ServiceSpecArgs(selector=Workload.NFS.own_pods, ports=service_ports(nfs=_PORT)),
            opts=pulumi.ResourceOptions(parent=self, depends_on=[server]),
        )
        # The address is unknown in a preview whose namespace does not exist yet.
        address: pulumi.Output[str] = service.spec.cluster_ip.apply(
            lambda ip: pulumi.Output.from_input(ip or cast(str, pulumi.UNKNOWN))
        )
        self.export = address.apply(lambda ip: f"{ip}:{_EXPORT}")
        self.register_outputs({"address": address})


def _nfs_only(shared: SharedArgs) -> networking.NetworkPolicySpecArgs:
    """Allow only NFS traffic, and only from `nodeNetworks`. The server's own node needs no rule (`colocation.py`)."""
    clients = [
        networking.NetworkPolicyPeerArgs(ip_block=networking.IPBlockArgs(cidr=network))
        for network in shared.settings["node_networks"].split(",")
        if network
    ]
    nfs = networking.NetworkPolicyIngressRuleArgs(ports=[networking.NetworkPolicyPortArgs(port=_PORT)], from_=clients)
    return networking.NetworkPolicySpecArgs(
        pod_selector=LabelSelectorArgs(match_labels=Workload.NFS.own_pods),
        policy_types=["Ingress", "Egress"],
        ingress=[nfs] if clients else None,  # a rule without clients would admit everybody
    )


def _pods(shared: SharedArgs) -> core.PodTemplateSpecArgs:
    return pod_template(
        shared,
        Workload.NFS,
        labels={**_LABELS, **colocation.labels(shared.settings)},
        env={},
        startup=_probe(every=1, failures=60),
        readiness=_probe(every=10, failures=2),
        liveness=_probe(every=30, failures=3),
        pre_stop=colocation.nfs_pre_stop(shared.settings),
        grace_seconds=30,
        affinity=colocation.nfs_affinity(shared.settings),
        mounts={"data": "/data"},
        # For the server's PID file, and for a file with which it tests locking.
        scratch={"/run": "16Mi", "/tmp": "16Mi"},
        security=core.PodSecurityContextArgs(
            run_as_non_root=False,
            run_as_user=0,
            run_as_group=0,
            # The server calls name_to_handle_at. The container runtimes' profiles allow that only together with
            # CAP_SYS_ADMIN, which would be far more dangerous than no profile.
            seccomp_profile=core.SeccompProfileArgs(type="Unconfined"),
        ),
        capabilities=_CAPABILITIES,
    )


def _probe(every: int, failures: int) -> core.ProbeArgs:
    """Return a probe that reads a file over NFS, because the port is open even if the server could not export the
    volume.
    """
    return core.ProbeArgs(
        exec_=core.ExecActionArgs(command=["python", "-m", "nfs.probe"]),
        period_seconds=every,
        failure_threshold=failures,
        timeout_seconds=10,
    )


class NfsVolume(pulumi.ComponentResource):
    """An NFS PersistentVolume and its claim. A pod's inline NFS volume would not allow mount options.

    Both objects are immutable. Their names are derived from the server and the path, so that Pulumi creates new objects
    if either changes.

    Attributes:
        claim: The claim's name, for pods to mount it.
    """

    def __init__(self, shared: SharedArgs, export: pulumi.Input[str]) -> None:
        """`export` is HOST:/PATH."""
        super().__init__("ha-counter:index:NfsVolume", "snapshots", None, unprotected(shared.opts))
        location = pulumi.Output.from_input(export)
        server = location.apply(lambda address: address.rpartition(":")[0].strip("[]"))
        path = location.apply(lambda address: address.rpartition(":")[2])
        name = pulumi.Output.all(location, shared.settings["namespace"]).apply(lambda both: _volume_name(*both))
        metadata = labels("snapshots", "storage")
        volume = core.PersistentVolume(
            "snapshots",
            metadata=ObjectMetaArgs(name=name, labels=metadata),
            spec=core.PersistentVolumeSpecArgs(
                capacity=_ANY_SIZE,
                access_modes=["ReadWriteMany"],
                persistent_volume_reclaim_policy="Retain",
                storage_class_name="",
                mount_options=_MOUNT_OPTIONS,
                nfs=core.NFSVolumeSourceArgs(server=server, path=path),
                # Reserve the volume for our claim. Otherwise a matching claim from any namespace could bind to it.
                claim_ref=core.ObjectReferenceArgs(
                    api_version="v1",
                    kind="PersistentVolumeClaim",
                    namespace=shared.namespace,
                    name=name,
                ),
            ),
            opts=pulumi.ResourceOptions(parent=self),
        )
        claim = core.PersistentVolumeClaim(
            "snapshots",
            metadata=shared.metadata(metadata, volume.metadata.name, _AWAIT_BOUND),
            spec=core.PersistentVolumeClaimSpecArgs(
                access_modes=["ReadWriteMany"],
                storage_class_name="",
                volume_name=volume.metadata.name,
                resources=core.VolumeResourceRequirementsArgs(requests=_ANY_SIZE),
            ),
            opts=pulumi.ResourceOptions(parent=self, hooks=rebinding_hooks(shared.settings, name)),
        )
        self.claim = claim.metadata.name
        self.register_outputs({"claim": self.claim})


def _volume_name(export: str, namespace: str) -> str:
    """Return an object name like etcd-snapshots-10-0-0-7, plus a hash of the path unless that is /snapshots."""
    server, _, path = export.rpartition(":")
    if server.startswith("${"):
        # In the manifests of `make render`, our own server's address is a variable. So the namespace tells deployments
        # apart. The default namespace keeps the name that its deployments already have.
        return "etcd-snapshots" if namespace == "ha-counter" else f"etcd-snapshots-{namespace}"
    folder = [] if path == _EXPORT else [hashlib.sha256(path.encode()).hexdigest()[:8]]
    return "-".join(["etcd-snapshots", *re.findall("[a-z0-9]+", server), *folder])
