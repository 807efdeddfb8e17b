"""A look at the cluster while Pulumi deploys. The provider's own wait only knows that a workload is not ready yet."""

import asyncio
import re
import time
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from functools import cached_property

import pulumi
from pulumi_kubernetes.apps import v1 as apps

from ha_counter.checks import rollouts
from ha_counter.config.outputs import cluster_address
from ha_counter.config.settings import Settings
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster, Object
from ha_counter.kube.kubeconfig import command_flags
from ha_counter.kube.objects import PART_OF_SELECTOR, named, selector_of
from ha_counter.names import PORTS, Workload

# Seconds between two looks, and for which a problem must last before it is a warning. Most end by themselves sooner.
INTERVAL = 5.0
MIN_PROBLEM_DURATION = 15.0

# Polling interval, in seconds, for the short waits at the end: for old replicas, and for the first upload.
_QUICK_INTERVAL = 0.5

# Pods fail their probes while they start, and while they wait for others.
_FAILED_PROBE = re.compile(r"\S+: (Readiness|Startup) probe ")


async def watch(
    settings: Settings,
    namespace: str,
    backup: pulumi.Resource | None,
    members: pulumi.Resource,
    replicas: apps.Deployment,
) -> None:
    """Warn about lasting problems until Pulumi is done with the replicas. Then wait for old ones to end, and warn if
    backup can't use its bucket.

    Raises pulumi.RunError if the replicas exist only in the stack's state.
    """
    address = await cluster_address(settings)
    if address is None or pulumi.runtime.is_dry_run():
        return
    watcher = _Watcher(*address, namespace)
    deployed = {each: asyncio.ensure_future(each.urn.future()) for each in (backup, members, replicas) if each}
    all_deployed = asyncio.gather(*deployed.values())
    while not (await asyncio.wait([all_deployed], timeout=INTERVAL))[0]:
        # Until backup is deployed, the controller would only advise people to repair it.
        asks_controller = (backup is None or deployed[backup].done()) and not deployed[members].done()
        for warning in await asyncio.to_thread(watcher.new_warnings, asks_controller):
            pulumi.log.warn(warning)
    await all_deployed
    # Without a UID, no cluster has created the Deployment: `--target` has skipped it, or this is a test with mocks.
    if not await replicas.metadata.apply(lambda metadata: metadata and metadata.get("uid")).future():
        return
    with suppress(CommandError):  # the user may not list pods
        await asyncio.to_thread(watcher.require_replicas)
        for warning in await asyncio.to_thread(watcher.wait_for_old_replicas):
            pulumi.log.warn(warning)
    if await pulumi.Output.from_input(settings["offsite_url"]).future():
        with suppress(CommandError):  # the user may lack the permission `services/proxy`
            if problem := await asyncio.to_thread(watcher.lasting_bucket_problem):
                pulumi.log.warn(problem)


class _Watcher:
    """Asks the cluster about one deployment. Its methods block."""

    def __init__(self, kubeconfig: str, context: str, namespace: str) -> None:
        self._address = context, kubeconfig
        self._namespace = namespace
        self._first_seen: dict[str, float] = {}  # by the subject of each present problem
        self._reported: set[str] = set()

    @cached_property
    def _cluster(self) -> Cluster:
        return Cluster(*self._address)

    def new_warnings(self, asks_controller: bool) -> list[str]:
        """Return the problems that have lasted long enough, each one once."""
        problems = dict([*self._problems_of_pods(), *(self._urgent_message() if asks_controller else ())])
        now = time.monotonic()
        self._first_seen = {subject: self._first_seen.get(subject, now) for subject in problems}
        lasting = {subject for subject, since in self._first_seen.items() if now - since >= MIN_PROBLEM_DURATION}
        new, self._reported = lasting - self._reported, lasting
        return [problems[subject] for subject in sorted(new)]

    def require_replicas(self) -> None:
        """Raise pulumi.RunError if the cluster lacks what Pulumi has deployed. Raises CommandError, too."""
        if self._cluster.get(named("Deployment", self._namespace, "counter-deployment")) is None:
            raise pulumi.RunError(
                f"The stack's state has the counter, but the namespace {self._namespace} of {self._cluster.context} "
                "does not. If the cluster was replaced, or the counter was deleted, run `pulumi up --refresh`. The "
                "count then continues from the volumes or the bucket, if there are any"
            )

    def wait_for_old_replicas(self) -> list[str]:
        """Wait for the replicas that are stopping, as they still serve by the old settings. Raises CommandError.

        Returns a warning for each one that is left after its grace period.
        """
        deadline = time.monotonic() + max(map(_remaining_grace, self._stopping_replicas()), default=0)
        while (stopping := self._stopping_replicas()) and time.monotonic() < deadline:
            time.sleep(_QUICK_INTERVAL)
        return [
            f"The old replica {pod['metadata']['name']} has not ended, and may still admit the previous `clients`. If "
            f"its node {pod['spec'].get('nodeName')} is lost, shut that down, and delete it from the cluster"
            for pod in stopping
        ]

    def lasting_bucket_problem(self) -> str:
        """Return why backup can't use its bucket, or "" as soon as it can. Raises CommandError.

        A backup pod that has just started needs some seconds to find out, and its first attempts may fail.
        """
        deadline = time.monotonic() + MIN_PROBLEM_DURATION
        while bucket := self._status_of(Workload.BACKUP).get("offsite"):
            if not bucket["problem"] and (bucket["is_readable"] if bucket["read_only"] else bucket["age"] is not None):
                break
            if time.monotonic() >= deadline:
                status_command = f"ha-counter status --namespace {self._namespace}"
                problem = bucket["problem"] or f"backup is still waiting for it. Check again with `{status_command}`"
                return self._add_context(f"The copy in the bucket is not being updated: {problem}")
            time.sleep(_QUICK_INTERVAL)
        return ""

    def _stopping_replicas(self) -> list[Object]:
        pods = self._cluster.list("v1", "Pod", self._namespace, selector_of(Workload.COUNTER))
        return [pod for pod in pods if "deletionTimestamp" in pod["metadata"] and pod["status"]["phase"] == "Running"]

    def _problems_of_pods(self) -> Iterator[tuple[str, str]]:
        """Yield why pods are not ready. The subject is a reason's first word, because its details change."""
        for namespace in (self._namespace, f"{self._namespace}-nfs"):
            with suppress(CommandError):  # the user may not list pods, or has no access to this namespace
                for workload in rollouts.unfinished(self._cluster, namespace, PART_OF_SELECTOR):
                    for reason in rollouts.reasons(self._cluster, workload):
                        if not _FAILED_PROBE.match(reason):
                            yield reason.split()[0], f"{workload['metadata']['name']} is not ready yet. {reason}"

    def _urgent_message(self) -> Iterator[tuple[str, str]]:
        """Yield the controller's message if it is urgent. It is its own subject."""
        with suppress(CommandError):
            status = self._status_of(Workload.CONTROLLER)
            if status.get("urgent"):
                message = self._add_context(status["says"])
                yield message, f"The members are not ready yet. The controller says: {message}"

    def _status_of(self, workload: Workload) -> Object:
        """Return a workload's `/status`, or {} if it has no Service yet. Raises CommandError."""
        service = f"{workload}:{PORTS[workload]['metrics']}"
        path = f"/api/v1/namespaces/{self._namespace}/services/{service}/proxy/status"
        return self._cluster.find(path, service) or {}

    def _add_context(self, message: str) -> str:
        """Add the context to the commands in a pod's message, which name only the namespace."""
        flags = command_flags(self._cluster.context.name, self._namespace)
        return message.replace(command_flags("", self._namespace), flags)


def _remaining_grace(pod: Object) -> float:
    """Return the seconds until a stopping pod is killed, but at most its grace period, as our clock may be slow."""
    metadata = pod["metadata"]
    remaining = datetime.fromisoformat(metadata["deletionTimestamp"]) - datetime.now(UTC)
    return min(remaining.total_seconds(), float(metadata["deletionGracePeriodSeconds"]))
