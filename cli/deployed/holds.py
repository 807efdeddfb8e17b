"""The hold of a deployment, which a replica reads and changes for the command (`HoldSwitch`)."""

import json
import sys
from contextlib import suppress
from dataclasses import dataclass
from urllib.parse import urlencode

from cli.deployed import replicas
from cli.deployment import Deployment
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Object
from ha_counter.kube.objects import list_pods, named, selector_of, variables_of
from ha_counter.names import Workload
from service.holds import Hold, HoldReason

# Only the replicas of releases that know the hold have this environment variable.
_HOLD_AFTER_LOSS = "HOLD_AFTER_LOSS"


@dataclass(frozen=True)
class Decision:
    """The last hold or resume, as the command has read it. A request that names it fails if there is a later one."""

    hold: Hold | None
    count_epoch: int
    revision: int

    @property
    def reasons(self) -> tuple[HoldReason, ...]:
        return self.hold.reasons if self.hold else ()


def read(deployment: Deployment) -> Decision:
    """Return the current decision. Raises CommandError."""
    return _parse(_call(deployment, "GET"))


def begin(deployment: Deployment, decision: Decision, reason: HoldReason) -> Decision:
    """Begin a hold with this reason, and return the new decision. Raises CommandError, as `end` does."""
    return _parse(_call(deployment, "PUT", _query(decision, reason)))


def end(deployment: Deployment, decision: Decision, reason: HoldReason | None = None) -> None:
    """End the hold with this reason, or else all holds. Raises CommandError, also if the decision is out of date."""
    _call(deployment, "DELETE", _query(decision, reason))


def _parse(body: bytes) -> Decision:
    answer, hold = json.loads(body or "{}"), None
    if "revision" not in answer:
        raise CommandError(
            "this command needs replicas of 3.1.0 or later. Upgrade the deployment, which also works on hold, or use "
            "the command of its release"
        )
    if fields := answer["hold"]:
        first, *others = map(HoldReason, [fields["reason"], *fields["other_reasons"]])
        hold = Hold(fields["since"], first, tuple(others))
    return Decision(hold, answer["count_epoch"], answer["revision"])


def _query(decision: Decision, reason: HoldReason | None = None) -> str:
    parameters = {"count_epoch": decision.count_epoch, "revision": decision.revision, "reason": reason}
    return "?" + urlencode({name: value for name, value in parameters.items() if value is not None})


def _call(deployment: Deployment, method: str, query: str = "") -> bytes:
    try:
        return replicas.call(deployment.kube, deployment.namespace, method, f"/hold{query}")
    except CommandError as error:
        raise CommandError(f"{str(error).rstrip('.')}. See `{deployment.command('status')}`") from error


def advice(deployment: Deployment, hold: Hold) -> str:
    """Return why counting is on hold, and what to do in this deployment."""
    is_rehearsal = "OFFSITE_READ_ONLY" in (_replica_variables(deployment) or {})
    return deployment.complete_commands(hold.advice(is_rehearsal=is_rehearsal))


def print_advice(deployment: Deployment) -> None:
    """Say so if counting is known to be on hold, and what to do."""
    with suppress(CommandError):
        if hold := read(deployment).hold:
            print(advice(deployment, hold), file=sys.stderr)


def is_automatic(deployment: Deployment) -> bool:
    """Return whether a loss or another history puts counting on hold. Without replicas, assume the default."""
    variables = _replica_variables(deployment)
    return variables is None or variables.get(_HOLD_AFTER_LOSS) == "true"


def _replica_variables(deployment: Deployment) -> dict[str, str | None] | None:
    """Return the environment variables of the replicas' pod template, or None if there is no Deployment."""
    counter = deployment.kube.get(named("Deployment", deployment.namespace, "counter-deployment"))
    return None if counter is None else variables_of(counter["spec"]["template"])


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
    return _HOLD_AFTER_LOSS in variables_of(pod)
