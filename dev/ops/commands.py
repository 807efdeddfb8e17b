"""Run a `ha-counter` command against a stack's deployment, as the `make` targets do."""

import argparse
import contextlib
import sys

from cli.__main__ import main as ha_counter
from local.cluster import cluster
from ops.target import add_arguments, target_of
from tools.arguments import Parser


def main() -> int:
    parser = Parser(prog="python -m ops.commands", description=__doc__)
    add_arguments(parser)
    parser.add_argument("command", help="the ha-counter command, such as status")
    parser.add_argument("words", nargs=argparse.REMAINDER, help="the command's options and arguments")
    return parser.run(_run)


def _run(arguments: argparse.Namespace) -> None:
    """Run the command, and exit with its code."""
    command = arguments.command
    target = target_of(arguments, deletes=command in ("restore", "replace-member", "move-member"))
    deployment = target.deployment
    flags = [f"--context={deployment.kube.context.name}", f"--namespace={deployment.namespace}"]
    flags += [f"--kubeconfig={deployment.kubeconfig}"] if deployment.kubeconfig else []
    # Lock the local cluster during a restore, so that no other command changes the deployment at the same time.
    with cluster.lock(target.layout.name) if target.layout and command == "restore" else contextlib.nullcontext():
        ha_counter([*flags, command, *arguments.words], prog_name="ha-counter")


if __name__ == "__main__":
    sys.exit(main())
