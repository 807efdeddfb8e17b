"""The observation before each decision: it collects facts from Kubernetes, the members and the backup service."""

from collections.abc import Callable, Mapping
from dataclasses import replace

from controller.facts import (
    PREVIOUS_ETCD,
    WITHOUT_VOLUME,
    BackupFacts,
    BucketFacts,
    Facts,
    KubernetesFacts,
    MemberFacts,
    QuorumFacts,
)
from controller.kubernetes_api import KubernetesApi
from controller.members import Members
from controller.record import Record
from member.addresses import MAX_MEMBERS
from member.messages import DataVersion, Report

# The next epoch waits this many seconds for a member that has stopped answering. The member may only be restarting, or
# reading the revision of its data.
MEMBER_TIMEOUT = 60.0

# A function that queries the backup service, and returns None if the service does not answer.
ObserveBackup = Callable[[Record], BackupFacts | None]


class Observer:
    """Collects facts. It remembers when each member last answered, and the bucket's last known state."""

    def __init__(
        self, kubernetes: KubernetesApi, members: Members, observe_backup: ObserveBackup, clock: Callable[[], float]
    ) -> None:
        self._kubernetes = kubernetes
        self._members = members
        self._observe_backup = observe_backup
        self._clock = clock
        self._last_answers = dict.fromkeys(range(MAX_MEMBERS), clock())
        self._last_bucket = BucketFacts()

    def observe(self, record: Record, reports: Mapping[int, Report], stopping_pods: Mapping[int, str]) -> Facts:
        """Return the facts. Raises UnavailableError.

        `reports` come from the members that wait for an order. `stopping_pods` has the UIDs of the pods that have asked
        for permission to stop.
        """
        kubernetes = self._kubernetes.observe(record.size or MAX_MEMBERS)
        cluster_ids, statuses, quorum, expired = self._members.observe(kubernetes.pod_uids)
        # If several sources have facts about the same member, the last source wins.
        members = (
            _members_without_volume(record, kubernetes)
            | _waiting_members(reports, kubernetes)
            | _running_members(cluster_ids, record, quorum, kubernetes)
        )
        backup = self._backup_facts(record, quorum)
        self._last_answers |= dict.fromkeys(members, self._clock())
        start_timeout = MEMBER_TIMEOUT + 2 * kubernetes.start_seconds  # an epoch's first member starts etcd twice
        return Facts(
            members=dict(sorted(members.items())),
            kubernetes=kubernetes,
            quorum=quorum,
            backup=backup,
            recently_answered=self._answered_within(MEMBER_TIMEOUT).difference(members),
            indexing=(self._answered_within(start_timeout) & kubernetes.rollout.unready).difference(members),
            asking_to_stop=frozenset(
                member for member, uid in stopping_pods.items() if kubernetes.pod_uids.get(member) == uid
            ),
            expired=expired,
            has_tls=self._members.has_tls,
            statuses=statuses,
            last_bucket=self._last_bucket,
        )

    def _backup_facts(self, record: Record, quorum: QuorumFacts | None) -> BackupFacts | None:
        """Query the backup service only when a snapshot may be needed: without a quorum, or during a manual request."""
        if quorum is not None and record.open_request is None:
            self._last_bucket = BucketFacts()
            return None
        backup = self._observe_backup(record)
        if backup is not None:
            # Remember the bucket's state. Otherwise, a single timeout would let the members start although the bucket
            # has another history.
            self._last_bucket = replace(backup.bucket, problem="", is_readable=False, is_awaited=False)
        return backup

    def _answered_within(self, seconds: float) -> frozenset[int]:
        now = self._clock()
        return frozenset(member for member, time in self._last_answers.items() if now - time < seconds)


def _members_without_volume(record: Record, kubernetes: KubernetesFacts) -> dict[int, MemberFacts]:
    """Return the members that have no volume according to Kubernetes. They have no data, even if they don't answer."""
    with_volume = {member for member, claim in kubernetes.claims.items() if claim.has_volume}
    expected = {*range(kubernetes.members_wanted), *record.voters, *kubernetes.pod_uids}
    return dict.fromkeys(expected - with_volume, WITHOUT_VOLUME)


def _waiting_members(reports: Mapping[int, Report], kubernetes: KubernetesFacts) -> dict[int, MemberFacts]:
    """Return the members whose launchers wait for an order. Reports of pods that were replaced are ignored."""
    return {
        member: MemberFacts(
            report.pod,
            is_waiting=True,
            data=report.data,
            aside=report.aside,
            problem=report.trouble,
            etcd_version=report.etcd or PREVIOUS_ETCD,
            no_space_for=report.no_space_for,
        )
        for member, report in reports.items()
        if report.pod == kubernetes.pod_uids.get(member)
    }


def _running_members(
    cluster_ids: Mapping[int, int], record: Record, quorum: QuorumFacts | None, kubernetes: KubernetesFacts
) -> dict[int, MemberFacts]:
    """Return the members whose etcd is running. Data from an unknown cluster is assigned to epoch 0, the oldest."""
    epochs = {record.cluster_id: record.epoch} | ({quorum.cluster_id: quorum.epoch} if quorum else {})
    return {
        member: MemberFacts(pod_uid, data=DataVersion(epochs.get(cluster_ids[member], 0)))
        for member, pod_uid in kubernetes.pod_uids.items()
        if member in cluster_ids
    }
