"""The rollouts of a deployment's workloads."""

from contextlib import suppress

from ha_counter.checks import rollouts
from ha_counter.errors import CommandError
from ha_counter.kube.objects import PART_OF_SELECTOR
from tools.kube.kube import Kube


def problems(kube: Kube, namespace: str) -> list[str]:
    """Return a sentence for each workload that does not run as its object says, if the cluster gives a reason."""
    sentences: list[str] = []
    for workload_namespace in (namespace, f"{namespace}-nfs"):
        with suppress(CommandError):  # the user may have no access to this namespace
            sentences += rollouts.problems(kube, workload_namespace, PART_OF_SELECTOR)
    return sentences
