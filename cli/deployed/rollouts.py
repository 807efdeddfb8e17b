"""The rollouts of a deployment's workloads."""

from contextlib import suppress

from ha_counter.checks import rollouts
from ha_counter.errors import CommandError
from ha_counter.kube.objects import PART_OF_SELECTOR
from tools.kube.kube import Kube


def problems(kube: Kube, namespace: str) -> list[str]:
    """Return a message for each workload that is not fully rolled out, if Kubernetes reports a reason."""
    sentences: list[str] = []
    for workload_namespace in (namespace, f"{namespace}-nfs"):
        with suppress(CommandError):  # the user may have no access to this namespace
            sentences += rollouts.problems(kube, workload_namespace, PART_OF_SELECTOR)
    return sentences
