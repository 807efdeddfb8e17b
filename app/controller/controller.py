"""The controller's loop: read the record, observe, decide, write the record, act.

Two controllers may run at once, if a node that was considered lost still runs. Three rules make that safe:

- A decision is valid only if nobody has written the record since the controller read it.
- Before a controller acts, it writes something new into the record.
- It changes etcd's list of members only if the list is still as the controller has observed it.
"""

import logging
import secrets
import threading
import time
from collections.abc import Callable

from controller.decide import decide
from controller.decision import Decision, Rule
from controller.facts import Facts
from controller.kubernetes_api import KubernetesApi, UnavailableError
from controller.maintenance import Maintenance
from controller.members import Members
from controller.metrics import Metrics
from controller.observation import ObserveBackup, Observer
from controller.record import RecordError
from controller.waiting_members import WaitingMembers
from member.messages import Join
from service.advice import add_flags

_log = logging.getLogger(__name__)

# Seconds between two passes. Waiting members ask again sooner than that.
_PASS_INTERVAL = 0.5

# Additional seconds while everything is healthy and no member asks. Each observation costs all members processor time.
_IDLE_INTERVAL = 3.0


class Controller:
    """One controller. Its decisions depend on the record, on what it observes, and on what `Observer` remembers.

    Attributes:
        status: The last decision: `row` (its rule), `says` (its message) and `urgent` (whether somebody should read the
            message).
    """

    def __init__(
        self,
        name: str,
        kubernetes: KubernetesApi,
        members: Members,
        observe_backup: ObserveBackup,
        waiting_members: WaitingMembers,
        metrics: Metrics,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        """`name` must be unique among controllers."""
        self.status: dict[str, object] = {"row": "", "says": "nothing is decided yet", "urgent": False}
        self._name = name
        self._kubernetes = kubernetes
        self._members = members
        self._observer = Observer(kubernetes, members, observe_backup, clock)
        self._waiting_members = waiting_members
        self._metrics = metrics
        self._maintenance = Maintenance(members, metrics)

    def run(self, stopping: threading.Event) -> None:
        while not stopping.wait(_PASS_INTERVAL):
            if self.status["row"] == Rule.ALL_WELL:
                self._waiting_members.wait_for_report(_IDLE_INTERVAL)
            try:
                self.reconcile_once()
            except (UnavailableError, RecordError) as error:
                self._set_status("", f"nothing is decided: {error}", is_urgent=True)

    def reconcile_once(self) -> None:
        """Observe, decide and act once. Raises UnavailableError and RecordError."""
        record, config_map = self._kubernetes.read_record()
        # Reports that are older than the record may describe what the last decision has changed since.
        reports = self._waiting_members.reports()
        facts = self._observer.observe(record, reports, self._waiting_members.asking_to_stop())
        decision = decide(record, facts, secrets.token_hex(16))
        if decision.record != record or decision.has_effects:
            writer = f"{self._name} {time.time():.3f}"
            # Members must still wait for their orders. If the one that has to begin an epoch is gone, this epoch never
            # begins, and another member has to begin the next one.
            latest_reports = self._waiting_members.reports()
            if any(latest_reports.get(member) != reports[member] for member in decision.orders):
                return
            if not self._kubernetes.write_record(decision.record, config_map, writer):
                return  # another controller or a person has written the record meanwhile
        self._set_status(decision.rule, decision.message, is_urgent=decision.is_urgent)
        self._metrics.update(decision, facts)
        orders = decision.orders
        if self._change_membership(decision, facts):
            # A member that joins must know the whole list, which has just changed.
            orders = {member: order for member, order in orders.items() if not isinstance(order, Join)}
        self._act(decision)
        self._waiting_members.answer(reports, orders, str(self.status["says"]))
        self._waiting_members.allow_to_stop(
            {member: facts.kubernetes.pod_uids[member] for member in decision.allowed_to_stop}
        )
        self._maintenance.run(facts)

    def _change_membership(self, decision: Decision, facts: Facts) -> bool:
        """Make the first change that etcd accepts. Returns whether etcd's list may have changed."""
        for change in decision.changes:  # noqa: SIM110 - the calls have effects
            if self._members.change_membership(change, facts):
                return True  # the other changes were decided for the previous list
        return False

    def _act(self, decision: Decision) -> None:
        for action in decision.actions:
            _log.info("asking Kubernetes for %s", action)
            try:
                self._kubernetes.act(action)
            except UnavailableError as error:
                _log.warning("can't do %s, trying again: %s", action, error)  # the next pass decides it again

    def _set_status(self, row: str, message: str, *, is_urgent: bool) -> None:
        message = add_flags(message, {"--namespace": self._kubernetes.namespace})
        if message != self.status["says"]:
            _log.log(logging.WARNING if is_urgent else logging.INFO, "%s", message)
        self.status |= {"row": row, "says": message, "urgent": is_urgent}
