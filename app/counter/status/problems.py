"""Messages that describe the system's problems, and tell operators what to do.

Each message is one problem with its advice, and gets one line on the status page. `log_folder` is empty on Kubernetes.
Under `ha-counter run`, which has no pods and no controller, it is the folder with the programs' logs.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from shlex import quote
from typing import Any

from counter.status.members import MemberStatus
from service.certificate_expiry import Deadlines

# Report a problem if the backup journal lags by more than this many seconds. One or two are normal.
_MAX_LAG = 10.0

# Report a problem if the copy in the bucket is older than this many seconds. Three are normal. The alert
# OffsiteCopyTooOld uses the same threshold.
_MAX_OFFSITE_AGE = 60.0

# Report a problem if more than this fraction of the capacity is used. The alert RoomFillsUp uses the same threshold.
_MAX_ROOM_SHARE = 0.8


def of_replica(*, can_count: bool, has_read_count: bool, log_folder: str = "") -> Iterator[str]:
    """Report if this replica can't count, or if etcd is slow. An increment waits longer for etcd than `/status`."""
    if not can_count:
        advice = (
            f"If this persists, see the logs in `{log_folder}`."
            if log_folder
            else "If this persists, `kubectl logs deployment/etcd-controller` says how to repair etcd. "
            "Don't restart the replicas until then, because they remember the count."
        )
        yield f"This replica can't count: etcd does not answer, is full, or is still being restored. {advice}"
    elif not has_read_count:
        yield "etcd did not return the count in time."


def of_members(members: Sequence[MemberStatus], log_folder: str = "") -> Iterator[str]:
    """Report the members that did not answer, or else those that don't vote. A slow member may still vote."""
    if unreachable := [member.name for member in members if member.votes is None]:
        logs = (quote(f"{log_folder}/{name.replace('-', '')}.log") for name in unreachable)  # etcd-0 has etcd0.log
        command = f"tail {' '.join(logs)}" if log_folder else f"kubectl describe pod {' '.join(unreachable)}"
        yield f"{', '.join(unreachable)} did not answer in time. If this persists, see `{command}`."
    elif not_voting := [member.name for member in members if not member.votes]:
        names, verb = ", ".join(not_voting), "is" if len(not_voting) == 1 else "are"
        yield f"{names} {verb} catching up: {len(members) - len(not_voting)} of {len(members)} members vote."


def of_counters(invalid_totals: Collection[str], repair_hint: Callable[[str], str]) -> Iterator[str]:
    """Explain how to repair invalid totals, for at most three counters."""
    return map(repair_hint, sorted(invalid_totals)[:3])


def of_room(used_share: float) -> Iterator[str]:
    """Report if the capacity for idempotency keys and counters is used up, or nearly so."""
    if used_share > _MAX_ROOM_SHARE:
        consequence = "Requests that add more get 429" if used_share > 1 else "At 100 %, requests that add more get 429"
        yield (
            f"Idempotency keys and counters use {100 * used_share:.0f} % of their capacity. {consequence}. "
            "docs/alerts.md#roomfillsup says how to free capacity, or to add more."
        )


def of_changed_authorities() -> Iterator[str]:
    """Report that an issuer has replaced `ca.crt` in place."""
    yield (
        "The CA certificates in ca.crt have changed, but pods read them only when they start. "
        "When all Secrets have the new ca.crt, run "
        "`kubectl rollout restart statefulset,deployment --selector=app.kubernetes.io/part-of=ha-counter`."
    )


def of_certificates(authorities: Deadlines, by_owner: Mapping[str, Deadlines], now: float) -> Iterator[str]:
    """Report certificates that have expired, or are due for renewal. The alert CertificateEnds uses the same times."""
    expiring = {owner: deadlines.expires_at for owner, deadlines in by_owner.items() if deadlines.due_at < now}
    if expired := [owner for owner, expiry in expiring.items() if expiry < now]:
        yield (
            f"Certificates have expired for {', '.join(expired)}. "
            "Renew them with `pulumi up`, or with your own issuer. "
            "Don't restart any pod until then, because a restarted pod could not reconnect."
        )
    elif authorities.due_at < now:
        yield (
            f"The CA certificate expires on {_day(authorities.expires_at)}. Replace the CA before then. "
            "Run `pulumi up` three times, or use your own issuer, as described in docs/security.md#certificates."
        )
    elif expiring:
        first_day = _day(min(expiring.values()))
        yield (
            f"Certificates expire soon for {', '.join(expiring)}. The first expires on {first_day}. "
            "Renew them before then with `pulumi up`, or with your own issuer."
        )


def _day(timestamp: float) -> str:
    return f"{datetime.fromtimestamp(timestamp, UTC):%Y-%m-%d}"


def of_controller(status: Mapping[str, Any]) -> Iterator[str]:
    """Quote the controller if its message is urgent."""
    if status.get("urgent"):
        yield f"The controller says: {str(status['says']).rstrip('.')}."


def of_backup(status: Mapping[str, Any]) -> Iterator[str]:
    """Report if the backup service does not answer, or if its journal is interrupted or lagging.

    If all members and replicas were lost now, the changes that the journal lacks would be lost, too.
    """
    if not status:
        yield (
            "The backup service did not answer in time. If this persists, see "
            "`kubectl describe pod --selector=app.kubernetes.io/name=etcd-backup`."
        )
    elif status.get("problem"):
        yield f"The backup journal is interrupted: {str(status['problem']).rstrip('.')}."
    elif (status.get("log_lag") or 0) > _MAX_LAG:
        yield (
            f"The backup journal is more than {_MAX_LAG:.0f} seconds behind. "
            "If this persists, see `kubectl logs deployment/etcd-backup`."
        )


def of_bucket(offsite: Mapping[str, Any] | None) -> Iterator[str]:
    """Report if the backup service can't use its bucket, or if the copy there is old.

    `offsite` is None if there is no bucket.
    """
    if offsite is None:
        return
    age, problem = offsite["age"], offsite["problem"]
    if problem or (age or 0) > _MAX_OFFSITE_AGE:
        state = "has not been updated since the backup service started" if age is None else f"is {_duration(age)} old"
        reason = str(problem).rstrip(".") if problem else "uploads are slow. See `kubectl logs deployment/etcd-backup`"
        yield f"The copy in the bucket {state}: {reason}."


def _duration(seconds: float) -> str:
    if seconds < 120:
        return f"{seconds:.0f} s"
    return f"{seconds / 60:.0f} minutes" if seconds < 2 * 3600 else f"{seconds / 3600:.0f} hours"
