"""Show in one minute that no increment is lost when etcd's leader and a volume are deleted and all replicas restart.

The tour runs its commands against the counter that `make up` deployed, and waits for Enter before each scene. If the
counter requires a token, the tour reads it from the environment variable COUNTER_TOKEN.
"""

import argparse
import os
import shlex
import subprocess
import sys
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import dataclass
from pathlib import Path

import requests
from rich.console import Console

from chaos.clients import incrementing
from chaos.faults import leader
from chaos.history import answered, examine, longest_gap
from chaos.system import System
from cli.deployed import cluster_record
from ha_counter.errors import CommandError
from local.cluster import binaries
from ops.address import answering_address
from ops.target import add_arguments, target_of
from ops.welcome import CURL_WITH_TOKEN
from tools.arguments import Parser
from tools.commands import run
from tools.confirmation import confirm
from tools.ports import LOCALHOST
from tools.waiting import wait_for
from tour.tunnel import tunnel

CLIENTS = 4


def main() -> int:
    parser = Parser(prog="python -m tour", description=__doc__)
    add_arguments(parser)
    parser.add_argument("--yes", action="store_true", help="skip the confirmation prompt and the pauses")
    parser.add_argument("--record", type=Path, metavar="FILE", help="save the tour's output as an SVG image")
    return parser.run(_run)


def _run(arguments: argparse.Namespace) -> None:
    target = target_of(arguments, deletes=True)
    kube, namespace, context = target.kube, target.namespace, target.config["context"]
    if (cluster_record.member_count(kube, namespace), target.config["counterReplicas"]) != (3, "3"):
        raise CommandError("the tour is for a counter with three members and three replicas")
    confirm(
        f"This deletes pods and a volume of {namespace} in context {context}. They come back, and the count stays.",
        arguments.yes,
        "YES=1",
    )
    port = int(target.config["nodePort"])
    host = None if target.config["serviceType"] == "ClusterIP" else answering_address(kube, namespace, port)
    os.environ["PATH"] += f":{binaries.kubernetes('kubectl').parent}"  # for machines that have no kubectl
    if kubeconfig := target.config["kubeconfig"]:
        os.environ["KUBECONFIG"] = str(Path(kubeconfig).expanduser())
    token = os.environ.get("COUNTER_TOKEN", "").strip()
    with nullcontext(port) if host else tunnel(kube, namespace, "counter", 8080) as port:
        system = DeployedSystem(target, port, token, host=host or LOCALHOST)
        _require_permissions(system)
        tour = Tour(system, waits=not arguments.yes)
        tour.play()
    if arguments.record:
        tour.console.save_svg(str(arguments.record), title="A tour of ha-counter")


def _require_permissions(system: System) -> None:
    """Raise CommandError if the counter rejects the tour's requests. The check uses `limit=0`, so it counts nothing."""
    for path in ("/status", "/increment?limit=0"):
        with suppress(requests.RequestException):  # the tour waits for a counter that does not answer yet
            if (response := system.get(path)).status_code in (401, 403):
                raise CommandError(
                    f"the counter refuses the tour: {response.json()['message']} Set the environment variable "
                    'COUNTER_TOKEN to the token of a client with `count: ["*"]`'
                )


@dataclass(frozen=True, kw_only=True)
class DeployedSystem(System):
    """A counter in any kind of cluster. It is reached at a single address, and managed with the kubectl on PATH."""

    host: str

    @property
    def kubectl_options(self) -> str:
        """The kubectl options that select the counter. A local cluster needs no `--context`, as it has only one."""
        context = [] if self.target.layout else ["--context", self.target.config["context"]]
        return shlex.join([*context, "--namespace", self.namespace])

    @property
    def addresses(self) -> list[str]:
        return [self.host]

    def kubectl(self, *arguments: str) -> str:
        return run(["kubectl", *shlex.split(self.kubectl_options), *arguments])


class Tour:
    """A console that runs the tour's commands, and shows their output."""

    def __init__(self, system: DeployedSystem, *, waits: bool) -> None:
        """`waits`: whether the tour waits for Enter before each scene."""
        self.console = Console(width=110, record=True, highlight=False)
        self._system = system
        self._waits = waits
        self._needs_keys = system.target.config["requireIdempotencyKey"] == "true"

    def play(self) -> None:
        """Show all scenes. Raises CommandError if an increment is lost, or counted twice."""
        system, options = self._system, self._system.kubectl_options
        system.wait_until_healthy()
        if system.read_hold():
            raise CommandError("counting is on hold, so the tour can't count: `make status` says what to do")
        self._explain("Each request increments the counter. Three replicas serve requests, and share one count.")
        self._increment()
        self._increment()

        name = leader(system)["metadata"]["name"]
        self._explain(f"Three etcd members store the count. Their leader, {name}, is deleted.")
        with self._checked_increments():
            self._run_command(f"kubectl delete pod {name} {options} --now")

        self._explain(f"Now {name} also loses its volume and all its data. The controller replaces the member.")
        with self._checked_increments():
            self._run_command(f"kubectl delete pvc data-{name} {options} --wait=false")
            self._run_command(f"kubectl delete pod {name} {options} --now")

        self._explain("All replicas are replaced, as in a rolling update.")
        with self._checked_increments():
            self._run_command(f"kubectl rollout restart deployment/counter-deployment {options}")
            self._run_command(f"kubectl rollout status deployment/counter-deployment {options} | tail --lines=1")
        self._explain("Not one increment was lost, and none was counted twice.")

    def _increment(self) -> None:
        system = self._system
        curl = CURL_WITH_TOKEN if system.token else "curl"
        if self._needs_keys:
            curl += f" -H 'Idempotency-Key: {uuid.uuid4().hex}'"
        self._run_command(f"{curl} --silent {system.host}:{system.port}/increment")

    def _explain(self, text: str) -> None:
        if self._waits:
            with suppress(EOFError):  # treat Ctrl-D like Enter
                input("\n[Enter] ")
        self.console.print(f"\n[bold]{text}")

    def _run_command(self, command: str) -> None:
        """Show a command, and what it prints. Raises CommandError if it fails."""
        self.console.print(f"[green]$[/] [cyan]{command}")
        no_proxy = {"NO_PROXY": "*", "no_proxy": "*"}
        shell = ["bash", "-c", f"set -o pipefail; {command} 2>&1"]
        completed = subprocess.run(
            shell, env={**os.environ, **no_proxy}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, encoding="utf-8"
        )
        if completed.returncode != 0:
            raise CommandError(f"{command}: failed with exit code {completed.returncode}: {completed.stdout.strip()}")
        self.console.print(completed.stdout.rstrip(), markup=False)

    @contextmanager
    def _checked_increments(self) -> Iterator[None]:
        """Have clients increment during the block and until the system is healthy again. Then check the values."""
        before, started_at = self._system.fetch_total(), time.monotonic()
        with incrementing(self._system, CLIENTS, keyed=CLIENTS if self._needs_keys else 0) as answers:
            wait_for("an increment", lambda: answered(answers))
            yield
            self._system.wait_until_healthy()
        after, seconds = self._system.fetch_total(), time.monotonic() - started_at
        if problems := examine(answers, before, after).problems:
            raise CommandError(f"the count is not exact: {'; '.join(problems)}")
        values = {answer.value for answer in answered(answers)}  # a client with keys gets each value twice
        self.console.print(
            f"All is well again after {seconds:.0f} s. {CLIENTS} clients received {len(values):,} values, "
            f"and the count went from {before:,} to {after:,}. The longest wait was {longest_gap(answers):.1f} s.",
            style="bold",
        )


if __name__ == "__main__":
    sys.exit(main())
