"""`replace-member`: replace a member whose node or volume is permanently lost."""

from cli import placement
from cli.deployed import cluster_record
from cli.deployment import Deployment
from controller.record import WITHDRAW_COMMAND, ManualRequest, RequestKind
from ha_counter.errors import CommandError
from tools.confirmation import confirm


def replace(deployment: Deployment, member: int, yes: bool) -> None:
    """Request the replacement, and wait until all members vote again.

    Raises CommandError if there is no such member, if another manual request is in progress, or if waiting fails.
    """
    kube, namespace = deployment.kube, deployment.namespace
    cluster_record.require_member(kube, namespace, member)
    request = cluster_record.read(kube, namespace).open_request
    if request is None:
        confirm(
            f"This replaces etcd-{member} in {deployment.location}, and deletes its pod and its volume claim. Do this "
            "only if its node or volume is permanently lost, or if it needs another volume and all members are ready. "
            "If the other members have no quorum, a new epoch begins with the newest data that they or the backup "
            "service have, and data that only this member has are lost.",
            yes,
        )
        request = cluster_record.write_request(kube, namespace, ManualRequest("", RequestKind.REPLACE, member=member))
    elif (request.kind, request.member) != (RequestKind.REPLACE, member):
        advice = deployment.complete_commands(f"wait until it is done, or withdraw it with `{WITHDRAW_COMMAND}`")
        raise CommandError(f"`{cluster_record.command_for(deployment, request)}` is still in progress: {advice}")
    cluster_record.wait_until_healthy(deployment, request)
    placement.print_warning(deployment)
