"""The hold of a deployment, which a replica reads and changes for the command (`HoldSwitch`)."""

import json
import sys
from contextlib import suppress

from cli.deployed import replicas
from cli.deployment import Deployment
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Object
from ha_counter.kube.objects import list_pods, named, selector_of
from ha_counter.names import Workload
from service.holds import Hold, HoldReason

# Only the replicas of releases that know the hold have this environment variable.
_HOLD_AFTER_LOSS = "HOLD_AFTER_LOSS"


def read(deployment: Deployment) -> tuple[Hold | None, int]:
    """Return the hold, or None if there is none, and the count epoch. Raises CommandError."""
    answer = json.loads(_call(deployment, "GET"))
    hold = answer["hold"]
    return hold and Hold(hold["since"], HoldReason(hold["reason"])), answer["count_epoch"]


def begin(deployment: Deployment) -> None:
    """Put counting on hold. Raises CommandError."""
    _call(deployment, "PUT")


def end(deployment: Deployment, count_epoch: int) -> None:
    """Resume counting. Raises CommandError, also if another count epoch has begun."""
    _call(deployment, "DELETE", f"?count_epoch={count_epoch}")


def _call(deployment: Deployment, method: str, query: str = "") -> bytes:
    try:
        return replicas.call(deployment.kube, deployment.namespace, method, f"/hold{query}")
    except CommandError as error:
        raise CommandError(f"{str(error).rstrip('.')}. See `{deployment.command('status')}`") from error


def print_advice(deployment: Deployment) -> None:
    """Say so if counting is known to be on hold, and what to do."""
    with suppress(CommandError):
        if hold := read(deployment)[0]:
            print(deployment.complete_commands(hold.advice()), file=sys.stderr)


def is_automatic(deployment: Deployment) -> bool:
    """Return whether a loss or another history puts counting on hold. Without replicas, assume the default."""
    counter = deployment.kube.get(named("Deployment", deployment.namespace, "counter-deployment"))
    return counter is None or _variables(counter["spec"]["template"]).get(_HOLD_AFTER_LOSS) == "true"


def describe_loss(deployment: Deployment) -> str:
    """Return a sentence for confirmation prompts, which says what happens if increments are lost."""
    if is_automatic(deployment):
        return "If increments may be lost, nothing is counted afterwards until you resume counting."
    return "If increments are lost, clients get duplicates until you raise the counters."


def replicas_that_ignore(deployment: Deployment) -> list[str]:
    """Return the names of the replicas whose release ignores a hold, including those that are starting or stopping."""
    pods = list_pods(deployment.kube, deployment.namespace, selector_of(Workload.COUNTER))
    return [pod["metadata"]["name"] for pod in pods if not _knows_hold(deployment, pod)]


def _knows_hold(deployment: Deployment, pod: Object) -> bool:
    with suppress(CommandError):  # ask the replica first, because its image may be older than its pod template
        return "hold" in replicas.status_of(deployment.kube, pod)
    return _HOLD_AFTER_LOSS in _variables(pod)


def _variables(pod: Object) -> dict[str, str | None]:
    """Return the environment variables of a pod or a pod template."""
    containers = pod["spec"]["containers"]
    return {variable["name"]: variable.get("value") for each in containers for variable in each.get("env", [])}
