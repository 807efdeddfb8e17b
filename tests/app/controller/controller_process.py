"""The real `Controller` in a simulated world. It runs in a greenlet that yields before each call with a side effect."""

from contextlib import contextmanager
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import patch

from greenlet import getcurrent, greenlet

from controller import maintenance
from controller.observation import MEMBER_TIMEOUT
from etcd.errors import EtcdUnavailableError
from etcd.keys import RECEIPT_PREFIX
from member.messages import SetAside, Wait

# Simulated time per controller pass, chosen so that MEMBER_TIMEOUT expires after five passes.
SECONDS_PER_PASS = MEMBER_TIMEOUT / 5


@contextmanager
def patched_rules(rules):
    """Make all controllers use these rules for their decisions and for etcd maintenance, and disable their logging."""

    def decide(record, facts, token):
        return getcurrent().note_decision(rules.decide(record, facts, token), facts)

    with (
        patch.multiple(rules.controller, decide=decide, Maintenance=rules.maintenance, Observer=rules.observer),
        patch.object(maintenance, "HashComparison", rules.corruption.HashComparison),
        patch.object(rules.corruption, "threading", SimpleNamespace(Thread=InlineThread)),
        patch.object(maintenance, "RevisionCheck", rules.revision_check.RevisionCheck),
        patch.object(rules.revision_check, "threading", SimpleNamespace(Thread=BackgroundThread)),
        patch.object(rules.revision_check._log, "disabled", True),
        patch.object(rules.controller._log, "disabled", True),
        patch.object(rules.corruption._log, "disabled", True),
    ):
        yield


class InlineThread:
    """A thread that does its work in the controller's greenlet, so that schedules can be repeated."""

    def __init__(self, target, args, **_):
        self.start, self.is_alive = lambda: target(*args), lambda: False


class BackgroundThread(greenlet):
    """A thread that makes one call whenever its controller takes a step."""

    def __init__(self, target, args, **_):
        super().__init__(lambda: target(*args))
        self.has_read_damage = False

    def start(self):
        self.parent.background_thread = self
        self.switch()

    def is_alive(self):
        return not self.dead

    def hang(self):
        self.parent.switch()


class SimulatedClient:
    """A controller's client for one member."""

    def __init__(self, process, number):
        self.process, self.world, self.member = process, process.world, process.world.members[number]
        self.has_hashed = False

    def hash(self, revision=0):
        self.process.hang()
        if not (self.member.can_answer() and self.member.is_running):
            raise EtcdUnavailableError("no answer")
        self.has_hashed = True
        self.process.hash_count += 1
        return self.member.data_dir.hash(revision)

    def revision(self):
        self.process.hang()
        leader = self._leader()
        leader.cluster.replicate(leader, self.member.data_dir)
        return self.member.data_dir.data_revision

    def read(self, request):
        """Read the receipts. The member itself keeps lagging, or these frequent reads would leave no lag to test."""
        assert (request.key, request.serializable) == (RECEIPT_PREFIX, False)
        getcurrent().hang()
        revision = self._leader().revision
        data = replace(self.member.data_dir, revision=revision)
        getcurrent().has_read_damage |= data.has_diverged
        return SimpleNamespace(
            header=SimpleNamespace(cluster_id=data.cluster.id, member_id=data.member_id, revision=data.data_revision),
            kvs=(revision, data.has_diverged),
        )

    def _leader(self):
        for _, leader, data_dirs in self.world.quorums():
            if self.member.can_answer() and self.member.data_dir in data_dirs:
                return leader
        raise EtcdUnavailableError("no quorum")

    def raise_alarm(self, _, member_id):
        for cluster, _, _ in self.world.quorums():
            self.world.check_raised_alarm(cluster, member_id, getcurrent())
            cluster.alarms.add(member_id)

    def disarm(self, _, member_id):
        for cluster, _, _ in self.world.quorums():
            if self.has_hashed and cluster.alarms == {member_id}:
                self.world.check_cleared_alarm(cluster)
            cluster.alarms.discard(member_id)

    def compact(self, _):
        for cluster, _, _ in self.world.quorums():
            cluster.compactions += not cluster.alarms


class ControllerProcess(greenlet):
    """One controller, with fakes for Kubernetes, etcd, the backup service and the members. `switch` resumes it."""

    def __init__(self, world):
        super().__init__()
        self.world, self.time = world, 0.0
        # The whole world is observed atomically, when the controller first reads the reports in a pass. `observation`
        # is None until then.
        self.observation, self.is_observation_current = None, False
        self.decision, self.hash_count = None, 0
        self.background_thread = None
        kubernetes = SimpleNamespace(
            namespace="",
            read_record=self.read_record,
            write_record=self.write_record,
            observe=lambda _: self.observation.kubernetes,
            act=self.act,
        )
        members = SimpleNamespace(
            has_tls=False,
            observe=lambda _: self.observation.answers,
            change_membership=self.change_membership,
            client_of=lambda number: SimulatedClient(self, number),
        )
        metrics = SimpleNamespace(update=lambda *_: None)
        self.controller = world.rules.controller.Controller(
            "controller", kubernetes, members, lambda _: self.observation.backup, self, metrics, lambda: self.time
        )

    def run(self):
        try:
            while True:
                self.time += SECONDS_PER_PASS
                self.observation = None
                self.controller.reconcile_once()
        finally:
            if self.background_thread:
                self.background_thread.throw()

    def hang(self):
        """Yield to the simulation, so that other events can happen before the controller continues."""
        self.is_observation_current = False
        self.parent.switch()
        if self.background_thread:  # a greenlet is true while it runs
            self.background_thread.switch()

    def note_decision(self, decision, facts):
        self.decision = decision
        self.world.check_advice(decision, facts)
        if self.is_observation_current:
            self.world.check_update(decision, facts)
            self.world.check_stops(decision, facts)
        self.hang()
        return decision

    # Kubernetes and etcd

    def read_record(self):
        self.hang()
        return self.world.record, self.world.version

    def write_record(self, record, version, _writer):
        if version == self.world.version:
            self.world.check_copies(self.decision)
        return self.world.write(record, version if self.world.rules.compares_when_writing else None)

    def act(self, action):
        self.hang()
        self.world.act(action)

    def change_membership(self, change, facts):
        self.hang()
        return self.world.change_membership(change, facts)

    # The members that wait for the controller

    def reports(self):
        if self.observation is None:
            self.hang()
            self.observation, self.is_observation_current = self.world.observe(), True
        # Later calls get the same reports, because a request stays pending for a while after its launcher dies.
        return self.observation.reports

    def is_waiting(self, number):
        """Return whether the launcher that was observed still waits for its answer."""
        member = self.world.members[number]
        return member.can_answer() and member.process == self.observation.processes[number]

    def answer(self, reports, orders, reason):
        for number, order in (orders | {each: Wait(reason) for each in reports if each not in orders}).items():
            if not isinstance(order, Wait):
                self.hang()
            member = self.world.members[number]
            if self.is_waiting(number):
                member.execute(order)
                if isinstance(order, SetAside) and member.aside_dir and not member.data_dir:
                    record = self.decision.record
                    member.aside_dir.is_discarded = bool(record.open_request or record.divergence.majority)

    def asking_to_stop(self):
        return self.observation.stopping_pods

    def allow_to_stop(self, pod_uids):
        for number, pod_uid in pod_uids.items():
            self.world.members[number].may_stop |= self.world.members[number].pod == pod_uid
