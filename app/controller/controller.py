"""The controller's loop: read the record, observe, decide, write the record, act.

Two controllers may run at once, if a node that was considered lost still runs. Three rules make that safe:

- A decision is valid only if nobody has written the record since the controller read it.
- Before a controller acts, it always modifies the record, which invalidates the other controller's pending decision.
- A controller changes etcd's member list only if the list has not changed since the controller observed it.
"""

import logging
import secrets
import threading
import time
from collections.abc import Callable
from dataclasses import replace

from controller import member_states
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

# Interval between reconciliation passes, in seconds. Waiting members resend their reports sooner than that.
_PASS_INTERVAL = 0.5

# Extra delay between passes, in seconds, while everything is healthy and no member is waiting. Each observation costs
# CPU time on all members.
_IDLE_INTERVAL = 3.0


class Controller:
    """One controller. Its decisions depend on the record, on what it observes, and on what `Observer` remembers.

    Attributes:
        status: The last decision: `row` (its rule), `says` (its message), `urgent` (whether the message needs an
            operator's attention) and `lacks_only_space`. While the controller can decide, it also has `survivors` and
            `unreachable` (see `member_states`).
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
        # Read the reports after the record. An older report may describe a state that the last decision has changed.
        reports = self._waiting_members.reports()
        facts = self._observer.observe(record, reports, self._waiting_members.asking_to_stop())
        facts = replace(facts, diverged_cluster_id=self._maintenance.revision_check.diverged_cluster_id)
        decision = decide(record, facts, secrets.token_hex(16))
        if decision.record != record or decision.has_effects:
            writer = f"{self._name} {time.time():.3f}"
            # Abandon the decision if a member is no longer waiting for its order. Otherwise, the record could name an
            # epoch whose seed is gone. That epoch would never begin, and another member would have to begin the next.
            latest_reports = self._waiting_members.reports()
            if any(latest_reports.get(member) != reports[member] for member in decision.orders):
                return
            if not self._kubernetes.write_record(decision.record, config_map, writer):
                return  # another controller or a person has written the record meanwhile
        self._set_status(
            decision.rule,
            decision.message,
            is_urgent=decision.is_urgent,
            lacks_only_space=decision.lacks_only_space,
            survivors=member_states.survivors(record, facts),
            unreachable=member_states.unreachable(record, facts),
        )
        self._metrics.update(decision, facts)
        orders = decision.orders
        if self._change_membership(decision, facts):
            # Drop the Join orders, because they contain the member list, which has just changed.
            orders = {member: order for member, order in orders.items() if not isinstance(order, Join)}
        self._act(decision)
        self._waiting_members.answer(reports, orders, str(self.status["says"]))
        self._waiting_members.allow_to_stop(
            {member: facts.kubernetes.pod_uids[member] for member in decision.allowed_to_stop}
        )
        self._maintenance.run(facts)

    def _change_membership(self, decision: Decision, facts: Facts) -> bool:
        """Apply the first membership change that etcd accepts. Returns whether the member list may have changed."""
        for change in decision.changes:  # noqa: SIM110 - the calls have effects
            if self._members.change_membership(change, facts):
                return True  # the remaining changes are based on the previous member list
        return False

    def _act(self, decision: Decision) -> None:
        for action in decision.actions:
            _log.info("sending an action to Kubernetes: %s", action)
            try:
                self._kubernetes.act(action)
            except UnavailableError as error:
                _log.warning(
                    "Kubernetes action %s failed and will be retried: %s", action, error
                )  # the next pass retries the action

    def _set_status(
        self, row: str, message: str, *, is_urgent: bool, lacks_only_space: bool = False, **members: list[int]
    ) -> None:
        message = add_flags(message, {"--namespace": self._kubernetes.namespace})
        if message != self.status["says"]:
            _log.log(logging.WARNING if is_urgent else logging.INFO, "%s", message)
        self.status = {
            "row": row,
            "says": message,
            "urgent": is_urgent,
            "lacks_only_space": lacks_only_space,
            **members,
        }
