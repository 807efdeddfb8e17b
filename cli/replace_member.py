"""`replace-member`: replace a member whose node or volume is permanently lost, or that needs another volume."""

import sys
from contextlib import suppress

from cli import healthy_member, placement
from cli.deployed import cluster_record, holds
from cli.deployment import Deployment
from controller.decision import pod_names
from controller.record import WITHDRAW_COMMAND, ManualRequest, RequestKind
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import is_ready
from ha_counter.names import PORTS, Workload
from tools.confirmation import confirm
from tools.kube.pod_http import call_pod

# This path succeeds if a member can read its own data, even without a quorum, and there is no alarm CORRUPT.
_LOCAL_HEALTH = "/health?serializable=true&exclude=NOSPACE"


def replace(deployment: Deployment, member: int, yes: bool) -> None:
    """Replace the member, and wait until all members vote again, or until that depends on another lost member.

    Raises CommandError if there is no such member, if another manual request is in progress, if the member works and
    can't be replaced safely now, or if waiting fails.
    """
    kube, namespace = deployment.kube, deployment.namespace
    cluster_record.require_member(kube, namespace, member)
    if request := cluster_record.read(kube, namespace).open_request:
        if (request.kind, request.member) != (RequestKind.REPLACE, member):
            advice = deployment.complete_commands(f"wait until it is done, or withdraw it with `{WITHDRAW_COMMAND}`")
            raise CommandError(f"`{cluster_record.command_for(deployment, request)}` is still in progress: {advice}")
        _wait_until_replaced(deployment, request, _claim_uid(deployment, member))
    elif _is_healthy(deployment, member):
        _replace_healthy(deployment, member, yes)
    else:
        _replace_lost(deployment, member, yes)
    placement.print_warning(deployment)
    holds.print_advice(deployment)


def _replace_healthy(deployment: Deployment, member: int, yes: bool) -> None:
    _require_safe_replacement(deployment, member)
    confirm(f"This replaces etcd-{member} in {deployment.location}: {healthy_member.EFFECT}", yes)
    _require_safe_replacement(deployment, member)  # the user may have taken minutes to answer
    if healthy_member.may_delete(deployment):
        healthy_member.replace_volume(deployment, member)
    else:
        # The operator's Role in docs/command.md allows this command, but only through the controller.
        request = _request_replacement(deployment, member)
        cluster_record.wait_until_healthy(deployment, request, lambda: healthy_member.are_all_healthy(deployment))


def _replace_lost(deployment: Deployment, member: int, yes: bool) -> None:
    _require_no_survivor(deployment, member)
    confirm(
        f"This replaces etcd-{member} in {deployment.location}, which is not ready, and deletes its pod and its volume "
        "claim. Do this only if its node or volume is permanently lost. If the other members have no quorum, a new "
        "epoch begins with the newest data that they or the backup service have, and data that only this member has "
        f"are lost. {holds.describe_loss(deployment)}",
        yes,
    )
    if _is_healthy(deployment, member):
        raise CommandError(f"etcd-{member} was not replaced, because it has become ready meanwhile")
    _require_no_survivor(deployment, member)  # the member may have come back while the user was answering
    claim_uid = _claim_uid(deployment, member)
    _wait_until_replaced(deployment, _request_replacement(deployment, member), claim_uid)


def _require_no_survivor(deployment: Deployment, member: int) -> None:
    """Raise CommandError if the member has usable data, and is not ready only because etcd has no quorum."""
    members = range(cluster_record.member_count(deployment.kube, deployment.namespace))
    survivors = _reported_members(deployment, "survivors")
    if survivors is None:  # the controller may have been on a lost node, too
        survivors = _running_without_quorum(deployment, members) if _can_read_data(deployment, member) else set()
    if member in survivors:
        missing = {*members} - survivors
        raise CommandError(
            f"etcd-{member} was not replaced: it answers, and may have the newest data. It is not ready because etcd "
            f"has no quorum{f' without {pod_names(missing)}' if missing else ''}. For the next step, run "
            f"`{deployment.command('status')}`"
        )


def _running_without_quorum(deployment: Deployment, members: range) -> set[int]:
    """Return the members whose etcd can read its data, unless one of them is ready, which takes a quorum."""
    running = {member for member in members if _can_read_data(deployment, member)}
    return set() if any(_is_healthy(deployment, member) for member in running) else running


def _can_read_data(deployment: Deployment, member: int) -> bool:
    with suppress(CommandError):
        if pod := deployment.kube.get(healthy_member.pod_of(deployment, member)):
            call_pod(deployment.kube, pod, PORTS[Workload.ETCD]["metrics"], "GET", _LOCAL_HEALTH)
            return True
    return False


def _wait_until_replaced(deployment: Deployment, request: ManualRequest, old_claim_uid: str | None) -> None:
    """Wait until all members vote. If other members are lost, too, name them as soon as the old volume is deleted."""
    kube, namespace, member = deployment.kube, deployment.namespace, request.member
    others: set[int] = set()

    def is_replaced() -> bool:
        nonlocal others
        try:
            if not cluster_record.is_done(kube, namespace, request):
                return False
        except cluster_record.CanceledError:
            # The record keeps only one request, so the next command also overwrites one that is done.
            if _claim_uid(deployment, member) == old_claim_uid:
                raise
        if cluster_record.all_members_vote(kube, namespace):
            return True
        others = (_reported_members(deployment, "unreachable") or set()) - {member}
        return bool(others)

    cluster_record.wait_for_controller(deployment, f"etcd-{member} is replaced", is_replaced)
    if others:
        print(
            f"The old volume of etcd-{member} is deleted, but etcd still waits for {pod_names(others)}. Only if the "
            f"node or volume of etcd-{min(others)} is permanently lost, run "
            f"`{deployment.command('replace-member', str(min(others)))}`",
            file=sys.stderr,
        )


def _reported_members(deployment: Deployment, field: str) -> set[int] | None:
    """Return the members in a field of the controller's status, or None if it does not answer or lacks the field."""
    with suppress(CommandError, KeyError):
        return set(cluster_record.controller_status(deployment)[field])
    return None


def _claim_uid(deployment: Deployment, member: int) -> str | None:
    claim = deployment.kube.get(healthy_member.claim_of(deployment, member))
    return claim["metadata"]["uid"] if claim else None


def _is_healthy(deployment: Deployment, member: int) -> bool:
    return is_ready(deployment.kube.get(healthy_member.pod_of(deployment, member)) or {})


def _require_safe_replacement(deployment: Deployment, member: int) -> None:
    if reason := healthy_member.blocking_reason(deployment, member):
        raise CommandError(f"etcd-{member} was not replaced: its pod is ready, and {reason}")


def _request_replacement(deployment: Deployment, member: int) -> ManualRequest:
    """Have the controller delete the member's claim, and kill its pod at once. That needs no quorum."""
    request = ManualRequest("", RequestKind.REPLACE, member=member)
    return cluster_record.write_request(deployment.kube, deployment.namespace, request)
