"""The controller's decision while etcd has a quorum: converge on the configured members, and give each one data."""

from collections.abc import Iterator, Set
from dataclasses import replace

from controller.decision import (
    Add,
    Decision,
    DeleteClaim,
    DeletePod,
    Downgrade,
    KubernetesAction,
    MembershipChange,
    Promote,
    Remove,
    Rule,
    Scale,
    missing_source_message,
    no_answer_message,
    pod_names,
)
from controller.facts import PREVIOUS_ETCD, Facts, KubernetesFacts, ListedMember, QuorumFacts
from controller.record import DONE, Divergence, Record
from member.messages import Join, Order, SetAside, Start

_NO_SPACE = (
    "etcd's database is full (alarm NOSPACE), so nothing can be counted. The controller compacts and defragments it. "
    "If that is not enough, raise etcdStorage, or delete keys that don't belong to the counter, a few thousand at a "
    "time: `kubectl exec etcd-0 -- etcdctl del --prefix ...`"
)


def reconcile(record: Record, facts: Facts, quorum: QuorumFacts) -> Decision:
    """Return the next step for each member."""
    record = _updated_record(record, facts, quorum)
    if record.divergence.ends(quorum.epoch):
        # Keep the damaged member, so that its alarm blocks all writes until `bootstrap` has ended the epoch.
        message = (
            "a member's revision has diverged (alarm CORRUPT), so the next epoch will begin with the data of the "
            f"majority: {pod_names(record.divergence.majority)}"
        )
        return Decision(Rule.RESTORE, message, record, is_urgent=True)
    listed_numbers = tuple(listed.member for listed in quorum.listed_members if listed.member is not None)
    unstarted = [listed for listed in quorum.listed_members if listed.is_unstarted]
    # Members join one at a time, because a joining member needs the complete member list, and waits for all other
    # members that are starting.
    is_joining = any(listed.member not in facts.waiting for listed in unstarted)
    joining_id = unstarted[0].id if unstarted and not is_joining else 0
    # Remove corrupt members first. Otherwise, a scale-down could leave only corrupt members. Remove the leader last,
    # because counting stops until there is a new leader.
    ordered = sorted(
        quorum.listed_members, key=lambda listed: (listed.id not in quorum.corrupt, listed.id == quorum.leader_id)
    )
    steps = [
        (listed.member, _step_for_listed(listed, facts, quorum, listed_numbers if listed.id == joining_id else ()))
        for listed in ordered
    ]
    steps += [
        (member, _step_for_missing(member, facts, quorum, is_joining))
        for member in range(facts.kubernetes.members_wanted)
        if member not in listed_numbers
    ]
    orders = {member: step for member, step in steps if member is not None and isinstance(step, Order)}
    changes = tuple(step for _, step in steps if isinstance(step, MembershipChange))
    actions = (
        *(step for _, step in steps if isinstance(step, KubernetesAction)),
        *_scaling_actions(facts.kubernetes, set(listed_numbers)),
    )
    is_changing = bool(orders or changes or actions)
    if (
        not is_changing
        and quorum.min_etcd_version > PREVIOUS_ETCD
        and all(listed.is_voter and listed.is_healthy for listed in quorum.listed_members)
    ):
        changes = (Downgrade(),)
    problems = [*_problems(record, facts, quorum)]
    is_healthy = not (is_changing or problems)
    message = (
        "all is well" if is_healthy else f"adding or removing members until there are {facts.kubernetes.members_wanted}"
    )
    return Decision(
        Rule.ALL_WELL if is_healthy else Rule.REPLACE_MEMBERS,
        "; ".join(problems) or message,
        record,
        orders,
        changes,
        actions,
        is_urgent=bool(quorum.corrupt or quorum.no_space),
        lacks_only_space=problems == [_NO_SPACE] and not (is_changing or facts.expired),
    )


def _step_for_listed(
    listed: ListedMember, facts: Facts, quorum: QuorumFacts, join_members: tuple[int, ...]
) -> MembershipChange | Order | KubernetesAction | None:
    """Return the next step for a member that is in etcd's member list.

    `join_members` has the numbers of all listed members if it is this member's turn to join, and is empty otherwise.
    """
    member, kubernetes = listed.member, facts.kubernetes
    if member is None or member >= kubernetes.members_wanted:
        return Remove(listed.id)
    member_facts = facts.members.get(member)
    has_data = member_facts is None or (member_facts.data is not None and member_facts.data.epoch == quorum.epoch)
    if member in kubernetes.crashing or listed.id in quorum.corrupt or not (has_data or listed.is_unstarted):
        return Remove(listed.id)
    if member in facts.waiting and PREVIOUS_ETCD <= facts.members[member].etcd_version < quorum.min_etcd_version:
        return Remove(listed.id)  # the cluster can downgrade only while all listed members are running
    if member in facts.waiting and not listed.is_unstarted:
        return Start()
    if member in facts.waiting:
        return Join(quorum.epoch, join_members) if join_members else None
    if member_facts is not None and member_facts.has_volume and not has_data:
        return DeletePod(member, member_facts.pod_uid)  # the new pod will ask the controller for an order
    if quorum.corrupt == {0}:
        return None  # a learner may have copied the damaged data, and as a voter it would give them a majority
    # etcd promotes a learner whose log has caught up, even if the learner has died since. A dead member that counts as
    # a voter could cost the quorum.
    return Promote(listed.id) if listed.is_healthy and not listed.is_voter else None


def _step_for_missing(
    member: int, facts: Facts, quorum: QuorumFacts, is_joining: bool
) -> MembershipChange | Order | KubernetesAction | None:
    """Return the next step for a configured member that is not in etcd's member list."""
    if member in facts.waiting:
        if facts.members[member].etcd_version < quorum.min_etcd_version:
            return None  # the member's etcd version is too old to read the data
        if facts.members[member].data is not None:
            # Set the old data aside first, because the member would start with it if the controller stopped answering.
            # The old cluster could then regain a quorum, and other members could join that cluster by mistake, because
            # etcd joins the cluster of the first member that answers.
            return SetAside()
        return None if is_joining else Add(member)
    member_facts = facts.members.get(member)
    # Don't delete a pod that has never started, for example because no node has capacity for it. Its replacement would
    # be stuck as well.
    if member in facts.kubernetes.crashing or (member_facts is not None and member_facts.has_volume):
        return DeletePod(member, facts.kubernetes.pod_uids[member])  # the new pod will ask the controller for an order
    return None


def _updated_record(record: Record, facts: Facts, quorum: QuorumFacts) -> Record:
    """Return the record, updated with what a quorum and Kubernetes report."""
    kubernetes = facts.kubernetes
    is_done = record.open_request is not None and quorum.epoch > record.progress.requested_in_epoch
    voters = frozenset(
        listed.member for listed in quorum.listed_members if listed.is_voter and listed.member is not None
    )
    learners = {listed.member for listed in quorum.listed_members if not listed.is_voter}
    # Keep each voter's recorded claim. A voter legitimately gets data on a new claim only by being removed and added
    # again as a learner, and that drops its entry.
    present_claim_uids = {member: claim.uid for member, claim in kubernetes.claims.items() if member in voters}
    claim_uids = present_claim_uids | dict(record.claim_uids)
    return replace(
        record,
        epoch=quorum.epoch,
        cluster_id=quorum.cluster_id,
        voters=voters,
        claim_uids={member: uid for member, uid in claim_uids.items() if member not in learners},
        seed_pod_uid="",
        min_etcd_version=quorum.min_etcd_version,
        size=max([kubernetes.members_wanted, kubernetes.replicas, *(member + 1 for member in kubernetes.claims)]),
        progress=replace(record.progress, state=DONE) if is_done else record.progress,
        divergence=_divergence(record, facts, quorum),
    )


def _divergence(record: Record, facts: Facts, quorum: QuorumFacts) -> Divergence:
    """Return whether the current alarm concerns diverged revisions, and which members are the majority."""
    revisions = {status.revision for status in facts.voters_under_alarm.values()}
    has_diverged = (
        facts.diverged_cluster_id == quorum.cluster_id
        or len(revisions) > 1  # etcd or an earlier controller may have raised the alarm
        or record.divergence.epoch == quorum.epoch
    )
    if not (quorum.corrupt and has_diverged):
        return Divergence()
    voters = {each.id: each.member for each in quorum.listed_members if each.is_voter and each.member is not None}
    if quorum.corrupt.isdisjoint(voters):
        return Divergence(quorum.epoch)
    return Divergence(quorum.epoch, frozenset(voters[member_id] for member_id in voters.keys() - quorum.corrupt))


def _scaling_actions(kubernetes: KubernetesFacts, listed_numbers: Set[int]) -> tuple[KubernetesAction, ...]:
    """Return the actions that scale the StatefulSet to fit the members, and that delete unused volume claims.

    A pod is created before its member is added, and deleted after its member is removed. Volumes are deleted last. A
    StatefulSet that an operator has scaled to 0 stays at 0.
    """
    needed = max([kubernetes.members_wanted, *(member + 1 for member in listed_numbers)])
    if kubernetes.replicas not in (0, needed):
        return (Scale(needed, kubernetes.resource_version),)
    return tuple(
        DeleteClaim(member, claim.uid)
        for member, claim in kubernetes.claims.items()
        if member >= needed and member not in kubernetes.pod_uids and not claim.is_terminating
    )


def _problems(record: Record, facts: Facts, quorum: QuorumFacts) -> Iterator[str]:
    """Yield a sentence for each problem."""
    if quorum.no_space:
        yield _NO_SPACE
    if quorum.corrupt == {0}:
        yield (
            "the members' data differs (alarm CORRUPT), and no majority has identified the corrupt member yet. "
            "Bring back any missing members. If this persists although no member is missing, or its volume is lost, "
            "run `ha-counter restore latest`"
        )
    elif quorum.corrupt:
        yield "a member's data differs from the majority's (alarm CORRUPT), so the controller is replacing that member"
    healthy = {listed.member for listed in quorum.listed_members if listed.is_healthy and listed.is_voter}
    if missing_or_unhealthy := set(range(facts.kubernetes.members_wanted)) - healthy:
        yield f"waiting for missing or unhealthy members: {pod_names(missing_or_unhealthy)}"
    if not_answering := missing_or_unhealthy - facts.members.keys() - facts.expired:
        yield no_answer_message(not_answering, facts.expected_back)
    if request := record.open_request:
        yield missing_source_message(request, facts.bucket)
