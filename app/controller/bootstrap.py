"""The controller's decision when etcd has no quorum, its revisions have diverged, or a request asks for a restore.

Either the members start with their existing data until they form a quorum again, or the next epoch begins. One member,
the seed, begins that epoch from the newest data or from the requested data. The other members join later.
"""

from collections.abc import Iterable, Set
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import takewhile
from typing import NamedTuple

from controller.cluster_id import cluster_id
from controller.decision import (
    Decision,
    DeletePod,
    KubernetesAction,
    Rule,
    missing_source_message,
    must_merge,
    no_answer_message,
    pod_names,
    unreadable_history_message,
)
from controller.facts import Facts, MemberFacts
from controller.record import WITHDRAW_COMMAND, ManualRequest, Record, RequestKind
from member.messages import ASIDE_DATA, OWN_DATA, UNKNOWN_REVISION, Begin, DataVersion, Order, SetAside, Start
from service.epochs import revision_bump

# The backup service is also unavailable while it reads its volume or its bucket, which is part of every recovery and
# may take minutes. The controller can't distinguish that from a failure, so this message suggests no command that would
# discard the backed-up data.
_NO_BACKUP = (
    "the backup service does not answer, or is still loading its data. Run `ha-counter snapshots` to find out which. "
    "If the service can't be repaired, see docs/recovery.md#the-next-epoch-waits"
)

_RESTORE_EMPTY = "run `ha-counter restore --empty --count continue`"


class _EpochSource(NamedTuple):
    """The data from which an epoch may begin. `name` is the value for `Begin.source`, or "" if there is no data."""

    data: DataVersion = DataVersion(0, 0)
    name: str = ""
    is_of_majority: bool = False  # whether revisions have diverged, and these data are known to be good

    @property
    def rank(self) -> tuple[int, bool, int]:
        """The sort key. Newer data are better, but a diverged member or the journal may only seem to be newer."""
        return self.data.epoch, self.is_of_majority, self.data.revision


@dataclass(frozen=True)
class _Situation:
    """The record and the observed facts, with properties that are derived from them."""

    record: Record
    facts: Facts

    @property
    def request(self) -> ManualRequest | None:
        return self.record.open_request

    @property
    def request_kind(self) -> RequestKind:
        return self.request.kind if self.request is not None else RequestKind.CONTINUE

    @property
    def has_chosen_source(self) -> bool:
        """Whether a manual request asks for a snapshot or for no data, and not for what the members have."""
        return self.request_kind in (RequestKind.EMPTY, RequestKind.SNAPSHOT)

    @property
    def keeps_newest_totals(self) -> bool:
        """Whether the epoch begins with chosen data, but no total may fall below the deployment's newest one."""
        return self.has_chosen_source and self.request is not None and not self.request.back

    @property
    def is_reset_requested(self) -> bool:
        """Whether a manual request asks for a restore whose new epoch has not begun, so members must set data aside."""
        return self.request is not None and self.record.epoch <= self.record.progress.requested_in_epoch

    @property
    def lacks_source(self) -> bool:
        """Whether the data that a manual request asks for is unavailable. Members then keep their own data."""
        return self.request is not None and not has_source(self.request, self.facts)

    @property
    def must_end_epoch(self) -> bool:
        """Whether all members have to set their data aside, even if they could form a quorum."""
        return (self.is_reset_requested and not self.lacks_source) or self.record.divergence.ends(self.record.epoch)

    @property
    def is_merge(self) -> bool:
        return must_merge(self.request, self.facts.bucket)

    @property
    def awaits_merge(self) -> bool:
        """Whether members must not start, because another deployment has continued the count from the same bucket.

        This deployment would return the same values again. So it waits until an operator runs `ha-counter restore`
        with data that are available.
        """
        bucket = self.facts.bucket
        return (
            bucket.has_other_history
            and (self.request is None or self.lacks_source)
            and (bucket.last_epoch >= self.record.epoch or self.is_quorum_lost)
        )

    @cached_property
    def not_answering(self) -> frozenset[int]:
        """The members that don't answer, but may have data.

        If the record lists no voters, any member with a pod or a volume may have data. During a manual request, a
        volume is ignored if its member's number is beyond the StatefulSet's replicas.
        """
        kubernetes = self.facts.kubernetes
        claims = frozenset(
            member for member in kubernetes.claims if self.request is None or member < kubernetes.replicas
        )
        may_have_data = self.record.voters or claims.union(kubernetes.pod_uids)
        return (
            may_have_data.union(range(min(kubernetes.members_wanted, kubernetes.replicas))) - self.facts.members.keys()
        )

    @cached_property
    def without_data(self) -> frozenset[int]:
        """The members that report no data of this epoch."""
        members = self.facts.members.items()
        return frozenset(
            member
            for member, member_facts in members
            if not member_facts.data or member_facts.data.epoch < self.record.epoch
        )

    @property
    def has_restored_volumes(self) -> bool:
        return bool(members_on_restored_volumes(self.record, self.facts))

    @property
    def is_quorum_lost(self) -> bool:
        """Whether too few members still have data for the current epoch to ever regain a quorum."""
        if not self.record.voters:
            return not self.not_answering and self.without_data == self.facts.members.keys()
        return 2 * len(self.without_data & self.record.voters) > len(self.record.voters)

    @cached_property
    def members_to_reset(self) -> frozenset[int]:
        """The members that have to set their data aside before another epoch can begin.

        This also applies if exactly half of the voters have data. Two of four voters are not a quorum. But if a voter
        was removed after the record was written, they may be two of three, and could still serve. To rule that out, one
        of the two sets its data aside first.
        """
        if self.must_end_epoch:
            return frozenset(self.facts.members.keys() - self.without_data)
        voters = self.record.voters
        with_data = voters & self.facts.members.keys() - self.without_data
        is_half = voters and 2 * len(with_data) == len(voters) and not self.not_answering
        return frozenset([min(with_data)]) if is_half else frozenset()


def has_source(request: ManualRequest, facts: Facts) -> bool:
    """Return whether all the data that a request needs is available: a snapshot, a member's data, or the bucket."""
    if must_merge(request, facts.bucket) and not facts.bucket.is_readable:
        return False
    if request.kind is RequestKind.SNAPSHOT:
        return facts.backup is not None and request.snapshot in facts.backup.snapshots
    if request.kind is RequestKind.MEMBER:
        source = facts.members.get(request.member)
        return source is not None and any(data and data.revision != 0 for data in (source.data, source.aside))
    return True


def members_on_restored_volumes(record: Record, facts: Facts) -> dict[int, MemberFacts]:
    """Return the members that have data (active or set aside), but whose volume claim differs from the recorded one."""
    return {
        member: member_facts
        for member, member_facts in facts.members.items()
        if (member_facts.data or member_facts.aside)
        and (claim := facts.kubernetes.claims.get(member))
        and record.claim_uids.get(member, claim.uid) != claim.uid
    }


def bootstrap(record: Record, facts: Facts, token: str) -> Decision:
    """Return the decision for the current situation. See `decide` for the meaning of `token`."""
    situation, members = _Situation(record, facts), facts.members
    # The seed is the member that was ordered to begin this epoch. Until its pod is replaced, the seed might still carry
    # out that order.
    if late_seeds := [
        member
        for member in situation.without_data
        if record.seed_pod_uid and members[member].pod_uid == record.seed_pod_uid
    ]:
        if reason := _lack_of_space(situation, late_seeds[0]):
            return _wait_for_manual_request(situation, reason)
        return _restart_pods(
            situation, late_seeds, f"restarting {pod_names(late_seeds)}, which did not begin epoch {record.epoch}"
        )
    if facts.bucket.is_awaited:
        return Decision(
            Rule.COME_BACK, "the members wait while the backup service checks the bucket for newer data", record
        )
    if situation.awaits_merge:
        return Decision(Rule.RESTORE, _other_history_message(situation), record, is_urgent=True)
    if not situation.is_quorum_lost:
        return _start_members(situation)
    if not situation.has_chosen_source or situation.keeps_newest_totals:
        # A member reads the revision of its data only while it waits for an order, so a running member must restart
        # first. A chosen source may be the remedy for data that can't be read, so it does not wait for these.
        with_unknown_revision = [
            member
            for member, member_facts in members.items()
            if any(
                data is not None and data.revision == UNKNOWN_REVISION
                for data in (member_facts.data, member_facts.aside)
            )
            and not (situation.has_chosen_source and member_facts.problem)
        ]
        if with_unknown_revision:
            message = "looking for the newest data, from which the next epoch will begin"
            return _restart_pods(
                situation, [member for member in with_unknown_revision if not members[member].is_waiting], message
            )
        if recently_answered := situation.not_answering & facts.recently_answered:
            message = f"the next epoch waits for {pod_names(recently_answered)}, whose data may be newer"
            return Decision(Rule.RESTORE, message, record)
    candidates = {member for member, member_facts in members.items() if member_facts.has_volume}
    if situation.request is not None and situation.request_kind is RequestKind.MEMBER:
        candidates &= {situation.request.member}
    if not candidates:
        return _wait_for_manual_request(situation, "no member that could begin the epoch has a pod")
    newest = {member: _newest_data(situation, member) for member in candidates}
    seed = max(candidates, key=lambda member: (newest[member].rank, newest[member].name == OWN_DATA, -member))
    source = _choose_source(situation, newest[seed])
    if reason := _blocking_reason(situation, source):
        return _wait_for_manual_request(situation, reason)
    if not members[seed].is_waiting:
        return _restart_pods(situation, [seed], f"restarting etcd-{seed}, which will begin the next epoch")
    return _begin_epoch(seed, source, situation, token)


def _lack_of_space(situation: _Situation, seed: int) -> str:
    """Return advice if the seed has run out of space, and another attempt would restore the same data, or else ""."""
    if situation.facts.members[seed].no_space_for != _choose_source(situation, _newest_data(situation, seed)).name:
        return ""
    withdraw = f". To continue with the newest data instead, run `{WITHDRAW_COMMAND}`" if situation.request else ""
    return (
        f"the volume of etcd-{seed} has too little free space. Delete any other files from it, or raise etcdStorage "
        f"(docs/operations.md#larger-volumes){withdraw}"
    )


def _other_history_message(situation: _Situation) -> str:
    bucket = situation.facts.bucket
    if situation.request is not None:
        advice = missing_source_message(situation.request, bucket)
    elif bucket.is_readable:
        advice = (
            "to continue here, put the other deployment on hold, and run `ha-counter restore latest`. Each counter "
            "then continues from the larger of its two totals. To keep the other deployment instead, see "
            "docs/recovery.md#merge-two-deployments"
        )
    else:
        advice = unreadable_history_message(bucket)
    return f"the members wait, because the count has gone on without them, in epoch {bucket.last_epoch}; {advice}"


def _start_members(situation: _Situation) -> Decision:
    """Order members to start with their existing data, or to set it aside if another epoch has to begin."""
    orders: dict[int, Order] = {}
    actions: list[KubernetesAction] = []
    for member, member_facts in situation.facts.members.items():
        if member not in situation.without_data and member_facts.is_waiting:
            orders[member] = SetAside() if member in situation.members_to_reset else Start()
        elif member in situation.members_to_reset:
            actions.append(DeletePod(member, member_facts.pod_uid))  # the new pod will ask the controller for an order
    is_reset = situation.must_end_epoch or situation.members_to_reset
    sentences = [
        "members are setting their data aside"
        if is_reset
        else "members are starting with their existing data to regain a quorum"
    ]
    if situation.request is not None and situation.lacks_source:
        sentences.append(missing_source_message(situation.request, situation.facts.bucket))
    seeds = {
        member
        for member in situation.not_answering
        if situation.facts.kubernetes.pod_uids.get(member) == situation.record.seed_pod_uid
    }
    if seeds:
        sentences.append(
            f"{pod_names(seeds)} is preparing epoch {situation.record.epoch}, which takes minutes for a large database"
        )
    if not_answering := situation.not_answering - seeds - situation.facts.expired:
        sentences.append(no_answer_message(not_answering, situation.facts.expected_back))
    if situation.without_data:
        sentences.append(f"no data of the current epoch on {pod_names(situation.without_data)}")
    rule = Rule.MANUAL_REQUEST if situation.is_reset_requested else Rule.COME_BACK
    return Decision(rule, "; ".join(sentences), situation.record, orders, (), tuple(actions))


def _restart_pods(situation: _Situation, members: Iterable[int], message: str) -> Decision:
    """Delete the pods of these members, so that the new pods ask the controller for orders."""
    actions = tuple(DeletePod(member, situation.facts.members[member].pod_uid) for member in members)
    return Decision(Rule.RESTORE, message, situation.record, actions=actions)


def _wait_for_manual_request(situation: _Situation, reason: str) -> Decision:
    return Decision(Rule.RESTORE, f"the next epoch waits: {reason}", situation.record, is_urgent=True)


def _newest_data(situation: _Situation, member: int) -> _EpochSource:
    """Return a member's newest data. Data with revision 0 is ignored, because it is empty or damaged."""
    member_facts, divergence = situation.facts.members[member], situation.record.divergence
    sources = [
        _EpochSource(data, name, is_of_majority=data.epoch == divergence.epoch and member in divergence.majority)
        for data, name in ((member_facts.data, OWN_DATA), (member_facts.aside, ASIDE_DATA))
        if data is not None
    ]
    return max((source for source in sources if source.data.revision > 0), default=_EpochSource())


def _choose_source(situation: _Situation, own_data: _EpochSource) -> _EpochSource:
    """Return the data from which the epoch begins. `own_data` is the newest data on the seed's own volume."""
    backup = situation.facts.backup
    if situation.request is not None and situation.request_kind is RequestKind.SNAPSHOT:
        name = situation.request.snapshot
        return (
            _EpochSource(backup.snapshots[name], name)
            if backup is not None and name in backup.snapshots
            else _EpochSource()
        )
    if situation.request_kind is RequestKind.CONTINUE and backup is not None and backup.journal_end is not None:
        if (
            situation.is_merge
            and own_data.name
            and backup.journal_end.epoch > situation.record.progress.requested_in_epoch
        ):
            # In release 1.1.0, the backup service downloaded the other history. Ignore that copy, because the other
            # history is merged anyway.
            return own_data
        return max(own_data, _EpochSource(backup.journal_end, backup.newest_snapshot), key=lambda source: source.rank)
    return _EpochSource() if situation.request_kind is RequestKind.EMPTY else own_data


def _newest_sources(situation: _Situation, seed: int, chosen: _EpochSource) -> tuple[str, ...]:
    """Return the sources whose totals a restore with `--count continue` keeps, for `Begin.newest`."""
    sources, backup = [_newest_data(situation, seed)], situation.facts.backup
    if backup is not None and backup.journal_end is not None:
        sources.append(_EpochSource(backup.journal_end, backup.newest_snapshot))
    names = (source.name for source in sorted(sources, key=lambda source: source.rank, reverse=True) if source.name)
    return tuple(takewhile(lambda name: name != chosen.name, names))


def _blocking_reason(situation: _Situation, source: _EpochSource) -> str:
    """Return why no epoch may begin with this source yet, or "" if one may."""
    backup = situation.facts.backup
    if situation.request is not None and situation.request_kind is not RequestKind.CONTINUE:
        has_data = source.name or situation.request_kind is RequestKind.EMPTY
        return "" if has_data else missing_source_message(situation.request, situation.facts.bucket)
    if situation.request is None and situation.has_restored_volumes and situation.not_answering:
        # Wait without a timeout, because restoring one volume may take minutes longer than restoring another.
        reason = f"volumes were restored from copies, and {pod_names(situation.not_answering)} may have newer data"
        return reason + _unless_expected_back(situation.not_answering, situation, "run `ha-counter restore latest`")
    if source.name or situation.is_merge:
        return "" if backup is not None or situation.request is not None else _NO_BACKUP
    if backup is None:
        return _NO_BACKUP
    if backup.bucket.may_have_count:
        if not backup.bucket.problem:
            return "the bucket may have a count, and the backup service is reading it"
        return (
            f"the bucket may have a count: {backup.bucket.problem.rstrip('.')}. Counting resumes as soon as the "
            f"backup service can read the bucket. Only if you accept losing the bucket's count, {_RESTORE_EMPTY}"
        )
    # Members that were removed from etcd's member list may still have a volume, although they have no pod.
    if not_answering := situation.not_answering | (
        situation.facts.kubernetes.claims.keys() - situation.facts.members.keys()
    ):
        reason = f"no answer from {pod_names(not_answering)}, which may have data"
        return reason + _unless_expected_back(not_answering, situation, _RESTORE_EMPTY)
    if backup.is_empty:
        return ""
    return (
        "the backup service has no usable snapshot. If you have an export, run `ha-counter restore --file FILE --count "
        f"continue`. Only if you have no export and accept losing the backed-up data, {_RESTORE_EMPTY}"
    )


def _unless_expected_back(members: Set[int], situation: _Situation, advice: str) -> str:
    """Return advice on how to continue without these members, or "" if one of them will probably be back soon."""
    if members & situation.facts.expected_back:
        return ""
    return f". Bring the missing members back. Only if you accept losing their data, {advice}"


def _begin_epoch(seed: int, source: _EpochSource, situation: _Situation, token: str) -> Decision:
    record, facts = situation.record, situation.facts
    known_epochs = [
        data.epoch
        for member_facts in facts.members.values()
        for data in (member_facts.data, member_facts.aside)
        if data is not None
    ]
    if facts.backup is not None:
        known_epochs += [data.epoch for data in facts.backup.snapshots.values()]
    epoch = max([record.epoch, facts.bucket.last_epoch, *known_epochs]) + 1
    if situation.has_restored_volumes:
        # Skip an epoch number. Replicas may have counted on the restored volumes, and would then wrongly appear to know
        # all values. A gap in the epoch numbers always makes them begin a new count epoch (`has_all_values` in
        # counter/protocol/recovery.py).
        epoch += 1
    order = Begin(
        epoch=epoch,
        token=token,
        source=source.name,
        # The replicas can't compare diverged revisions with their own. So they treat the data like another
        # deployment's: they write back all that they remember, and begin a new count epoch.
        data_epoch=0 if source.data.epoch == record.divergence.epoch else source.data.epoch,
        bump=revision_bump(epoch, source.data.epoch) if source.name else 0,
        back=situation.request is not None and situation.request.back,
        merge=situation.is_merge,
        is_first=record.is_first_deployment and not source.name and situation.request is None,
        newest=_newest_sources(situation, seed, source) if situation.keeps_newest_totals else (),
    )
    new_record = replace(
        record,
        epoch=epoch,
        cluster_id=cluster_id(token, seed, tls=facts.has_tls),
        voters=frozenset([seed]),
        claim_uids={},
        seed_pod_uid=facts.members[seed].pod_uid,
        min_etcd_version=(),
    )
    source_name = {OWN_DATA: "its own data", ASIDE_DATA: "the data that it had set aside"}.get(source.name, source.name)
    content = (
        f"{source_name}, revision {source.data.revision} of epoch {source.data.epoch}" if source_name else "no data"
    )
    if order.newest:
        content += ", keeping the newest totals where those are larger"
    if order.merge:
        content += ", merged with the bucket's totals where those are larger"
    return Decision(Rule.RESTORE, f"epoch {epoch} begins at etcd-{seed} with {content}", new_record, {seed: order})
