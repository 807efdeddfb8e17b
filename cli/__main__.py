"""The `ha-counter` command line. Each command imports its implementation lazily, so that `--help` is fast."""

import sys
from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, BinaryIO, TypeVar

import click

from cli import run as run_defaults
from cli.token import print_token
from tools.errors import exit_code

if TYPE_CHECKING:
    from cli.deployment import Deployment

_Command = TypeVar("_Command", bound=Callable[..., Any])

_yes = click.option("--yes", "-y", is_flag=True, help="Don't ask.")
_output = click.option(
    "--output",
    "-o",
    "output_format",
    type=click.Choice(["table", "json"], case_sensitive=False),
    default="table",
    help="json is for programs.",
)


def _member_number(text: str) -> int:
    number = str(text).strip().lower().removeprefix("etcd-")
    if not number.isdecimal():
        raise click.BadParameter(f"{text!r} is not a member: it must be like 1 or etcd-1")
    return int(number)


_member = click.argument("member", metavar="N", type=_member_number)


def _note_flag(context: click.Context, option: click.Parameter, value: str | None) -> None:
    """Store a flag's value in the click context.

    Reject an empty value, which usually comes from an unset shell variable. Otherwise, the command would act on the
    default cluster or namespace.
    """
    if value is not None:
        if not value.strip():
            raise click.BadParameter("it is empty: give it a value, or leave it out")
        context.meta[str(option.name)] = value


def _kubectl_flags(command: _Command) -> _Command:
    """Add kubectl's flags. They are accepted before and after the subcommand. If a flag is in both, the last wins."""
    for names, metavar, default in (
        (("--namespace", "-n"), "NAME", "the context's if it has a deployment, or else the only deployment's"),
        (("--context",), "NAME", "the current context"),
        (("--kubeconfig",), "FILE", "KUBECONFIG or ~/.kube/config"),
    ):
        option = click.option(
            *names, metavar=metavar, callback=_note_flag, expose_value=False, help=f"[default: {default}]"
        )
        command = option(command)
    return command


def _with_deployment(*, changes: bool = False) -> Callable[[Callable[..., int | None]], Callable[..., None]]:
    """Return a decorator that passes a command the deployment that kubectl's flags select.

    Set `changes` for a command that modifies the deployment. The namespace and context are then printed first.
    """

    def decorate(command: Callable[..., int | None]) -> Callable[..., None]:
        def run(**arguments: Any) -> int | None:  # noqa: ANN401 - each command has its own arguments
            from cli.deployment import find_deployment

            flags = click.get_current_context().meta
            deployment = find_deployment(*(flags.get(name, "") for name in ("kubeconfig", "context", "namespace")))
            if changes:
                print(f"in {deployment.location}", file=sys.stderr)
            return command(deployment, **arguments)

        return _kubectl_flags(wraps(command)(lambda **arguments: sys.exit(exit_code(lambda: run(**arguments)))))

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
    """Operate a highly available counter. All it needs is a kubeconfig.

    \b
    Examples:
      ha-counter status --context prod --namespace orders
      ha-counter export orders.db
      ha-counter restore --file orders.db
      ha-counter delete invoices-2019

    \b
    For completion, add this to ~/.bashrc:
      eval "$(_HA_COUNTER_COMPLETE=bash_source ha-counter)"
    """


@main.command(epilog="Example: ha-counter status --output json")
@_output
@_with_deployment()
def status(deployment: "Deployment", output_format: str) -> int:
    """Show the count, what is wrong, and the state of each part. The exit code is 1 if something is wrong."""
    from cli.status import print_status

    return print_status(deployment, output_format)


@main.command(epilog="Example: ha-counter counters invoices-")
@click.argument("prefix", default="")
@_output
@_with_deployment()
def counters(deployment: "Deployment", prefix: str, output_format: str) -> None:
    """List the counters' names and totals. With PREFIX, list only those whose names begin with it."""
    from cli.counters import print_counters

    print_counters(deployment, prefix, output_format)


@main.command(epilog="Example: ha-counter delete invoices-2019")
@click.argument("name")
@_yes
@_with_deployment(changes=True)
def delete(deployment: "Deployment", name: str, yes: bool) -> None:
    """Delete a counter. Shows its total, and asks."""
    from cli.counters import delete

    delete(deployment, name.strip(), yes)


@main.command(epilog="Example: ha-counter snapshot --namespace orders")
@_with_deployment(changes=True)
def snapshot(deployment: "Deployment") -> None:
    """Take a snapshot of the data now."""
    from cli.snapshots import take

    take(deployment)


@main.command(epilog="Example: ha-counter snapshots --output json")
@_output
@_with_deployment()
def snapshots(deployment: "Deployment", output_format: str) -> None:
    """List the snapshots that you can restore."""
    from cli.snapshots import print_list

    print_list(deployment, output_format)


@main.command(epilog="Example: ha-counter export orders.db")
@click.argument("file", type=click.Path(dir_okay=False, allow_dash=True))
@click.option("--snapshot", metavar="NAME", default="latest", show_default=True, help="The snapshot to export.")
@click.option("--yes", "-y", is_flag=True, help="Overwrite the file if it exists.")
@_with_deployment()
def export(deployment: "Deployment", file: str, snapshot: str, yes: bool) -> None:
    """Copy the data to a file. You can restore it here or elsewhere. The FILE - is standard output."""
    from cli.snapshots import export

    export(deployment, snapshot, file, yes)


@main.command(epilog="Example: ha-counter restore --file orders.db --count back")
@click.argument("snapshot", default="")
@click.option("--file", type=click.File("rb"), help="Restore an exported file. - is standard input.")
@click.option("--empty", is_flag=True, help="Begin without any data.")
@click.option(
    "--count",
    type=click.Choice(["back", "continue"], case_sensitive=False),
    help="Whether the count goes back to the restored one, or continues from the one that the replicas remember. "
    "[default: asks; back with --yes]",
)
@_yes
@_with_deployment(changes=True)
def restore(
    deployment: "Deployment", snapshot: str, file: BinaryIO | None, empty: bool, count: str | None, yes: bool
) -> None:
    """Restore the data from a snapshot or a file. Says what that does to the count, and asks.

    SNAPSHOT is a snapshot's name, or `latest` for the newest data that exist. Without SNAPSHOT, --file and --empty,
    this waits for a restore that is under way.
    """
    from cli.restore import Choice, restore

    restore(deployment, Choice(snapshot, file, empty, count), yes)


@main.command(epilog="Example: ha-counter replace-member 1")
@_member
@_yes
@_with_deployment(changes=True)
def replace_member(deployment: "Deployment", member: int, yes: bool) -> None:
    """Replace a member that is permanently lost. N is that of the pod etcd-N. Asks first."""
    from cli.replace_member import replace

    replace(deployment, member, yes)


@main.command(epilog="Example: ha-counter move-member 2")
@_member
@_yes
@_with_deployment(changes=True)
def move_member(deployment: "Deployment", member: int, yes: bool) -> None:
    """Move a member to the best zone and node. N is that of the pod etcd-N. Asks first."""
    from cli.move_member import move

    move(deployment, member, yes)


@main.command()
def token() -> None:
    """Print a new token for a client. Its hash goes into the config."""
    print_token()


@main.command(epilog="Example: ha-counter run --port 8080")
@click.option("--port", metavar="PORT", default=run_defaults.PORT, show_default=True, help="Where it answers.")
@click.option("--data", type=Path, metavar="FOLDER", default=run_defaults.FOLDER, show_default=True, help="Its data.")
def run(port: str, data: Path) -> None:
    """Start the counter on this machine, without Kubernetes. Ctrl-C ends it, and the next run goes on counting."""
    from cli.run.supervisor import run

    sys.exit(exit_code(lambda: run(port, data)))


if __name__ == "__main__":
    main(prog_name="ha-counter")
