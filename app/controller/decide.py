"""The controller's decision, as a pure function: how each member starts, and which members etcd should have.

`reconcile.py` decides while etcd has a quorum, and `bootstrap.py` decides otherwise. This module chooses between them,
and adds what applies in both cases: pod updates, permissions to stop, and warnings. docs/internals.md lists the rules.
"""

from collections.abc import Mapping
from dataclasses import replace

from controller import rollout
from controller.bootstrap import bootstrap, has_source, members_on_restored_volumes
from controller.decision import Decision, DeleteClaim, DeletePod, Rule, Scale, pod_names
from controller.facts import Facts, KubernetesFacts, MemberFacts
from controller.reconcile import reconcile
from controller.record import DONE, IN_PROGRESS, Record, RequestKind, RequestProgress
from member.messages import Join, SetAside, Start
from service import versions


def decide(record: Record, facts: Facts, token: str) -> Decision:
    """Return what to do now. `token` must be random, because it identifies the cluster of a new epoch."""
    decision = _block_older_etcd(_decide(record, facts, token), facts)
    decision = _add_update(_allow_stops(_report_expiry(decision, facts), facts), facts)
    if facts.kubernetes.is_scaled_to_zero:
        return replace(decision, message=_scaled_to_zero_message(record, facts), is_urgent=True)
    problems = (
        f"etcd-{member}: {member_facts.problem}"
        for member, member_facts in facts.members.items()
        if member_facts.problem
    )
    return replace(decision, message="; ".join([decision.message, *problems]))


def _scaled_to_zero_message(record: Record, facts: Facts) -> str:
    """Return the advice to scale etcd up. The usual advice would wrongly treat the members as lost."""
    # All members with a volume must start, even if the configured number of members has been reduced since.
    replicas = record.size or facts.kubernetes.members_wanted
    return f"etcd is scaled to 0. To start it, run `kubectl scale statefulset etcd --replicas={replicas}`"


def _block_older_etcd(decision: Decision, facts: Facts) -> Decision:
    """Withhold the start orders of members whose etcd version is too old to read the data, since etcd would fail."""
    min_version, starting_orders = decision.record.min_etcd_version, (Start, Join)
    too_old = {
        member
        for member, order in decision.orders.items()
        if isinstance(order, starting_orders) and facts.members[member].etcd_version < min_version
    }
    if not too_old:
        return decision
    message = (
        f"can't start {pod_names(too_old)}: the data need etcd {versions.format_version(min_version)} or later. "
        "Run `pulumi up` from a release that includes this etcd version"
    )
    orders = {member: order for member, order in decision.orders.items() if member not in too_old}
    return replace(decision, message=f"{message}; {decision.message}", orders=orders, is_urgent=True)


def _report_expiry(decision: Decision, facts: Facts) -> Decision:
    if not facts.expired:
        return decision
    message = f"certificates have expired, so no new connection reaches {pod_names(facts.expired)}"
    if not facts.expired <= facts.kubernetes.rollout.outdated:
        message += ". Renew them with `pulumi up` or with your own issuer, and restart no pod until then"
    is_well = decision.rule is Rule.ALL_WELL  # the members still look healthy over existing connections
    return replace(
        decision,
        rule=Rule.REPLACE_MEMBERS if is_well else decision.rule,
        message=message if is_well else f"{message}; {decision.message}",
        is_urgent=True,
    )


def _allow_stops(decision: Decision, facts: Facts) -> Decision:
    """Decide which of the members that have asked for permission to stop get it."""
    allowed_to_stop = facts.asking_to_stop & (decision.restarted | rollout.members_allowed_to_stop(facts))
    message = decision.message
    if delayed := facts.asking_to_stop - allowed_to_stop:
        message += f"; delaying the stop of {pod_names(delayed)} until another member is back"
    return replace(decision, message=message, allowed_to_stop=allowed_to_stop)


def _add_update(decision: Decision, facts: Facts) -> Decision:
    """Replace the pod of the next outdated member, unless the decision replaces a pod already."""
    outdated = facts.kubernetes.rollout.outdated
    if not outdated:
        return decision
    member = None if decision.restarted else rollout.member_to_update(facts, starting=decision.orders.keys())
    if member is None:
        return replace(decision, message=f"{decision.message}; not yet updated: {pod_names(outdated)}")
    is_down = member not in facts.may_serve
    deletion = DeletePod(member, facts.kubernetes.pod_uids[member], rollout.GRACE_SECONDS if is_down else None)
    return replace(
        decision,
        message=f"{decision.message}; updating etcd-{member}",
        orders={other: order for other, order in decision.orders.items() if other != member},
        actions=(*decision.actions, deletion),
    )


def _decide(record: Record, facts: Facts, token: str) -> Decision:
    request = record.open_request
    if request is not None and record.progress.request_id != request.id:
        claim = facts.kubernetes.claims.get(request.member)
        record = replace(
            record, progress=RequestProgress(request.id, IN_PROGRESS, record.epoch, claim.uid if claim else "")
        )
    if request is not None and request.kind is RequestKind.REPLACE:
        return _replace_member(record, facts, request.member)
    restored = members_on_restored_volumes(record, facts)
    if with_copies := {member: member_facts for member, member_facts in restored.items() if member_facts.data}:
        return _set_copies_aside(record, with_copies)
    quorum = facts.quorum
    if quorum is not None and not _must_end(quorum.epoch, record, facts):
        return reconcile(record, facts, quorum)
    return _scale_up_for_voters(bootstrap(record, facts, token), facts.kubernetes)


def _must_end(epoch: int, record: Record, facts: Facts) -> bool:
    """Return whether an epoch has to end although it has a quorum."""
    request = record.open_request
    is_requested = request is not None and epoch <= record.progress.requested_in_epoch and has_source(request, facts)
    return is_requested or record.divergence.ends(epoch)


def _scale_up_for_voters(decision: Decision, kubernetes: KubernetesFacts) -> Decision:
    """Scale the StatefulSet up to include all voters with a volume, because etcd may need them to regain a quorum.

    An operator may have scaled the StatefulSet too far down, or another controller's scale-down may have arrived late.
    A StatefulSet that is scaled to 0 stays at 0.
    """
    needed = max((member + 1 for member in decision.record.voters if member in kubernetes.claims), default=0)
    if 0 < kubernetes.replicas < needed:
        return replace(decision, actions=(*decision.actions, Scale(needed, kubernetes.resource_version)))
    return decision


def _set_copies_aside(record: Record, members: Mapping[int, MemberFacts]) -> Decision:
    """Keep etcd from running on restored volumes, which lack everything that was committed after they were copied.

    The members set their data aside. Later decisions then either replace these members or begin the next epoch.
    """
    orders = {member: SetAside() for member, member_facts in members.items() if member_facts.is_waiting}
    # The new pods will ask the controller for orders.
    actions = tuple(DeletePod(member, members[member].pod_uid) for member in members if member not in orders)
    message = (
        f"volumes were restored from copies, which may lack increments: setting aside the data of {pod_names(members)}"
    )
    return Decision(Rule.RESTORE, message, record, orders, actions=actions)


def _replace_member(record: Record, facts: Facts, member: int) -> Decision:
    """Delete the volume claim of a permanently lost member, and then the pod that uses the claim."""
    pod_uid, claim = facts.kubernetes.pod_uids.get(member, ""), facts.kubernetes.claims.get(member)
    if claim is None or claim.uid != record.progress.claim_uid:
        new_record = replace(record, progress=replace(record.progress, state=DONE))
        return Decision(Rule.MANUAL_REQUEST, f"replacing etcd-{member}: its old volume is deleted", new_record)
    message = f"deleting the volume and the pod of etcd-{member}, as requested"
    actions = (DeletePod(member, pod_uid, grace_seconds=0),) if pod_uid else ()
    return Decision(
        Rule.MANUAL_REQUEST,
        message,
        record,
        actions=actions if claim.is_terminating else (DeleteClaim(member, claim.uid),),
    )
