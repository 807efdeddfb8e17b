"""The programs that the counter is compared with. They share one image, and run in the same cluster."""

import os
import shutil
import string
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from chaos.system import System
from cli.run.folder import first_port, member_ports
from local import docker_images
from local.cluster.images import dockerfile_image
from ops.stack_config import PROJECT_FOLDER
from tools import etcd_programs, go_compiler, go_module
from tools.commands import run
from tools.ports import LOCALHOST, answers_ok
from tools.waiting import wait_for

PROGRAMS = Path(__file__).parent / "programs"

# For each program: the number of its pods, its port, and its port on every node (0: any).
# None may be named like a workload of the counter: `System.pods("etcd")` finds only the counter's own pods.
WORKLOADS = {
    "baseline": (1, 8080, 30181),
    "postgres": (1, 5432, 0),
    "postgres-app": (3, 8080, 30182),
    "redis": (1, 6379, 0),
    "redis-app": (3, 8080, 30183),
}


def deploy(system: System) -> None:
    """Build the image, and run all programs in a namespace of their own. Raises CommandError."""
    image = _build(system)
    baselines_system = system.in_namespace("bench")
    baselines_system.kubectl("create", "namespace", baselines_system.namespace)
    template = string.Template((PROGRAMS / "deployment.yaml").read_text(encoding="utf-8"))
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", suffix=".yaml") as manifests:
        for name, (replicas, port, node_port) in WORKLOADS.items():
            manifests.write(
                template.substitute(name=name, image=image, replicas=replicas, port=port, node_port=node_port)
            )
        manifests.flush()
        baselines_system.kubectl("apply", f"--filename={manifests.name}")
    for name, (*_, node_port) in WORKLOADS.items():
        baselines_system.kubectl("rollout", "status", f"deployment/{name}", "--timeout=300s")
        if node_port:
            counter = replace(baselines_system, port=node_port)
            wait_for(f"a count of {name}", lambda counter=counter: counter.get_json("/fetch"))  # type: ignore[misc]


@contextmanager
def standalone_counter(port: int, clients: str = "") -> Iterator[str]:
    """Run the counter on this machine, as `make run` does. With `clients`, which is JSON, it requires tokens.

    Yields the URLs of its members, separated by commas.
    """
    with tempfile.TemporaryDirectory() as data:
        command = [sys.executable, "-m", "ops.run", f"--port={port}", f"--data={data}"]
        environment = {**os.environ, "COUNTER_CLIENTS": clients}
        program = subprocess.Popen(command, cwd=PROJECT_FOLDER, env=environment, stdout=subprocess.DEVNULL)
        try:
            wait_for("the counter without a cluster", lambda: answers_ok(f"http://{LOCALHOST}:{port}/healthz"))
            yield ",".join(f"http://{LOCALHOST}:{one}" for one in member_ports(first_port(Path(data), port)))
        finally:
            program.terminate()
            program.wait()


def _build(system: System) -> str:
    """Build and push the image, and return its digest. The environment must be that of the local cluster."""
    print("building the programs to compare with", flush=True)
    bases = [f"ARG {argument}={dockerfile_image(argument)}\n" for argument in ("ETCD_IMAGE", "PYTHON_IMAGE")]
    with tempfile.TemporaryDirectory() as folder:
        context = shutil.copytree(PROGRAMS, Path(folder, "context"))
        # It uses etcd's module, whose packages Go has already compiled with these flags.
        go = go_compiler.find(print)
        run(
            [go, "build", *go_module.FLAGS, f"-o={context / 'count'}", PROGRAMS / "main.go"],
            env=go_compiler.environment(go),
            cwd=etcd_programs.MODULE,
        )
        recipe = context / "Dockerfile"
        recipe.write_text("".join(bases) + recipe.read_text(encoding="utf-8"), encoding="utf-8")
        name = f"{system.layout.registry}/bench:latest"
        return docker_images.build(name, {"context": context, "dockerfile": recipe}).push(None)
