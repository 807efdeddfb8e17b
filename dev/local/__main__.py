"""`python -m local`: a real three-node Kubernetes cluster on this machine."""

import argparse
import os
import shlex
import sys

from rich.console import Console
from rich.table import Table

from local.cluster import binaries, cluster
from local.layout import DEFAULT_NAME, DEFAULT_SIZE, MAX_SIZE, Layout, existing_layout
from local.machine import cgroups, daemons
from tools.arguments import Parser


def main() -> int:
    parser = Parser(prog="python -m local", description=__doc__)
    parser.add_argument("--cluster", default=DEFAULT_NAME, help="the cluster's name (default: %(default)s)")
    commands = parser.add_subparsers(dest="command", required=True)
    up = commands.add_parser("up", help="start all cluster components that are not running")
    sizes = range(1, MAX_SIZE + 1)
    up.add_argument("--nodes", type=int, choices=sizes, metavar="N", help=f"1 to {MAX_SIZE}; default: {DEFAULT_SIZE}")
    commands.add_parser("down", help="stop the cluster; its objects and volumes stay for the next `up`")
    commands.add_parser("destroy", help="stop the cluster and remove it with its volumes")
    commands.add_parser("status", help="show the daemons, their memory and their logs")
    commands.add_parser("build", help="only build the programs and the base image")
    commands.add_parser(
        "env", help="print the environment variables that point kubectl, docker and pulumi at the cluster"
    )
    # Pass on all arguments after `kubectl`, including options. No argument can begin with NUL, so with that as the
    # option prefix, argparse treats none of them as an option.
    kubectl = commands.add_parser("kubectl", help="run kubectl against the cluster", prefix_chars="\0", add_help=False)
    kubectl.add_argument("words", nargs=argparse.REMAINDER)
    return parser.run(_run)


def _run(arguments: argparse.Namespace) -> int:
    name = arguments.cluster
    if arguments.command == "up":
        with cluster.lock(name):
            cluster.up(name, arguments.nodes)
            print(f'The cluster is up. To use it: eval "$(.venv/bin/python -m local --cluster {name} env)"')
    elif arguments.command == "down":
        with cluster.lock(name):
            cluster.down(existing_layout(name))
    elif arguments.command == "destroy":
        with cluster.lock(name):
            cluster.destroy(existing_layout(name))
    elif arguments.command == "status":
        return _show_status(existing_layout(name))
    elif arguments.command == "build":
        cluster.build()
    elif arguments.command == "env":
        for variable, value in existing_layout(name).environment.items():
            print(f"export {variable}={shlex.quote(value)}")
    elif arguments.command == "kubectl":
        layout = existing_layout(name)
        daemons.require_running(layout)
        os.execve(binaries.kubernetes("kubectl"), ["kubectl", *arguments.words], {**os.environ, **layout.environment})
    return 0


def _show_status(layout: Layout) -> int:
    table = Table("daemon", "process", "memory", "log", box=None)
    all_run = True
    for name in daemons.started(layout):
        group = daemons.group(layout, name)
        pid = min(cgroups.process_ids(group), default=None)
        all_run = all_run and pid is not None
        table.add_row(
            name,
            str(pid or "[red]not running[/red]"),
            f"{cgroups.memory(group) >> 20} MiB",
            daemons.log_file(layout, name).name,
        )
    Console().print(table)
    print(f"logs are in {layout.logs}")
    print(f"total memory, including pods: {cgroups.memory(layout.cgroup) >> 20} MiB")
    return 0 if all_run and table.rows else 1


if __name__ == "__main__":
    sys.exit(main())
