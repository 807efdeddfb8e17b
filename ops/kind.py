"""A kind cluster: Kubernetes in Docker containers. It is created, or started, if a stack's own context names one."""

import re
import shutil
from pathlib import Path

from ha_counter.errors import CommandError
from ha_counter.kube.kubeconfig import contexts_of
from ops.stack_config import PROJECT_FOLDER
from tools import locks
from tools.commands import run, run_interactive
from tools.folders import user_state_root
from tools.kube.kube import Kube
from tools.ports import is_taken
from tools.waiting import wait_for

# The names of kind's contexts begin with this, and end with the cluster's name.
KIND_PREFIX = "kind-"

CONFIG = PROJECT_FOLDER / "kind.yaml"


def up(context: str, kubeconfig: str) -> None:
    """Create the context's cluster, or start it if it is stopped. Wait until its API server accepts the user's login.

    Raises CommandError that says what to do.
    """
    name = context.removeprefix(KIND_PREFIX)
    for program in ("docker", "kind"):
        if shutil.which(program) is None:
            raise CommandError(
                f"context {context!r} is a cluster of kind's, which needs `{program}` on PATH: install it, or use "
                "another cluster of yours with `make up CONTEXT=name STACK=name`"
            )
    # kind does not expand `~`.
    options = ["--name", name, *(["--kubeconfig", str(Path(kubeconfig).expanduser())] if kubeconfig else [])]
    with locks.held(user_state_root() / "kind.lock"):
        if name in run(["kind", "get", "clusters"]).splitlines():
            # kind also lists clusters whose nodes are stopped, as after a restart of this machine. `docker start` does
            # not affect nodes that run.
            run(["docker", "start", *run(["kind", "get", "nodes", "--name", name]).split()])
        else:
            _create(options)
        if context not in contexts_of(kubeconfig):
            run(["kind", "export", "kubeconfig", *options])
    print(f"Waiting for the API server of the kind cluster {name} ...", flush=True)
    # An API server that has just started refuses every login until it has loaded its permissions.
    wait_for(f"the API server of the kind cluster {name} answers", lambda: Kube(context, kubeconfig).kinds("v1"))


def _create(options: list[str]) -> None:
    """Create the cluster that these options of kind's name, and write its context into their kubeconfig."""
    for port in re.findall(r"hostPort: (\d+)", CONFIG.read_text(encoding="utf-8")):
        if is_taken(int(port)):
            raise CommandError(
                f"port {port} is taken, and the kind cluster needs it: end what has it, like `make run` or a local "
                "cluster, or choose another `hostPort` in kind.yaml"
            )
    try:
        run_interactive(["kind", "create", "cluster", *options, "--config", str(CONFIG)], "kind failed; see above")
    except SystemExit:  # Ctrl-C leaves an incomplete cluster, which kind would take for a complete one
        # In a session of its own, which Ctrl-C does not reach.
        run_interactive(["kind", "delete", "cluster", *options], "kind failed; see above", start_new_session=True)
        raise
