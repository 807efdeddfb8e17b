"""Deploy a stack to its own context, or delete it there, without the Pulumi CLI, as `make` does with ENGINE=local."""

import argparse
import sys

from ops import stack_config
from ops.engine.builtin_engine import BuiltinEngine
from tools.arguments import Parser
from tools.errors import CommandError


def main() -> int:
    parser = Parser(prog="python -m ops.deploy", description=__doc__)
    parser.add_argument("command", choices=("up", "down"))
    parser.add_argument("--dry-run", action="store_true", help="with `up`: say what it would do, and do nothing")
    stack_config.add_arguments(parser)
    return parser.run(_run)


def _run(arguments: argparse.Namespace) -> None:
    engine = BuiltinEngine(stack_config.load(arguments.stack, dict(arguments.config)))
    if arguments.command == "up":
        engine.up(dry_run=arguments.dry_run)
    elif arguments.dry_run:
        raise CommandError("--dry-run goes with `up` alone; nothing was deleted")
    else:
        engine.down()


if __name__ == "__main__":
    sys.exit(main())
