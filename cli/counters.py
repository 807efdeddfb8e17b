"""`counters` and `delete`: list the counters, and delete them. Both use etcdctl, because the replicas can't delete."""

import json
from collections.abc import Iterator, Sequence
from itertools import pairwise

from cli.deployed.losses import describe_totals, format_name, format_total
from cli.deployed.totals import Totals, etcdctl, key_of, range_of, read_stored, totals_in
from cli.deployment import Deployment
from ha_counter.errors import CommandError
from tools.confirmation import confirm
from tools.steps import Steps

# The number of counters to delete at once. etcd loads all keys that one request deletes. If that exhausts a member's
# memory, it happens again at each start, when the member replays its Raft log.
_BATCH_SIZE = 5000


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
    confirm(
        f"This deletes all counters whose names begin with {prefix!r} in {deployment.location}:\n"
        f"{describe_totals(totals)}\nIf one is incremented again, it restarts at 1, and returns duplicate values.",
        yes,
    )
    deleted = 0
    with Steps([deleting]).shown() as steps, steps.step(deleting) as report:
        for start, end in _batch_ranges(prefix, [*totals.by_name]):
            # Without --range, etcdctl waits for two seconds, so that the user can cancel the deletion.
            deleted += etcdctl(kube, namespace, "del", "--range", start, end).get("deleted", 0)
            report(f"{deleted:,} of {len(totals.by_name):,}")
    print(f"deleted the counters with the prefix {prefix!r} in {deployment.location}: {deleted:,} in all")


def _batch_ranges(prefix: str, sorted_names: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Split a prefix's range of etcd keys into ranges that each have at most _BATCH_SIZE of these counters."""
    start, end = range_of(prefix)
    cuts = map(key_of, sorted_names[_BATCH_SIZE::_BATCH_SIZE])
    return pairwise([start, *cuts, end])


def _reject_empty(name: str) -> None:
    if not name:
        raise CommandError("NAME is empty: it must be a counter's name, as `ha-counter counters` lists it")
