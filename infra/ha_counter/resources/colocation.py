"""Scheduling rules that keep the backup service on the NFS server's node.

NFS has no credentials, so only a NetworkPolicy protects the snapshots. The server's client is the node that mounts the
volume for the backup pod, and a policy can select nodes only by their addresses, which change. But a node always
reaches its own pods. So if both pods share a node, the policy need not admit anybody.
"""

from collections.abc import Mapping

from pulumi_kubernetes.core import v1 as core
from pulumi_kubernetes.meta.v1 import LabelSelectorArgs

from ha_counter.checks.volumes import namespace_of
from ha_counter.config.node_filter import HOSTNAME
from ha_counter.config.settings import Settings
from ha_counter.kube.objects import PART_OF
from ha_counter.names import Workload

# The label of both pods. A backup pod that was scheduled without these rules lacks it, so it can't draw the NFS server
# away from its volume.
_LABELS = {"ha-counter/colocated": "snapshots"}

# Seconds for which a stopping NFS server keeps serving. The backup service exits at once while its volume answers.
_STOP_DELAY = 10


def is_colocated(settings: Settings) -> bool:
    return settings["snapshot_volume"] == "server" and not settings["node_networks"]


def labels(settings: Settings) -> Mapping[str, str]:
    """Return the labels that both pods need."""
    return _LABELS if is_colocated(settings) else {}


def backup_affinity(settings: Settings) -> core.AffinityArgs | None:
    """Return the rule by which the backup pod follows the NFS server, whose volume limits the choice of nodes."""
    return _same_node_as(Workload.NFS.own_pods, settings) if is_colocated(settings) else None


def nfs_affinity(settings: Settings) -> core.AffinityArgs | None:
    """Return the rule by which a new NFS pod joins a running backup pod.

    A preference is not enough, because Kubernetes would never move a backup pod that is left behind. The NFS pod
    matches its own rule, so the scheduler lets it run anywhere while there is no backup pod.
    """
    return _same_node_as({**_LABELS, **PART_OF}, settings) if is_colocated(settings) else None


def nfs_pre_stop(settings: Settings) -> core.LifecycleHandlerArgs | None:
    """Return the hook that lets the backup pod end first in a drain.

    Otherwise, the old backup pod would tie the new NFS pod to the drained node. The scheduler ignores the deletion of a
    pod that an affinity matches, and tries again only after five minutes (`isSchedulableAfterPodChange` in Kubernetes'
    pkg/scheduler/framework/plugins/interpodaffinity/plugin.go).
    """
    sleep = core.SleepActionArgs(seconds=_STOP_DELAY)
    return core.LifecycleHandlerArgs(sleep=sleep) if is_colocated(settings) else None


def _same_node_as(pod_labels: Mapping[str, str], settings: Settings) -> core.AffinityArgs:
    term = core.PodAffinityTermArgs(
        topology_key=HOSTNAME,
        label_selector=LabelSelectorArgs(match_labels=pod_labels),
        namespaces=[namespace_of(workload, settings["namespace"]) for workload in (Workload.BACKUP, Workload.NFS)],
    )
    return core.AffinityArgs(
        pod_affinity=core.PodAffinityArgs(required_during_scheduling_ignored_during_execution=[term])
    )
