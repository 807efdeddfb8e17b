"""`python -m local.snapshots take | list | export | restore`: the former names of `ha-counter` commands."""

import argparse
import sys

from ops.commands import run
from ops.target import add_arguments
from tools.arguments import Parser


def main() -> int:
    parser = Parser(prog="python -m local.snapshots", description=__doc__, epilog="See `ha-counter --help` for more.")
    parser.add_argument("command", choices=["take", "list", "export", "restore"])
    add_arguments(parser)
    for option in ("snapshot", "file", "format", "count"):
        parser.add_argument(f"--{option}")
    for flag in ("yes", "empty"):
        parser.add_argument(f"--{flag}", action="store_true")
    return parser.run(_run)


def _run(arguments: argparse.Namespace) -> None:
    command = {"take": "snapshot", "list": "snapshots"}.get(arguments.command, arguments.command)
    options = {
        "snapshot": arguments.snapshot,
        "file": arguments.file,
        "output": arguments.format,
        "count": arguments.count,
    }
    argument = options.pop("file" if command == "export" else "snapshot")
    words = [f"--{name}={value}" for name, value in options.items() if value]
    words += [f"--{flag}" for flag in ("yes", "empty") if getattr(arguments, flag)]
    run(arguments, command, [*words, "--", argument] if argument else words)


if __name__ == "__main__":
    sys.exit(main())
