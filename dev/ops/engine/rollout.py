"""Waiting for a workload's rollout to complete."""

import time
from collections.abc import Callable

from ha_counter.checks import rollouts
from ha_counter.config.sizing import restore_seconds
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Object, describe
from tools.kube.kube import Kube

# Seconds without any progress after which a rollout counts as failed. The members get more for their data.
TIMEOUT = 180.0
POLL_INTERVAL = 0.3


class Progress:
    """The time of a deployment's last progress.

    All workloads share one instance, because the pods of one workload may be waiting for another workload.
    """

    def __init__(self) -> None:
        self.record()

    def record(self) -> None:
        self._last = time.monotonic()

    @property
    def idle(self) -> float:
        """The seconds since the last progress."""
        return time.monotonic() - self._last


def wait(kube: Kube, item: Object, report: Callable[[str], None], progress: Progress) -> None:
    """Wait until all pods of a Deployment or StatefulSet have its newest revision and are ready.

    Objects of other kinds need no waiting. Raises CommandError with the reasons why pods are not ready.
    """
    if item["kind"] not in rollouts.KINDS:
        return
    progress.record()
    timeout = TIMEOUT + restore_seconds(item)
    max_ready = 0
    while True:
        live = kube.get(item)
        if live is None:
            raise CommandError(f"{describe(item)}: was deleted during its rollout")
        if rollouts.is_rolled_out(live):
            return
        ready, idle = rollouts.ready_pods(live), progress.idle
        state = rollouts.describe_progress(live)
        # Only a new maximum of ready pods counts as progress, so a flapping pod does not. An image pull also counts,
        # but checking for one lists many events, so that check starts only after half the timeout.
        if ready > max_ready or (idle > TIMEOUT / 2 and rollouts.is_pulling(kube, live)):
            max_ready = max(ready, max_ready)
            progress.record()
        elif idle > timeout:
            reasons = "; ".join(rollouts.reasons(kube, live)) or "no reason found; see `kubectl logs`"
            raise CommandError(f"{describe(item)}: {state}, and no progress for {timeout:.0f} s: {reasons}")
        report(state)
        time.sleep(POLL_INTERVAL)
