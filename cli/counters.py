"""`counters` and `delete`: list the counters, and delete them. Both use etcdctl, because the replicas can't delete."""

import json
import math
from collections.abc import Sequence
from functools import partial
from itertools import batched, groupby
from typing import Any

from cli.deployed.losses import describe_with_prefix, format_name, format_total
from cli.deployed.totals import Totals, etcdctl, key_of, read_range, read_stored, totals_in
from cli.deployment import Deployment
from ha_counter.errors import CommandError
from tools.confirmation import confirm
from tools.steps import Steps
from tools.waiting import wait_for

# The number of counters to delete at once. etcd loads all keys that one request deletes. If that exhausts a member's
# memory, it happens again at each start, when the member replays its Raft log.
_BATCH_SIZE = 5000

# A deleted counter takes twice its space until etcd compacts its history, so deletions pause above this share of
# etcd's quota. The capacity and its reserve take up to 75 %, and the expiry of idempotency keys may need 15 % more.
_MAX_QUOTA_SHARE = 0.8

# Waiting frees nothing if live data take that much. So deletions may always use this share of what was free before.
_USABLE_FREE_SHARE = 0.25

# Seconds to wait for free space. etcd compacts a deletion five to ten minutes later.
_COMPACTION_TIMEOUT = 900.0


def print_counters(deployment: Deployment, prefix: str, output_format: str) -> None:
    """Print the counters whose names begin with the prefix. An invalid total is null in JSON, otherwise "invalid"."""
    totals = read_stored(deployment.kube, deployment.namespace, prefix)
    if output_format == "json":
        print(json.dumps({"counters": [{"name": name, "value": total} for name, total in totals.by_name.items()]}))
        return
    rows = [("name", "total"), *((format_name(name), format_total(totals.of(name))) for name in totals.by_name)]
    name_width, total_width = (max(map(len, column)) for column in zip(*rows, strict=True))
    for name, total in rows:
        print(f"{name:<{name_width}}  {total:>{total_width}}")


def delete(deployment: Deployment, name: str, yes: bool) -> None:
    """Delete a counter, if the user agrees. Raises CommandError if there is no such counter."""
    kube, namespace = deployment.kube, deployment.namespace
    _reject_empty(name)
    totals = Totals(totals_in(etcdctl(kube, namespace, "get", key_of(name)), "kvs"))
    if not totals.by_name:
        raise CommandError(
            f"there is no counter {name!r} in {deployment.location}: `{deployment.command('counters')}` lists them"
        )
    confirm(
        f"This deletes the counter {name} in {deployment.location}. Its total is {format_total(totals.of(name))} now. "
        "If it is incremented again, it restarts at 1, and returns duplicate values.",
        yes,
    )
    # Report the total at the time of deletion, because clients may have incremented it during the confirmation prompt.
    deleted = Totals(totals_in(etcdctl(kube, namespace, "del", "--prev-kv", key_of(name)), "prev_kvs"))
    total = f"its total was {format_total(deleted.of(name))}"
    if not deleted.by_name:
        total = "it had already been deleted by someone else"
    print(f"deleted {name} in {deployment.location}: {total}")


def delete_with_prefix(deployment: Deployment, prefix: str, yes: bool) -> None:
    """Delete all counters whose names begin with a prefix, if the user agrees. Raises CommandError if none does."""
    kube, namespace = deployment.kube, deployment.namespace
    _reject_empty(prefix)
    reading, deleting = "find the counters", "delete the counters"
    with Steps([reading]).shown() as steps, steps.step(reading):
        totals = read_stored(kube, namespace, prefix)
    if not totals.by_name:
        raise CommandError(
            f"no counter's name begins with {prefix!r} in {deployment.location}: "
            f"`{deployment.command('counters')}` lists them"
        )
    names = [*totals.by_name]
    confirm(
        f"This deletes all {len(names):,} counters whose names begin with {prefix!r} in {deployment.location}:\n"
        f"{describe_with_prefix(totals, prefix)}\n"
        "If one is incremented again, it restarts at 1, and returns duplicate values.",
        yes,
    )
    deleted, used_before = 0, _quota_share(_member_status(deployment))
    max_share = max(_MAX_QUOTA_SHARE, used_before + _USABLE_FREE_SHARE * (1 - used_before))
    with Steps([deleting]).shown() as steps, steps.step(deleting) as report:
        for batch in batched(names, _BATCH_SIZE, strict=False):
            progress = f"{deleted:,} of {len(names):,}"
            if not _may_delete_more(deployment, max_share):
                report(f"{progress}, waiting up to ten minutes for etcd to free their space")
                description = f"free space in etcd's database. {progress} counters are deleted. Run the command again"
                wait_for(description, partial(_may_delete_more, deployment, max_share), _COMPACTION_TIMEOUT)
            report(progress)
            deleted += _delete_batch(deployment, batch)
    print(f"deleted the counters with the prefix {prefix!r} in {deployment.location}: {deleted:,} in all")


def _may_delete_more(deployment: Deployment, max_share: float) -> bool:
    """Return whether deletions may continue. Once the database is full, counting has stopped, and waits for them."""
    status = _member_status(deployment)
    is_full = _quota_share(status) >= 1 or any("NOSPACE" in error for error in status.get("errors", []))
    return is_full or _quota_share(status) < max_share


def _member_status(deployment: Deployment) -> dict[str, Any]:
    return dict(etcdctl(deployment.kube, deployment.namespace, "endpoint", "status")[0]["Status"])


def _quota_share(status: dict[str, Any]) -> float:
    """Return the share of etcd's quota that is in use. Before version 3.6, etcd does not report its quota."""
    return float(status["dbSizeInUse"] / status.get("dbSizeQuota", math.inf))


def _delete_batch(deployment: Deployment, sorted_names: Sequence[str]) -> int:
    """Delete these counters, but none that was created between them since they were read. Return how many existed."""
    kube, namespace = deployment.kube, deployment.namespace
    current = read_range(kube, namespace, *_range_around(sorted_names))
    runs = [[*run] for is_confirmed, run in groupby(current.by_name, set(sorted_names).__contains__) if is_confirmed]
    # Without --range, etcdctl waits for two seconds, so that the user can cancel the deletion.
    return sum(etcdctl(kube, namespace, "del", "--range", *_range_around(run)).get("deleted", 0) for run in runs)


def _range_around(sorted_names: Sequence[str]) -> tuple[str, str]:
    """Return the smallest range of etcd keys that has these counters."""
    # A range excludes its end. The end "a " includes "a", but not "a-1", because a space sorts first.
    return key_of(sorted_names[0]), key_of(sorted_names[-1]) + " "


def _reject_empty(name: str) -> None:
    if not name:
        raise CommandError("NAME is empty: it must be a counter's name, as `ha-counter counters` lists it")
