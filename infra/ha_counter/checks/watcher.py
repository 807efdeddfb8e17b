"""Polling of the cluster while Pulumi deploys, to explain delays.

The Kubernetes provider itself only reports that a workload is not ready yet.
"""

import asyncio
import re
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cached_property

import pulumi
from pulumi_kubernetes.apps import v1 as apps

from ha_counter.checks import growth_advice, rollouts
from ha_counter.config.outputs import cluster_address
from ha_counter.config.settings import Settings
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster, Object
from ha_counter.kube.kubeconfig import command_flags
from ha_counter.kube.objects import PART_OF_SELECTOR, named, selector_of, stateful_set
from ha_counter.names import PORTS, Workload

# Polling interval, in seconds.
INTERVAL = 5.0

# Warn only about problems that last this many seconds. Most problems resolve on their own sooner.
MIN_PROBLEM_DURATION = 15.0

# Polling interval, in seconds, for the short waits at the end: for old replicas, and for the first upload.
_QUICK_INTERVAL = 0.5

# Failed probes are not reported, because they are normal while pods start or wait for other pods.
_FAILED_PROBE = re.compile(r"\S+: (Readiness|Startup) probe ")

# The first words of the warnings that quote the controller, and of those about a member's pod.
_ABOUT_MEMBERS = ("The members are not ready yet.", f"{Workload.ETCD} is not ready yet.")


async def watch(
    settings: Settings,
    namespace: str,
    backup: pulumi.Resource | None,
    members: pulumi.Resource,
    replicas: apps.Deployment,
) -> None:
    """Warn about persistent problems until Pulumi has deployed the replicas. Then wait for the old replicas to
    terminate, say whether the members have recovered, and warn if the backup service can't use its bucket, or if
    counting is on hold.

    Raises pulumi.RunError if the replicas or a StatefulSet exist only in the stack's state.
    """
    address = await cluster_address(settings)
    if address is None or pulumi.runtime.is_dry_run():
        return
    watcher = _Watcher(*address, namespace)
    deployed = {each: asyncio.ensure_future(each.urn.future()) for each in (backup, members, replicas) if each}
    all_deployed = asyncio.gather(*deployed.values())
    while not (await asyncio.wait([all_deployed], timeout=INTERVAL))[0]:
        # Query the controller only once the backup service is deployed. Before that, the controller would only advise
        # repairing the backup service.
        should_query_controller = (backup is None or deployed[backup].done()) and not deployed[members].done()
        for warning in await asyncio.to_thread(watcher.new_warnings, should_query_controller):
            pulumi.log.warn(warning)
    await all_deployed
    # Without a UID, no cluster has created the Deployment: `--target` has skipped it, or this is a test with mocks.
    if not await replicas.metadata.apply(lambda metadata: metadata and metadata.get("uid")).future():
        return
    with suppress(CommandError):  # the user may lack permission to list pods
        await asyncio.to_thread(watcher.require_workloads)
        for warning in await asyncio.to_thread(watcher.wait_for_old_replicas):
            pulumi.log.warn(warning)
    with suppress(CommandError):
        # Pulumi repeats all warnings at its end, and their advice, such as `restore --empty`, may now do harm.
        if await asyncio.to_thread(watcher.have_members_recovered):
            pulumi.log.info("Resolved: all members are ready now. Ignore the warnings about them, and their commands.")
    status_command = f"ha-counter status {command_flags(address[1], namespace)}"
    if await pulumi.Output.from_input(settings["offsite_url"]).future():
        await _warn_if_found("bucket", watcher.lasting_bucket_problem, status_command)
    await _warn_if_found("hold", watcher.advice_on_hold, status_command)


async def _warn_if_found(subject: str, check: Callable[[], str], status_command: str) -> None:
    """Run a check that queries a pod, and log its problem, or that the pod can't be queried."""
    try:
        if problem := await asyncio.to_thread(check):
            pulumi.log.warn(problem)
    except CommandError:  # a firewall may block the query, or the user may lack the permission `services/proxy`
        pulumi.log.info(f"The {subject} was not checked, because no pod could be queried. `{status_command}` shows it.")


class _Watcher:
    """A poller of one deployment's state in the cluster. Its methods block."""

    def __init__(self, kubeconfig: str, context: str, namespace: str) -> None:
        self._address = context, kubeconfig
        self._namespace = namespace
        self._first_seen: dict[str, float] = {}  # keyed by the subject of each current problem
        self._reported: set[str] = set()
        self._has_warned_about_members = False

    @cached_property
    def _cluster(self) -> Cluster:
        return Cluster(*self._address)

    def new_warnings(self, should_query_controller: bool) -> list[str]:
        """Return the problems that have lasted long enough, and that have not been reported yet."""
        problems = dict([*self._problems_of_pods(), *(self._urgent_message() if should_query_controller else ())])
        now = time.monotonic()
        self._first_seen = {subject: self._first_seen.get(subject, now) for subject in problems}
        lasting = {subject for subject, since in self._first_seen.items() if now - since >= MIN_PROBLEM_DURATION}
        new, self._reported = lasting - self._reported, lasting
        warnings = [problems[subject] for subject in sorted(new)]
        self._has_warned_about_members |= any(warning.startswith(_ABOUT_MEMBERS) for warning in warnings)
        return warnings

    def have_members_recovered(self) -> bool:
        """Return whether there was a warning about the members, and all of them are ready now. Raises CommandError.

        The run's success does not show that, because Pulumi does not wait for a StatefulSet that it has not changed.
        """
        members = self._has_warned_about_members and self._cluster.get(stateful_set(self._namespace))
        return bool(members and rollouts.is_rolled_out(members))

    def require_workloads(self) -> None:
        """Raise pulumi.RunError if the cluster lacks the counter's Deployment or a StatefulSet, and CommandError."""
        if problems := [*growth_advice.missing_stateful_sets(self._cluster, self._namespace)]:
            raise pulumi.RunError("\n".join(problems))
        if self._cluster.get(named("Deployment", self._namespace, "counter-deployment")) is None:
            raise pulumi.RunError(
                f"The stack's state has the counter, but the namespace {self._namespace} of {self._cluster.context} "
                "does not. If the counter was deleted, or the cluster was replaced, increments may be lost. "
                "`pulumi up --refresh` deploys it again. The steps are in "
                "docs/recovery.md#the-namespace-is-gone, or in docs/recovery.md#the-cluster-is-gone"
            )

    def wait_for_old_replicas(self) -> list[str]:
        """Wait for terminating replicas, because they still serve with the old settings. Raises CommandError.

        Returns a warning for each replica that is still there after its grace period.
        """
        deadline = time.monotonic() + max(map(rollouts.remaining_grace, self._stopping_replicas()), default=0)
        while (stopping := self._stopping_replicas()) and time.monotonic() < deadline:
            time.sleep(_QUICK_INTERVAL)
        return [
            f"The old replica {pod['metadata']['name']} has not terminated, and may still accept the previous "
            f"`clients`. If its node {pod['spec'].get('nodeName')} is lost, shut the node down, and delete it from the "
            "cluster"
            for pod in stopping
        ]

    def lasting_bucket_problem(self) -> str:
        """Return why the backup service can't use its bucket, or "" as soon as it can. Raises CommandError.

        This polls for a while, because a new backup pod needs a few seconds to reach the bucket, and its first attempts
        may fail.
        """
        deadline = time.monotonic() + MIN_PROBLEM_DURATION
        bucket = self._status_of(Workload.BACKUP).get("offsite")
        while bucket:
            only_reads = bucket["read_only"] or bucket.get("awaits_resume")
            if not bucket["problem"] and (bucket["is_readable"] if only_reads else bucket["age"] is not None):
                break
            if time.monotonic() >= deadline:
                status_command = f"ha-counter status --namespace {self._namespace}"
                problem = (
                    bucket["problem"]
                    or f"the backup service is still waiting for the bucket. Check again with `{status_command}`"
                )
                return self._add_context(f"The copy in the bucket is not being updated: {problem}")
            time.sleep(_QUICK_INTERVAL)
            with suppress(CommandError):  # a slow poll must not hide the last problem
                bucket = self._status_of(Workload.BACKUP).get("offsite")
        return ""

    def advice_on_hold(self) -> str:
        """Return why counting is on hold and what to do, or "" if it is not on hold. Raises CommandError."""
        # Unlike `/status`, `/healthz` needs no token.
        health = self._cluster.get_from_service(
            self._namespace, "svc-counter", PORTS[Workload.COUNTER]["http"], "/healthz"
        )
        return self._add_context(health.get("hold", ""))

    def _stopping_replicas(self) -> list[Object]:
        pods = self._cluster.list("v1", "Pod", self._namespace, selector_of(Workload.COUNTER))
        return [pod for pod in pods if "deletionTimestamp" in pod["metadata"] and pod["status"]["phase"] == "Running"]

    def _problems_of_pods(self) -> Iterator[tuple[str, str]]:
        """Yield a subject and a message for each reason why a pod is not ready.

        The subject identifies the problem across polls. It is the reason's first word, the object's name, because the
        details change. A blocked mount is a subject of its own, because vaguer warnings about the pod may precede it.
        """
        for namespace in (self._namespace, f"{self._namespace}-nfs"):
            with suppress(CommandError):  # the user may lack permission to list pods in this namespace
                for workload in rollouts.unfinished(self._cluster, namespace, PART_OF_SELECTOR):
                    for reason in rollouts.reasons(self._cluster, workload):
                        if not _FAILED_PROBE.match(reason):
                            subject = "blocked mount" if rollouts.BLOCKED_MOUNT_ADVICE in reason else reason.split()[0]
                            yield subject, f"{workload['metadata']['name']} is not ready yet. {reason}"

    def _urgent_message(self) -> Iterator[tuple[str, str]]:
        """Yield a subject and a warning if the controller's message is urgent. The subject is the whole message."""
        with suppress(CommandError):
            status = self._status_of(Workload.CONTROLLER)
            if status.get("urgent"):
                message = self._add_context(status["says"])
                yield message, f"The members are not ready yet. The controller says: {message}"

    def _status_of(self, workload: Workload) -> Object:
        """Return a workload's `/status`. Raises CommandError."""
        return self._cluster.get_from_service(self._namespace, workload, PORTS[workload]["metrics"], "/status")

    def _add_context(self, message: str) -> str:
        """Add `--context` to the commands in a pod's message. Pods know only their namespace."""
        flags = command_flags(self._cluster.context.name, self._namespace)
        return message.replace(command_flags("", self._namespace), flags)
