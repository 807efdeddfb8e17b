"""Access to a counter that runs on a local cluster, through HTTP, kubectl and etcdctl."""

import json
import os
import shutil
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import requests
import yaml

from ha_counter.errors import CommandError
from ha_counter.kube.cluster import is_ready
from ha_counter.kube.objects import is_part_of_counter, selector_of
from local.cluster import binaries
from local.garage import Garage
from local.layout import DEFAULT_SIZE, Layout, find_or_create
from ops import stack_config
from ops.target import Target, local_target
from tools import commands, files, locks
from tools.folders import cache_root
from tools.waiting import TIMEOUT, wait_for

# The number of pods of each workload in a healthy deployment.
POD_COUNTS = {"etcd": 3, "counter": 3, "etcd-backup": 1, "etcd-controller": 1}

Pod = dict[str, Any]


@dataclass(frozen=True)
class Bucket:
    """A deployment's S3 server, and a copy of the project whose stack is configured to use that server."""

    server: Garage
    project: Path


@dataclass(frozen=True)
class System:
    """A deployed counter and its node port. Requests send `token` as a bearer token, unless it is empty.

    `project` is the folder from which the counter was deployed. `timeout` is how many seconds it gets to recover.
    `pause` is the seconds that clients wait after each increment, on average.
    """

    target: Target
    port: int
    token: str = field(default="", repr=False)
    bucket: Bucket | None = None
    project: Path = stack_config.PROJECT_FOLDER
    timeout: float = TIMEOUT
    pause: float = 0.0

    @property
    def rollout_timeout(self) -> float:
        """The timeout for replacing all pods or members one after the other, in seconds."""
        return 3 * self.timeout

    @property
    def layout(self) -> Layout:
        assert self.target.layout is not None, "only a local cluster has a layout"
        return self.target.layout

    @property
    def namespace(self) -> str:
        return self.target.namespace

    def in_namespace(self, namespace: str, port: int | None = None) -> System:
        """Return a `System` for another namespace of the same cluster, optionally with another node port."""
        return replace(self, target=self.target.in_namespace(namespace), port=port or self.port)

    @property
    def headers(self) -> dict[str, str]:
        """The headers of each request."""
        return {"Authorization": f"Bearer {self.token}"} if self.token else {}

    @property
    def addresses(self) -> list[str]:
        """The nodes' addresses. Each node forwards requests to all replicas."""
        return [str(node.address) for node in self.layout.nodes]

    @property
    def address(self) -> str:
        """The counter's URL at the first node."""
        return f"http://{self.addresses[0]}:{self.port}"

    @property
    def nfs(self) -> System:
        """The `System` for the namespace of the NFS server that stores the snapshots."""
        return self.in_namespace(f"{self.namespace}-nfs")

    def get(self, path: str) -> requests.Response:
        """Send a GET request without retries. It uses a new connection, so that kube-proxy picks a pod each time."""
        with requests.Session() as session:
            session.trust_env = False  # an HTTP proxy from the environment can't reach the nodes
            return session.get(self.address + path, headers=self.headers, timeout=10)

    def get_json(self, path: str) -> dict[str, Any]:
        """GET a path, and return the JSON response. Raises CommandError if the request fails."""
        try:
            response = self.get(path)
            response.raise_for_status()
            content: dict[str, Any] = response.json()
            return content
        except requests.RequestException as error:
            raise CommandError(f"{self.address}{path}: {error}") from error

    def fetch_total(self, path: str = "/fetch") -> int:
        """Return a counter's total. Raises CommandError if it is not known."""
        return int(self.get_json(path)["value"])

    def read_hold(self) -> dict[str, Any] | None:
        """Wait until a replica knows the count. Return the hold, or None if counting is not on hold."""

        def status_with_count() -> dict[str, Any] | None:
            status = self.get_json("/status")
            return None if status["count"] is None else status

        return wait_for("the count", status_with_count, self.timeout).get("hold")

    def raise_counters(self, highest: Mapping[str, int]) -> None:
        """Raise counters to these numbers. Raises CommandError."""
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder, "highest.csv")
            files.write(file, "".join(f'"{name}",{number}\n' for name, number in highest.items()))
            self.ha_counter("raise", f"--file={file}", "--yes")

    def resume(self) -> None:
        """End an operator's hold or the hold after a loss, and wait until all replicas count. Raises CommandError."""
        self.ha_counter("resume", "--yes", "--reason=manual,loss,empty")
        self.wait_for_receipts()

    def ha_counter(self, *arguments: str) -> str:
        """Return what the command `ha-counter` printed. Raises CommandError if it fails."""
        command = [sys.executable, "-m", "cli", f"--namespace={self.namespace}", *arguments]
        return commands.run(command, env={**os.environ, **self.layout.environment})

    def kubectl(self, *arguments: str) -> str:
        """Return what kubectl printed. Raises CommandError if it fails."""
        command = [str(binaries.kubernetes("kubectl")), "--namespace", self.namespace, *arguments]
        return commands.run(command, env={**os.environ, **self.layout.environment})

    def etcdctl(self, *arguments: str) -> str:
        """Return what etcdctl printed in a member's pod. Raises CommandError if it fails, or if no member is ready."""
        pod = next(iter(self.ready_pods("etcd")), None)
        if pod is None:
            raise CommandError("no member is ready")
        return self.kubectl("exec", pod["metadata"]["name"], "--", "etcdctl", *arguments)

    def count_voters(self) -> int:
        """Return the number of voting etcd members. Raises CommandError if no quorum answers."""
        members = self.etcdctl("member", "list").splitlines()
        # The last field says whether the member is a learner.
        return sum(", started, " in member and member.endswith("false") for member in members)

    def has_members(self, number: int) -> bool:
        """Whether etcd has exactly `number` members, and all of them are ready and vote."""
        return len(self.pods("etcd")) == len(self.ready_pods("etcd")) == number == self.count_voters()

    def pods(self, app: str | None = None) -> list[Pod]:
        """Return the pods of a workload such as `etcd`, or of all. Pods that are being deleted are left out."""
        selector = (
            [f"--selector={selector_of(app) if app in POD_COUNTS else f'app.kubernetes.io/name={app}'}"] if app else []
        )
        listed = json.loads(self.kubectl("get", "pods", "--output=json", *selector))
        return [pod for pod in listed["items"] if "deletionTimestamp" not in pod["metadata"]]

    def ready_pods(self, app: str) -> list[Pod]:
        """Return the ready pods of a workload."""
        return [pod for pod in self.pods(app) if is_ready(pod)]

    def wait_until_healthy(self) -> None:
        """Wait until all pods are ready, and three members vote and can be reached by replicas.

        Raises CommandError with pods and events that may explain the failure.
        """
        try:
            wait_for("all pods ready", self._has_all_pods, self.timeout)
            wait_for("three members that vote", lambda: self.has_members(3), self.timeout)
            wait_for(
                "members that replicas can reach",
                lambda: all(one["votes"] for one in self.get_json("/status")["members"]),
            )
        except CommandError as error:
            pods, events = self.kubectl("get", "pods", "--output=wide"), self.kubectl("events", "--types=Warning")
            raise CommandError(f"{error}\n{pods}{events}") from error

    def wait_until_settled(self) -> None:
        """Wait until the effects of an earlier fault are over. Raises CommandError if that takes too long.

        The effects are over when the journal is less than two seconds behind, and the receipts of killed replicas have
        expired. If etcd lost all its data any earlier, the last values would count as missing.

        Evicted pods must be gone, too. A kubelet that was cut off may renew its lease long before it watches its pods
        again, and that delay would count towards the next fault.
        """

        def are_deleted_pods_gone() -> bool:
            return not self.kubectl("get", "pods", "--output=jsonpath={.items[*].metadata.deletionTimestamp}")

        def is_journal_current() -> bool:
            backup = self.get_json("/status")["backup"]
            return None not in (backup["snapshot_age"], backup["log_lag"]) and bool(backup["log_lag"] < 2)

        wait_for("deleted pods to be gone", are_deleted_pods_gone, self.timeout)
        wait_for("a complete journal", is_journal_current, self.timeout)
        self.wait_for_receipts()

    def wait_for_receipts(self) -> None:
        """Wait until each replica has one receipt, and so knows whether counting is on hold. Raises CommandError."""

        def has_one_receipt_each() -> bool:
            receipts = self.etcdctl("get", "w/", "--prefix", "--keys-only").split()
            return len(receipts) == len(self.pods("counter"))

        wait_for("one receipt for each replica", has_one_receipt_each)

    def _has_all_pods(self) -> bool:
        ours = [pod for pod in self.pods() if is_ready(pod) and is_part_of_counter(pod)]
        ready = Counter(pod["metadata"]["labels"]["app.kubernetes.io/name"] for pod in ours)
        return all(ready[app] == number for app, number in POD_COUNTS.items())


@contextmanager
def temporary_system(cluster: str, nodes: int = DEFAULT_SIZE, settings: Mapping[str, str] = {}) -> Iterator[System]:
    """Deploy a counter on a local cluster that is created for the block, and destroyed after it.

    The stack is `bench`, whose pods leave capacity for other pods on a small machine. `settings` are added to its
    config. Raises CommandError.
    """
    with locks.held(cache_root() / f"{cluster}.lock"), tempfile.TemporaryDirectory() as folder:
        project = stack_config.PROJECT_FOLDER
        if settings:
            project = copy_project(project, Path(folder, "project"), "bench", settings)
        _run_stack_command(project, cluster, "destroy", "--yes")  # clean up after an aborted run
        delete_state("bench", cluster)
        try:
            layout = find_or_create(cluster, nodes)
            _run_stack_command(project, cluster, "up")
            layout.set_environment()
            target = local_target("bench", layout)
            yield System(target, int(target.config["nodePort"]), project=project)
        finally:
            _run_stack_command(project, cluster, "destroy", "--yes")


def delete_state(stack: str, cluster: str) -> None:
    """Delete the state of a stack whose local cluster is gone, so that its next deployment does not begin on hold.

    `make destroy` keeps that state, because the cluster's name may also be the name of a context.
    """
    Target(stack_config.load(stack, {"context": cluster}), None).engine("", quiet=True).delete_state()


def copy_project(project: Path, copy: Path, stack: str, settings: Mapping[str, str]) -> Path:
    """Copy a project, add `settings` to the stack's config in the copy, and return the copy's folder."""
    shutil.copytree(project, copy, ignore=shutil.ignore_patterns(".git", ".venv", "*_cache", "__pycache__"))
    (copy / ".venv").symlink_to(project / ".venv")
    stack_file = copy / f"Pulumi.{stack}.yaml"
    content = yaml.safe_load(stack_file.read_text(encoding="utf-8"))
    content["config"] |= {f"{stack_config.PROJECT}:{key}": value for key, value in settings.items()}
    files.write(stack_file, yaml.safe_dump(content))
    return copy


def python_of(project: Path) -> str:
    """Return the Python that imports a project's own code, which in turn reads that project's stacks."""
    return str(project / ".venv/bin/python")


def _run_stack_command(project: Path, cluster: str, command: str, *options: str) -> None:
    arguments = [python_of(project), "-m", "ops.stack", command, f"--cluster={cluster}", "--stack=bench", *options]
    commands.run_interactive(arguments, f"`{' '.join(arguments[1:])}` failed; see above", cwd=project)
