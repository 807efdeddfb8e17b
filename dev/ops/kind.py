"""A kind cluster (Kubernetes in Docker), which `make up` creates or starts if the stack file names a kind context."""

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

# kind names each context with this prefix, followed by the cluster's name.
KIND_PREFIX = "kind-"

CONFIG = PROJECT_FOLDER / "kind.yaml"


def up(context: str, kubeconfig: str) -> None:
    """Create the context's cluster, or start it if it is stopped, and wait until its API server accepts requests.

    Raises CommandError with advice on how to fix the problem.
    """
    name = context.removeprefix(KIND_PREFIX)
    for program in ("docker", "kind"):
        if shutil.which(program) is None:
            raise CommandError(
                f"context {context!r} is a kind cluster, which needs `{program}` on PATH: install it, or use "
                "another cluster with `make up CONTEXT=name STACK=name`"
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
    # An API server that has just started rejects all requests until it has loaded its RBAC rules.
    wait_for(f"the API server of the kind cluster {name} answers", lambda: Kube(context, kubeconfig).kinds("v1"))


def _create(options: list[str]) -> None:
    """Run `kind create cluster` with these options, which also adds the cluster's context to the kubeconfig."""
    for port in re.findall(r"hostPort: (\d+)", CONFIG.read_text(encoding="utf-8")):
        if is_taken(int(port)):
            raise CommandError(
                f"port {port} is taken, and the kind cluster needs it: stop the program that uses it, such as "
                "`make run` or a local cluster, or choose another `hostPort` in kind.yaml"
            )
    try:
        run_interactive(["kind", "create", "cluster", *options, "--config", str(CONFIG)], "kind failed; see above")
    except SystemExit:  # Ctrl-C leaves an incomplete cluster, which kind would treat as complete
        # Run the cleanup in a new session, so that a second Ctrl-C does not interrupt it.
        run_interactive(["kind", "delete", "cluster", *options], "kind failed; see above", start_new_session=True)
        raise
