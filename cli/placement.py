"""A warning if the loss of one zone or node would break the quorum."""

import sys
from contextlib import suppress

from cli.deployment import Deployment
from ha_counter.checks import placement
from ha_counter.errors import CommandError


def problems(deployment: Deployment) -> list[str]:
    def command_to_move(member: int) -> str:
        return deployment.command("move-member", str(member))

    with suppress(CommandError):  # the user may lack permission to read nodes, which are cluster-scoped
        return placement.problems(deployment.kube, deployment.namespace, command_to_move)
    return []


def print_warning(deployment: Deployment) -> None:
    for problem in problems(deployment):
        print(f"warning: {problem}", file=sys.stderr)
