"""`replace-member`: replace a member whose node or volume is permanently lost, or that needs another volume."""

from cli import healthy_member, placement
from cli.deployed import cluster_record, holds
from cli.deployment import Deployment
from controller.record import WITHDRAW_COMMAND, ManualRequest, RequestKind
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import is_ready
from tools.confirmation import confirm


def replace(deployment: Deployment, member: int, yes: bool) -> None:
    """Replace the member, and wait until all members vote again.

    Raises CommandError if there is no such member, if another manual request is in progress, if the member is healthy
    and can't be replaced safely now, or if waiting fails.
    """
    kube, namespace = deployment.kube, deployment.namespace
    cluster_record.require_member(kube, namespace, member)
    if request := cluster_record.read(kube, namespace).open_request:
        if (request.kind, request.member) != (RequestKind.REPLACE, member):
            advice = deployment.complete_commands(f"wait until it is done, or withdraw it with `{WITHDRAW_COMMAND}`")
            raise CommandError(f"`{cluster_record.command_for(deployment, request)}` is still in progress: {advice}")
        cluster_record.wait_until_healthy(deployment, request)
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
    confirm(
        f"This replaces etcd-{member} in {deployment.location}, which is not ready, and deletes its pod and its volume "
        "claim. Do this only if its node or volume is permanently lost. If the other members have no quorum, a new "
        "epoch begins with the newest data that they or the backup service have, and data that only this member has "
        f"are lost. {holds.describe_loss(deployment)}",
        yes,
    )
    if _is_healthy(deployment, member):
        raise CommandError(f"etcd-{member} was not replaced, because it has become ready meanwhile")
    cluster_record.wait_until_healthy(deployment, _request_replacement(deployment, member))


def _is_healthy(deployment: Deployment, member: int) -> bool:
    return is_ready(deployment.kube.get(healthy_member.pod_of(deployment, member)) or {})


def _require_safe_replacement(deployment: Deployment, member: int) -> None:
    if reason := healthy_member.blocking_reason(deployment, member):
        raise CommandError(f"etcd-{member} was not replaced: its pod is ready, and {reason}")


def _request_replacement(deployment: Deployment, member: int) -> ManualRequest:
    """Have the controller delete the member's claim, and kill its pod at once. That needs no quorum."""
    request = ManualRequest("", RequestKind.REPLACE, member=member)
    return cluster_record.write_request(deployment.kube, deployment.namespace, request)
