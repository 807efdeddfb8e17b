"""Reads the current value (the total) of each counter in a deployment, such as `{"": 7, "orders": 300}`.

The name "" is the counter without a name. The totals are read with etcdctl in an etcd pod, because the HTTP interface
may require a token.

Commands also run during outages, so they must tell a counter that is at 0 from one that could not be read. If etcd
answers and has no `invoices`, that total is 0. If etcd does not answer, it is "unknown". If etcd has something that is
not a whole number, it is "invalid".
"""

import base64
import json
import sys
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Literal

from cli.deployed import replicas
from etcd import keys
from ha_counter.errors import CommandError
from tools.kube.kube import Kube
from tools.kube.pod_http import first_pod, pods_of

Total = int | Literal["invalid", "unknown"]

# The number of totals to read with one command. etcdctl shares the member's memory limit.
_PAGE_SIZE = 50_000

# Seconds that etcd gets for one page.
_TIMEOUT = 30


@dataclass(frozen=True)
class Totals:
    """The totals of a deployment or a snapshot, as far as they are known.

    Attributes:
        by_name: The totals, sorted by their counters' names. A total is None if it is invalid.
        omitted: The number of additional counters that were not read because of a limit.
        is_known: Whether all counters are accounted for. If not, a counter missing from `by_name` has an unknown total.
        problem: A sentence that says what could not be read, or "".
    """

    by_name: Mapping[str, int | None]
    omitted: int = 0
    is_known: bool = True
    problem: str = ""

    @property
    def named_counters(self) -> int:
        return len(self.by_name.keys() - {""}) + self.omitted

    def of(self, name: str) -> Total:
        """Return a counter's total. Use this only if `omitted` is 0, because an omitted counter seems to be at 0."""
        if name not in self.by_name:
            return 0 if self.is_known else "unknown"
        total = self.by_name[name]
        return "invalid" if total is None else total


def read(kube: Kube, namespace: str, limit: int = 0) -> Totals:
    """Return the totals, as far as etcd and the replicas can report them. A nonzero `limit` caps their number."""
    count = replicas.count(kube, namespace)
    try:
        stored = read_stored(kube, namespace, limit=limit)
    except CommandError as error:
        if count is None:
            return Totals(
                {}, is_known=False, problem=f"Could not read the totals from the replicas or from etcd: {error}."
            )
        return Totals({"": count}, is_known=False, problem=f"The named counters can't be read: {error}.")
    if count is None and stored.of("") != "invalid" and pods_of(kube, namespace, "counter"):
        problem = "The replicas don't answer, and may remember higher totals than etcd has."
        return replace(stored, is_known=bool(stored.by_name), problem=problem)
    return stored


def read_stored(kube: Kube, namespace: str, prefix: str = "", limit: int = 0, member: str = "") -> Totals:
    """Return etcd's totals for the names with this prefix. A limit of 0 means no limit. Raises CommandError."""
    return read_range(kube, namespace, *range_of(prefix), limit, member)


def read_range(kube: Kube, namespace: str, start: str, end: str, limit: int = 0, member: str = "") -> Totals:
    """Return the totals from the etcd key `start` up to, but excluding, `end`. Raises CommandError."""
    options = [f"--limit={limit or _PAGE_SIZE}", f"--command-timeout={_TIMEOUT}s"]
    by_name: dict[str, int | None] = {}
    while True:
        answer = etcdctl(kube, namespace, "get", *options, start, end, member=member)
        if not by_name:
            count = answer.get("count", 0)
            options.append(f"--rev={answer['header']['revision']}")
        by_name |= totals_in(answer, "kvs")
        if limit or not answer.get("more"):
            return Totals(by_name, omitted=count - len(by_name))
        # Read the last key again. Skipping it takes a trailing zero byte, which etcdctl's arguments can't hold.
        start = key_of(next(reversed(by_name)))


def key_of(name: str) -> str:
    return keys.TOTAL_PREFIX.decode() + name


def range_of(prefix: str) -> tuple[str, str]:
    """Return the start and the end of the etcd keys of all counters whose names have this prefix."""
    return key_of(prefix), key_of(prefix) + chr(sys.maxunicode)


def etcdctl(kube: Kube, namespace: str, *words: str, member: str = "") -> Any:  # noqa: ANN401 - any JSON value
    """Run etcdctl in the pod `member`, by default a ready member, and return its JSON output. Raises CommandError."""
    member = member or first_pod(kube, namespace, "etcd")["metadata"]["name"]
    return json.loads(kube.execute(namespace, member, "etcd", ["etcdctl", "--write-out=json", *words]))


def totals_in(answer: Mapping[str, Any], field: str) -> dict[str, int | None]:
    """Return the totals in a field of etcdctl's output, by name. A total is None if it is invalid."""
    return {
        keys.counter_name(base64.b64decode(pair["key"])): keys.parse_total(base64.b64decode(pair.get("value", "")))
        for pair in answer.get(field, [])
    }
