"""Checks whether a namespace's ResourceQuotas allow an operation as a whole.

A dry run can't show that. It checks each change by itself, and it does not create the pods and claims of a workload.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping

from ha_counter.checks.volumes import requested_bytes
from ha_counter.config.quantities import format_bytes, in_bytes
from ha_counter.kube.cluster import Cluster, Object


def storage_to_grow(claims: Iterable[Object], size: str) -> Counter[str]:
    """Return the additional bytes that claims need to request this size, by the names of a quota's resources."""
    needed = Counter[str]()
    for claim in claims:
        growth = max(in_bytes(size) - requested_bytes(claim), 0)
        needed["requests.storage"] += growth
        needed[f"{claim['spec'].get('storageClassName')}.storageclass.storage.k8s.io/requests.storage"] += growth
    return needed


def problems(cluster: Cluster, namespace: str, needed: Mapping[str, int]) -> Iterator[str]:
    """Yield a problem for each limit that these additional bytes would exceed. Raises CommandError.

    Quotas with scopes are left out, because they may not apply. So are all quotas if the account can't list them.
    """
    for quota in cluster.list_if_permitted("v1", "ResourceQuota", namespace) or ():
        if quota["spec"].keys() & {"scopes", "scopeSelector"}:
            continue
        for resource, limit in quota["spec"].get("hard", {}).items():
            # In a quota, `ephemeral-storage` is short for `requests.ephemeral-storage`.
            if more := needed.get(resource) or needed.get(f"requests.{resource}"):
                total = in_bytes(quota.get("status", {}).get("used", {}).get(resource, "0")) + more
                if total > in_bytes(limit):
                    yield (
                        f"exceeded quota {quota['metadata']['name']} in namespace {namespace}: {resource} is {limit}, "
                        f"but must be at least {format_bytes(total)}"
                    )
