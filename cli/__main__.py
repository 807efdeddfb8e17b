"""The `ha-counter` command line. The commands' implementations are imported lazily, so that `--help` is fast."""

import re
import sys
from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import Any, BinaryIO

import click

from cli import run as run_defaults
from cli.token import print_token
from service.holds import HoldReason
from tools.errors import exit_code
lazy from cli.counters import delete, delete_with_prefix, print_counters
lazy from cli.deployment import Deployment, find_deployment
lazy from cli.highest_numbers import HighestNumbers, parse_name, parse_number
lazy from cli.hold import hold, resume
lazy from cli.move_member import move
lazy from cli.raise_counters import print_changes, raise_counters, read_file
lazy from cli.replace_member import replace
lazy from cli.restore import Choice, restore
lazy from cli.run.supervisor import run
lazy from cli.snapshots import export, print_list, take
lazy from cli.status import print_status

_yes = click.option("--yes", "-y", is_flag=True, help="Skip the confirmation prompt.")
_output = click.option(
    "--output",
    "-o",
    "output_format",
    type=click.Choice(["table", "json"], case_sensitive=False),
    default="table",
    help="Output format.",
)


def _member_number(text: str) -> int:
    number = str(text).strip().lower().removeprefix("etcd-")
    if not number.isdecimal():
        raise click.BadParameter(f"{text!r} is not a member: it must be a number or a pod name, such as 1 or etcd-1")
    return int(number)


_member = click.argument("member", metavar="N", type=_member_number)


def _parse_reasons(context: click.Context, option: click.Parameter, values: tuple[str, ...]) -> set[HoldReason]:
    """Return the reasons in all values. A value may list several, as make's `REASON=loss,manual` does."""
    choice = click.Choice([reason.value for reason in HoldReason], case_sensitive=False)
    words = (word for value in values for word in re.split(r"[\s,]+", value.strip()))
    return {HoldReason(choice.convert(word, option, context)) for word in words}


def _store_flag(context: click.Context, option: click.Parameter, value: str | None) -> None:
    """Store a flag's value in the click context.

    Reject an empty value, which usually comes from an unset shell variable. Otherwise, the command would act on the
    default cluster or namespace.
    """
    if value is not None:
        if not value.strip():
            raise click.BadParameter("the value is empty: pass a value, or omit the option")
        context.meta[str(option.name)] = value


def _kubectl_flags[Command: Callable[..., Any]](command: Command) -> Command:
    """Add kubectl's flags. They are accepted before and after the subcommand. If a flag is in both, the last wins."""
    for names, metavar, help_text in (
        (
            ("--namespace", "-n"),
            "NAME",
            "Namespace of the deployment. [default: the context's namespace if a counter is deployed there, "
            "otherwise the only namespace with a counter]",
        ),
        (("--context",), "NAME", "Kubeconfig context to use. [default: the current context]"),
        (("--kubeconfig",), "FILE", "Path to the kubeconfig file. [default: KUBECONFIG or ~/.kube/config]"),
    ):
        option = click.option(*names, metavar=metavar, callback=_store_flag, expose_value=False, help=help_text)
        command = option(command)
    return command


def _with_deployment(*, changes: bool = False) -> Callable[[Callable[..., int | None]], Callable[..., None]]:
    """Return a decorator that passes a command the deployment that kubectl's flags select.

    Set `changes` for a command that modifies the deployment. The namespace and context are then printed first.
    """

    def decorate(command: Callable[..., int | None]) -> Callable[..., None]:
        def call(**arguments: Any) -> int | None:  # noqa: ANN401 - each command has its own arguments
            flags = click.get_current_context().meta
            deployment = find_deployment(*(flags.get(name, "") for name in ("kubeconfig", "context", "namespace")))
            if changes:
                print(f"in {deployment.location}", file=sys.stderr)
            return command(deployment, **arguments)

        return _kubectl_flags(wraps(command)(lambda **arguments: sys.exit(exit_code(lambda: call(**arguments)))))

    return decorate


class _Interrupted(BaseException):
    """A stand-in for KeyboardInterrupt, which click would catch and turn into exit code 1."""


class _Group(click.Group):
    """A command group that lets Ctrl-C terminate the process with SIGINT.

    By default, click exits with 1 instead, and a shell loop that runs the command would then continue.
    """

    def invoke(self, ctx: click.Context) -> Any:  # noqa: ANN401 - as in click
        try:
            return super().invoke(ctx)
        except KeyboardInterrupt as interrupt:
            raise _Interrupted(str(interrupt) or "interrupted") from None

    def main(self, *arguments: Any, **options: Any) -> Any:  # noqa: ANN401 - as in click
        try:
            return super().main(*arguments, **options)
        except _Interrupted as interrupt:
            raise KeyboardInterrupt(*interrupt.args) from None


@click.group(cls=_Group, context_settings={"help_option_names": ["--help", "-h"], "max_content_width": 120})
@_kubectl_flags
@click.version_option(package_name="ha-counter", message="%(prog)s %(version)s")
def main() -> None:
    """Operate a highly available counter on Kubernetes. You need only a kubeconfig.

    \b
    Examples:
      ha-counter status --context prod --namespace orders
      ha-counter export orders.db
      ha-counter restore --file orders.db
      ha-counter delete invoices-2019

    \b
    For completion in bash 4.4 or later, add this to ~/.bashrc:
      eval "$(_HA_COUNTER_COMPLETE=bash_source ha-counter)"
    """


@main.command("status", epilog="Example: ha-counter status --output json")
@_output
@_with_deployment()
def status_command(deployment: Deployment, output_format: str) -> int:
    """Show the count, any problems, and each component's state. Exits with 1 if there is a problem."""
    return print_status(deployment, output_format)


@main.command("counters", epilog="Example: ha-counter counters invoices-")
@click.argument("prefix", default="")
@_output
@_with_deployment()
def counters_command(deployment: Deployment, prefix: str, output_format: str) -> None:
    """List the counters' names and totals. With PREFIX, list only the counters whose names begin with PREFIX."""
    print_counters(deployment, prefix, output_format)


@main.command("delete", epilog="Example: ha-counter delete invoices-2019")
@click.argument("name")
@click.option("--prefix", "is_prefix", is_flag=True, help="Delete all counters whose names begin with NAME.")
@_yes
@_with_deployment(changes=True)
def delete_command(deployment: Deployment, name: str, is_prefix: bool, yes: bool) -> None:
    """Delete a counter. Shows the counter's total, and asks for confirmation first."""
    if is_prefix:
        delete_with_prefix(deployment, name.strip(), yes)
    else:
        delete(deployment, name.strip(), yes)


@main.command("raise", epilog="Example: ha-counter raise invoices-2026 449")
@click.argument("name", required=False)
@click.argument("number", required=False)
@click.option(
    "--file",
    type=click.Path(exists=True, dir_okay=False, allow_dash=True),
    help="A list with a name and a number in each line, such as a CSV file. Use - for standard input, with --yes "
    "or --dry-run.",
)
@click.option("--dry-run", "is_dry_run", is_flag=True, help="Print every change, but change nothing.")
@_yes
@_with_deployment(changes=True)
def raise_command(
    deployment: Deployment, name: str | None, number: str | None, file: str | None, is_dry_run: bool, yes: bool
) -> None:
    """Raise counters to the highest numbers that you have stored. Shows the changes, and asks for confirmation.

    The counter NAME then continues with NUMBER + 1. A counter that is high enough does not change, so you can repeat
    the command, even while clients count.
    """
    if file == "-" and not (yes or is_dry_run):
        raise click.UsageError("--file - needs --yes or --dry-run, because standard input can't also answer the prompt")
    if file is not None and name is None:
        highest = read_file(file)
    elif file is None and name is not None and number is not None:
        highest = HighestNumbers({parse_name(name): parse_number(number)})
    else:
        raise click.UsageError("pass either NAME and NUMBER, or --file FILE")
    if is_dry_run:
        print_changes(deployment, highest)
    else:
        raise_counters(deployment, highest, yes)


@main.command("hold", epilog="Example: ha-counter hold --namespace orders")
@_with_deployment(changes=True)
def hold_command(deployment: Deployment) -> None:
    """Put counting on hold. When the command returns, increments get 503 until you run `resume`."""
    hold(deployment)


@main.command("resume", epilog="Example: ha-counter resume --yes --reason loss")
@_yes
@click.option(
    "--reason",
    "reasons",
    metavar="REASON",
    multiple=True,
    callback=_parse_reasons,
    help=f"A reason for the hold that the command may end: {', '.join(HoldReason)}. Repeat the option for several. "
    "[default: manual with --yes, otherwise any]",
)
@_with_deployment(changes=True)
def resume_command(deployment: Deployment, yes: bool, reasons: set[HoldReason]) -> None:
    """Resume counting after a hold. Shows its reasons and the first totals, and asks for confirmation."""
    resume(deployment, yes, reasons)


@main.command("snapshot", epilog="Example: ha-counter snapshot --namespace orders")
@_with_deployment(changes=True)
def snapshot_command(deployment: Deployment) -> None:
    """Take a snapshot of the data now."""
    take(deployment)


@main.command("snapshots", epilog="Example: ha-counter snapshots --output json")
@_output
@_with_deployment()
def snapshots_command(deployment: Deployment, output_format: str) -> None:
    """List the snapshots that you can restore."""
    print_list(deployment, output_format)


@main.command("export", epilog="Example: ha-counter export orders.db")
@click.argument("file", type=click.Path(dir_okay=False, allow_dash=True))
@click.option("--snapshot", metavar="NAME", default="latest", show_default=True, help="The snapshot to export.")
@click.option("--yes", "-y", is_flag=True, help="Overwrite the file if it exists.")
@_with_deployment()
def export_command(deployment: Deployment, file: str, snapshot: str, yes: bool) -> None:
    """Export the data to a file.

    You can restore the file to this deployment or to another one. If FILE is -, write to standard output.
    """
    export(deployment, snapshot, file, yes)


@main.command("restore", epilog="Example: ha-counter restore --file orders.db --count back")
@click.argument("snapshot", default="")
@click.option("--file", type=click.File("rb"), help="Restore an exported file. Use - for standard input.")
@click.option("--empty", is_flag=True, help="Restore an empty database.")
@click.option(
    "--count",
    type=click.Choice(["back", "continue"], case_sensitive=False),
    help="back: roll the counters back to the restored totals. continue: keep any higher totals that the "
    "deployment has. With --yes, every source except latest needs this option. [default: prompt]",
)
@_yes
@_with_deployment(changes=True)
def restore_command(
    deployment: Deployment, snapshot: str, file: BinaryIO | None, empty: bool, count: str | None, yes: bool
) -> None:
    """Restore the data from a snapshot or a file. Shows how the counters will change, and asks for confirmation.

    SNAPSHOT is a snapshot's name, or `latest` for the newest available data. If you pass none of SNAPSHOT, --file and
    --empty, the command waits for a restore that is already in progress.
    """
    restore(deployment, Choice(snapshot, file, empty, count), yes)


@main.command("replace-member", epilog="Example: ha-counter replace-member 1")
@_member
@_yes
@_with_deployment(changes=True)
def replace_member_command(deployment: Deployment, member: int, yes: bool) -> None:
    """Replace an etcd member that is permanently lost, or needs another volume.

    N is the member's number, such as 1 for the pod etcd-1. Asks for confirmation first.
    """
    replace(deployment, member, yes)


@main.command("move-member", epilog="Example: ha-counter move-member 2")
@_member
@_yes
@_with_deployment(changes=True)
def move_member_command(deployment: Deployment, member: int, yes: bool) -> None:
    """Move an etcd member to the best zone and node.

    N is the member's number, such as 1 for the pod etcd-1. Asks for confirmation first.
    """
    move(deployment, member, yes)


@main.command("token")
def token_command() -> None:
    """Generate a token for a client. Prints the token, and the hash to add to the client's `tokens` in the config."""
    print_token()


@main.command("run", epilog="Example: ha-counter run --port 8080")
@click.option("--port", metavar="PORT", default=run_defaults.PORT, show_default=True, help="Port to listen on.")
@click.option(
    "--data",
    type=Path,
    metavar="FOLDER",
    default=run_defaults.FOLDER,
    show_default=True,
    help="Folder for etcd's data and the logs.",
)
def run_command(port: str, data: Path) -> None:
    """Run the counter on this machine, without Kubernetes. Ctrl-C stops it, and the next run resumes the count."""
    sys.exit(exit_code(lambda: run(port, data)))


if __name__ == "__main__":
    main(prog_name="ha-counter")
