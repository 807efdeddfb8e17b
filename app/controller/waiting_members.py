"""Members that wait for the controller: for an order before they start, or for permission to stop."""

import threading
from collections.abc import Mapping
from concurrent.futures import Future

from member.messages import CONTROLLER_TIMEOUT, Order, Report, Wait

# The longest time for which a member's request is held open, in seconds. The member then has to retry. This must be
# less than CONTROLLER_TIMEOUT, after which the member would act as if there were no controller.
_MAX_WAIT = CONTROLLER_TIMEOUT / 2


class _PendingRequests[Request, Answer]:
    """The members' pending requests of one kind, at most one per member. Thread-safe."""

    def __init__(self, changed: threading.Condition) -> None:
        """`changed` is notified whenever a request arrives."""
        self._changed = changed
        self._pending: dict[int, tuple[Request, Future[Answer | None]]] = {}

    def ask(self, member: int, request: Request) -> Answer | None:
        """Wait for the answer. Returns None on timeout, or if the member has sent a newer request."""
        waiting = request, Future[Answer | None]()
        with self._changed:
            if previous := self._pending.get(member):
                previous[1].set_result(None)
            self._pending[member] = waiting
            self._changed.notify_all()
        try:
            return waiting[1].result(_MAX_WAIT)
        except TimeoutError:
            with self._changed:
                if self._pending.get(member) is waiting:
                    del self._pending[member]
            return None

    def pending(self) -> dict[int, Request]:
        """Return the unanswered requests, by member."""
        with self._changed:
            return {member: request for member, (request, _) in self._pending.items()}

    def answer(self, requests: Mapping[int, Request], answers: Mapping[int, Answer]) -> None:
        """Answer these requests. A request is skipped if its member has sent a different request since."""
        with self._changed:
            for member, request in requests.items():
                if member in self._pending and self._pending[member][0] == request:
                    self._pending.pop(member)[1].set_result(answers[member])


class WaitingMembers:
    """All members that are waiting for the controller. Thread-safe."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._starts = _PendingRequests[Report, Order](self._changed)
        self._stops = _PendingRequests[str, bool](self._changed)

    def wait_for_report(self, timeout: float) -> None:
        """Wait until a member has a pending request, but at most `timeout` seconds."""
        with self._changed:
            self._changed.wait_for(lambda: self._starts.pending() or self._stops.pending(), timeout)

    def wait_for_order(self, report: Report) -> Order | None:
        """Wait for the controller's order. Returns None on timeout, or if the member has sent a newer report."""
        return self._starts.ask(report.member, report)

    def reports(self) -> dict[int, Report]:
        """Return the reports of the members that wait for an order, by member."""
        return self._starts.pending()

    def answer(self, reports: Mapping[int, Report], orders: Mapping[int, Order], reason: str) -> None:
        """Answer these reports with an order or a reason to wait, unless a member has sent another report since."""
        self._starts.answer(reports, {member: orders.get(member, Wait(reason)) for member in reports})

    def wait_for_permission(self, member: int, pod_uid: str) -> bool:
        """Wait for permission to stop. Returns False if none was given in time, so the member has to retry."""
        return self._stops.ask(member, pod_uid) is True

    def asking_to_stop(self) -> dict[int, str]:
        """Return the UIDs of the pods that ask whether they may stop, by member."""
        return self._stops.pending()

    def allow_to_stop(self, pod_uids: Mapping[int, str]) -> None:
        """Allow these pods to stop, if their requests are still pending."""
        self._stops.answer(pod_uids, dict.fromkeys(pod_uids, True))
