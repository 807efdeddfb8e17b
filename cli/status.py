"""`status`: print any problems that the status page or Kubernetes reports, and then a short summary of each part."""

import json
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from backup.commands import describe_bucket
from cli import lost_nodes, placement
from cli.deployed import cluster_record, replicas, rollouts, totals
from cli.deployed.losses import format_total
from cli.deployed.totals import Totals
from cli.deployment import Deployment
from ha_counter.checks import growth_advice, scaling
from ha_counter.config.bucket import REHEARSAL_NOTICE
from ha_counter.errors import CommandError

# Show the totals of at most this many named counters, because they share one line.
_MAX_LISTED = 3


def status_lines(status: dict[str, Any], stored: Totals) -> Iterator[str]:
    """Yield lines that describe a replica's `/status` (see docs/monitoring.md), and the first counters' totals."""
    count = "not known" if status["count"] is None else f"{status['count']:,}"
    rate = f", {status['rates'][-1][1]:,.0f} per second across all counters" if status["rates"] else ""
    offsite = (status["backup"] or {}).get("offsite")
    if offsite and offsite["read_only"]:
        yield REHEARSAL_NOTICE
    yield "\n".join(status["troubles"]) or "All is well"
    yield f"Count     {count}{rate}, count epoch {status['epoch'] or 'not known'}"
    if stored.named_counters or stored.problem:
        yield f"Counters  {stored.problem or _describe_named(stored)}"
    yield f"Replicas  {', '.join(_describe_replica(replica) for replica in status['replicas'])}"
    yield f"Members   {', '.join(_describe_member(member) for member in status['members'])}"
    yield f"Backup    {_describe_backup(status['backup'])}"
    if offsite:
        yield f"Bucket    {describe_bucket(offsite)}"
    yield f"Release   {status['release']}"


def _describe_named(stored: Totals) -> str:
    names = [name for name in stored.by_name if name][:_MAX_LISTED]
    listed = "; ".join(f"{name} {format_total(stored.of(name))}" for name in names)
    more = stored.named_counters - len(names)
    return f"{listed}; and {more:,} more" if more else listed


def _describe_replica(replica: dict[str, Any]) -> str:
    pod = (replica["pod"] or "name not known yet").removeprefix("counter-deployment-")
    return pod if replica["share"] is None else f"{pod} {replica['share']:.0%}"


def _describe_member(member: dict[str, Any]) -> str:
    if member["revision"] is None:
        return f"{member['name']} does not answer"
    return f"{member['name']} {'leads' if member['leads'] else 'ready' if member['votes'] else 'catches up'}"


def _describe_backup(backup: dict[str, Any] | None) -> str:
    if backup is None:
        return "none"
    age, lag = backup["snapshot_age"], backup["log_lag"]
    snapshot = "no verified snapshot is known" if age is None else f"verified snapshot {age:,.0f} s old"
    return snapshot if lag is None else f"{snapshot}, journal {lag:.1f} s behind"


def print_status(deployment: Deployment, output_format: str = "table") -> int:
    """Print the status. Return the exit code: 0 if there are no problems, else 1."""
    problems = [
        *_scaling_problems(deployment),
        *growth_advice.missing_stateful_sets(deployment.kube, deployment.namespace),
        *growth_advice.unfinished_growth(deployment.kube, deployment.namespace, deployment.flags_for),
        *rollouts.problems(deployment.kube, deployment.namespace),
        *lost_nodes.problems(deployment),
        *placement.problems(deployment),
    ]
    try:
        status = replicas.status(deployment.kube, deployment.namespace)
    except CommandError as error:
        raise CommandError("\n".join([str(error), *_controller_message(deployment), *problems])) from error
    status["troubles"] = [*map(deployment.complete_commands, status["troubles"]), *problems]
    offsite = (status["backup"] or {}).get("offsite")
    if offsite and offsite["problem"]:
        offsite["problem"] = deployment.complete_commands(offsite["problem"])
    stored = _first_totals(deployment, status)
    status["named_counters"] = stored.named_counters if stored.is_known else None
    print(json.dumps(status) if output_format == "json" else "\n".join(status_lines(status, stored)))
    return 1 if status["troubles"] else 0


def _scaling_problems(deployment: Deployment) -> list[str]:
    with suppress(CommandError):  # the user may lack permission to read StatefulSets
        return scaling.problems(deployment.kube, deployment.namespace, deployment.flags)
    return []


def _controller_message(deployment: Deployment) -> Iterator[str]:
    """Yield the controller's last decision, if the controller is reachable.

    When no replica answers, this decision is the only explanation of what the deployment is waiting for.
    """
    with suppress(CommandError):
        yield f"The controller says: {cluster_record.controller_status(deployment)['says']}"


def _first_totals(deployment: Deployment, status: dict[str, Any]) -> Totals:
    """Return the first counters' totals. Query only the leader, because an unreachable member would cause a delay."""
    leader = next((member["name"] for member in status["members"] if member["leads"]), None)
    if leader is None:
        return Totals({}, is_known=False, problem="not known")
    try:  # read one extra total, because the first may belong to the unnamed counter
        return totals.read_stored(deployment.kube, deployment.namespace, limit=_MAX_LISTED + 1, member=leader)
    except CommandError as error:
        return Totals({}, is_known=False, problem=f"not known: {error}")
