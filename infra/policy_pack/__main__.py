"""Policies for every workload, in addition to the Pod Security Standards that Kubernetes enforces.

Pulumi checks them with `pulumi up --policy-pack infra/policy_pack`.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from pulumi_policy import EnforcementLevel, PolicyPack, ReportViolation, StackValidationArgs, StackValidationPolicy

# Images that are loaded directly into nodes have no digest, because they were never pushed to a registry. Their tag is
# a prefix of the image ID, so it also changes with the content.
_CONTENT_REFERENCE = re.compile(r"@sha256:[0-9a-f]{64}$|^ha-counter-[a-z]+:[0-9a-f]{16}$")

# The only workload that needs the Kubernetes API. It reads and deletes the members' pods and claims, and scales their
# StatefulSet. Its Role names each of these objects.
_CONTROLLER = "etcd-controller"


@dataclass(frozen=True)
class Workload:
    """A Deployment or a StatefulSet: its name, its spec, and the selectors of all PodDisruptionBudgets."""

    name: str
    spec: Mapping[str, Any]
    budgets: Sequence[Mapping[str, str]]

    @property
    def pod(self) -> Mapping[str, Any]:
        """The workload's pod spec."""
        pod: Mapping[str, Any] = self.spec["template"]["spec"]
        return pod


def _image_by_digest(workload: Workload) -> Iterator[str]:
    """Images are pinned by digest, so that the tested image is the one that runs, and a change triggers a rollout."""
    for container in workload.pod["containers"]:
        if not _CONTENT_REFERENCE.search(container["image"]):
            yield f"container {container['name']}: image {container['image']} has no digest"


def _read_only_root(workload: Workload) -> Iterator[str]:
    """A container writes to its volumes only."""
    for container in workload.pod["containers"]:
        if not (container.get("securityContext") or {}).get("readOnlyRootFilesystem"):
            yield f"container {container['name']}: readOnlyRootFilesystem is not true"


def _requests_and_limits(workload: Workload) -> Iterator[str]:
    """A container has requests and limits for CPU, memory and ephemeral storage."""
    for container in workload.pod["containers"]:
        for kind in ("requests", "limits"):
            quantities = (container.get("resources") or {}).get(kind) or {}
            for quantity in {"cpu", "memory", "ephemeral-storage"} - quantities.keys():
                yield f"container {container['name']}: {quantity} is not among its {kind}"


def _probes(workload: Workload) -> Iterator[str]:
    """A container has a readiness probe and a liveness probe."""
    for container in workload.pod["containers"]:
        for probe in ("readinessProbe", "livenessProbe"):
            if not container.get(probe):
                yield f"container {container['name']}: no {probe}"


def _no_account(workload: Workload) -> Iterator[str]:
    """Only the controller's pods mount a token for the Kubernetes API."""
    if workload.pod.get("automountServiceAccountToken") is not False and workload.name != _CONTROLLER:
        yield "automountServiceAccountToken is not false"


def _spread(workload: Workload) -> Iterator[str]:
    """Pods of a workload are spread over the nodes."""
    if workload.spec.get("replicas", 1) > 1 and not workload.pod.get("topologySpreadConstraints"):
        yield "no topologySpreadConstraints"


def _disruption_budget(workload: Workload) -> Iterator[str]:
    """Pods of a workload are evicted one at a time."""
    labels = workload.spec["template"]["metadata"]["labels"]
    if workload.spec.get("replicas", 1) > 1 and not any(each.items() <= labels.items() for each in workload.budgets):
        yield "no PodDisruptionBudget"


POLICIES: Mapping[str, Callable[[Workload], Iterator[str]]] = {
    "image-by-digest": _image_by_digest,
    "read-only-root": _read_only_root,
    "requests-and-limits": _requests_and_limits,
    "probes": _probes,
    "no-account": _no_account,
    "spread": _spread,
    "disruption-budget": _disruption_budget,
}


def workloads(resources: Sequence[tuple[str, str, Mapping[str, Any]]]) -> Iterator[Workload]:
    """Yield the workloads among the resources. Each resource is a tuple of its type, name and inputs."""
    budgets = [
        inputs["spec"]["selector"]["matchLabels"]
        for type_, _, inputs in resources
        if type_ == "kubernetes:policy/v1:PodDisruptionBudget"
    ]
    for type_, name, inputs in resources:
        if type_ in ("kubernetes:apps/v1:Deployment", "kubernetes:apps/v1:StatefulSet"):
            yield Workload(name, inputs["spec"], budgets)


def _policy(name: str, find_violations: Callable[[Workload], Iterator[str]]) -> StackValidationPolicy:
    def validate(args: StackValidationArgs, report: ReportViolation) -> None:
        for workload in workloads([(each.resource_type, each.name, each.props) for each in args.resources]):
            for violation in find_violations(workload):
                report(f"{workload.name}: {violation}", None)

    return StackValidationPolicy(name, find_violations.__doc__ or "", validate)


PolicyPack(
    "ha-counter",
    [_policy(name, find) for name, find in POLICIES.items()],
    enforcement_level=EnforcementLevel.MANDATORY,
)
