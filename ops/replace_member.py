"""`make replace-member`: replace a member whose node or volume is permanently lost."""

import sys

from controller.record import WITHDRAW_COMMAND, ManualRequest, Wish
from ops import placement
from ops.deployed import cluster_record
from ops.target import Target, add_arguments, target_of
from tools.arguments import Parser
from tools.confirmation import confirm
from tools.errors import CommandError


def replace(target: Target, member: int, yes: bool) -> None:
    """Request the replacement, and wait until all members vote again.

    Raises CommandError if there is no such member, if another manual request is under way, or if the wait fails.
    """
    kube, namespace = target.kube, target.namespace
    cluster_record.require_member(kube, namespace, member)
    request = cluster_record.read(kube, namespace).open_request
    if request is None:
        confirm(
            f"This replaces etcd-{member} in context {target.config['context']}, whose node or volume must be "
            "permanently lost: its pod and its volume claim are deleted. If the other members have no quorum, a new "
            "epoch begins with the newest data that they or backup have, and data that only this member has are lost.",
            yes,
        )
        request = cluster_record.write_request(kube, namespace, ManualRequest("", Wish.REPLACE, member=member))
    elif (request.wish, request.member) != (Wish.REPLACE, member):
        raise CommandError(
            f"`{cluster_record.command_for(request)}` is still under way: wait until it is done, or withdraw it with "
            f"`{WITHDRAW_COMMAND}`"
        )
    cluster_record.wait_until_healthy(kube, namespace, request)
    placement.print_warning(target)


def main() -> int:
    parser = Parser(prog="python -m ops.replace_member", description=__doc__)
    parser.add_argument("--member", type=int, required=True, metavar="N", help="N of pod etcd-N")
    parser.add_argument("--yes", action="store_true", help="don't ask")
    add_arguments(parser)
    return parser.run(lambda arguments: replace(target_of(arguments, deletes=True), arguments.member, arguments.yes))


if __name__ == "__main__":
    sys.exit(main())
