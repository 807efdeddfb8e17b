"""The response of `/status`: the status of the whole system. It is built on demand, at most once per second.

The etcd members, the controller and the backup service are queried in parallel. If one of them does not answer within
half a second, its status is reported as unknown.
"""

import json
import time
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import asdict
from functools import partial
from typing import Any

from counter import __version__
from counter.coalesced_read import CoalescedRead
from counter.protocol.queries import total_query
from counter.replica import Replica
from counter.settings import Settings
from counter.status import problems
from counter.status.history import History
from counter.status.members import member_statuses
from etcd.member import MemberClient
from service import web
from service.advice import add_flags
from service.certificate_expiry import (
    MAX_NOTICE,
    Deadlines,
    ca_deadlines,
    deadlines_or_expired,
    needs_restart,
    own_deadlines,
    server_deadlines,
)

# Seconds for which a response is cached.
_MAX_AGE = 1.0

# Seconds to wait for each program's status, and for all of them together.
_CALL_TIMEOUT = 0.4
_OVERALL_TIMEOUT = 0.5


class StatusReader:
    """Builds one status response that concurrent callers share. Safe for use by many threads."""

    def __init__(self, replica: Replica, settings: Settings) -> None:
        """Start sampling the increment rate."""
        self._replica = replica
        self._settings = settings
        members = [MemberClient(endpoint, timeout=_CALL_TIMEOUT) for endpoint in settings.etcd_endpoints]
        self._members = {f"etcd-{number}": member for number, member in enumerate(members)}
        self._certificates: dict[str, Callable[[], Deadlines]] = {}  # by certificate owner
        if identity := settings.identity:
            self._certificates["this replica"] = partial(own_deadlines, identity)
            for name, member in zip(self._members, settings.etcd_endpoints, strict=True):
                self._certificates[name] = partial(server_deadlines, identity, member.host, member.port, _CALL_TIMEOUT)
        self._history = History(lambda: replica.epoch_state)
        self._history.start()
        self._threads = ThreadPoolExecutor(2 * len(members) + 3, "status")
        self._reads = CoalescedRead[bytes](lambda _: self._read(), max_age=_MAX_AGE)

    def read(self) -> Future[bytes]:
        """Start to build the response, which is JSON as described in docs/monitoring.md."""
        return self._reads.submit()

    def _read(self) -> bytes:
        deadline = time.monotonic() + _OVERALL_TIMEOUT
        member_futures = {name: self._threads.submit(member.status) for name, member in self._members.items()}
        controller_url, backup_url = self._settings.controller_status_url, self._settings.backup_status_url
        controller_future = self._threads.submit(_fetch_status, controller_url)
        backup_future = self._threads.submit(_fetch_status, backup_url)
        certificate_futures = {
            owner: self._threads.submit(deadlines_or_expired, read) for owner, read in self._certificates.items()
        }
        query = total_query("")
        totals = _result_before(deadline, self._replica.fetch(query))

        members = member_statuses({name: _result_before(deadline, future) for name, future in member_futures.items()})
        controller = _result_before(deadline, controller_future) or {}
        backup = _result_before(deadline, backup_future) or {}
        certificates = {owner: _result_before(deadline, future) for owner, future in certificate_futures.items()}
        certificates |= {"the controller": _deadlines_in(controller), "the backup service": _deadlines_in(backup)}
        log_folder = self._settings.log_folder
        hold = self._replica.hold
        troubles = [
            *([hold.advice(is_rehearsal=self._settings.is_rehearsal)] if hold else ()),
            *self._certificate_problems(certificates),
            *problems.of_replica(
                can_count=self._replica.can_count, has_read_count=totals is not None, log_folder=log_folder
            ),
            *problems.of_members(members, log_folder),
            *problems.of_counters(self._replica.epoch_state.invalid_totals, self._replica.repair_hint),
            *problems.of_room(self._replica.room.used_share),
            *problems.of_controller(controller),
            *(problems.of_backup(backup) if backup_url else ()),
            *problems.of_bucket(backup.get("offsite")),
        ]
        status = {
            "count": None if totals is None else totals[query].get("", 0),
            "epoch": self._replica.count_epoch or None,
            "hold": hold and asdict(hold),
            "troubles": [add_flags(text, {"--namespace": self._settings.namespace}) for text in troubles],
            "rates": self._history.rates(time.monotonic()),
            "room_used": round(self._replica.room.used_share, 3),
            "pod": self._settings.pod,
            "node": self._settings.node,
            "release": __version__,
            "remembers_count": bool(self._replica.epoch_state.totals),
            "replicas": _replicas_by_pod(self._history.shares()),
            "members": [asdict(member) for member in members],
            "controller": controller.get("says"),
            "backup": _backup_fields(backup) if backup_url else None,
        }
        return json.dumps(status, separators=(",", ":")).encode()

    def _certificate_problems(self, certificates: Mapping[str, Deadlines | None]) -> Iterable[str]:
        identity = self._settings.identity
        if identity is None:
            return ()
        if needs_restart(identity):
            return problems.of_changed_authorities()
        known = {owner: deadlines for owner, deadlines in certificates.items() if deadlines is not None}
        return problems.of_certificates(ca_deadlines(identity), known, time.time())


def _deadlines_in(status: Mapping[str, Any]) -> Deadlines | None:
    """Return the certificate's deadlines in the status of the controller or the backup service, or None if unknown."""
    if (expires_at := status.get("certificate_expires_at")) is None:
        return None
    # Earlier releases report only the expiry.
    return Deadlines(expires_at, status.get("certificate_due_at", expires_at - MAX_NOTICE))


def _replicas_by_pod(shares: Mapping[str, float | None]) -> list[dict[str, object]]:
    """Return the replicas sorted by pod name. `shares` has each replica's share, by receipt owner."""
    replicas: list[dict[str, object]] = []
    for owner, share in shares.items():
        _, pod, node, *_ = [*owner.split("/"), None, None]  # receipts of an earlier release have no pod or node
        replicas.append({"pod": pod, "node": node, "share": share})
    return sorted(replicas, key=lambda replica: str(replica["pod"]))


def _backup_fields(status: Mapping[str, Any]) -> dict[str, object]:
    """Return the fields of the backup service's status that clients see. They don't need the bucket URL."""
    offsite = status.get("offsite")
    return {
        "snapshot_age": status.get("snapshot_age"),
        "log_lag": status.get("log_lag"),
        "offsite": offsite and {name: offsite.get(name) for name in ("age", "problem", "read_only", "awaits_resume")},
    }


def _fetch_status(url: str) -> dict[str, Any]:
    """Return the status of the program at this URL, or {} if there is no URL. Raises WebError and ValueError."""
    return dict(json.loads(web.call(f"{url}/status", _CALL_TIMEOUT))) if url else {}


def _result_before[Answer](deadline: float, future: Future[Answer]) -> Answer | None:
    """Return the result of a future, or None if it fails or is not done by the deadline."""
    try:
        return future.result(max(deadline - time.monotonic(), 0))
    except Exception:  # after any error, the result is unknown
        return None
