"""Helpers that run commands in a checkout as users do, and that check pods and client answers."""

import json
import math
import os
import shutil
import signal
import subprocess
import time
import uuid
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from chaos.clients import incrementing
from chaos.history import Answer, answered, examine, longest_gap
from counter.replica import CLIENT_TIMEOUT
from tools.waiting import wait_for

CHECKOUT = Path(__file__).parents[2]


def make(target: str, cluster: str, checkout: Path = CHECKOUT, **variables: str) -> str:
    """Return what `make TARGET` printed for a local cluster. If it fails, the test fails with the whole output."""
    settings = [f"{name}={value}" for name, value in {"CLUSTER": cluster, **variables}.items()]
    return run(["make", "--no-print-directory", target, *settings], checkout)


def run(command: list[str], folder: Path = CHECKOUT, **environment: str) -> str:
    """Run a command without stdin, and return its output. If it fails, the test fails with the whole output."""
    completed = subprocess.run(
        command,
        cwd=folder,
        env={**os.environ, **environment},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        stdin=subprocess.DEVNULL,
        text=True,
    )
    assert completed.returncode == 0, (
        f"{' '.join(command)} failed with exit code {completed.returncode}:\n{completed.stdout}"
    )
    return completed.stdout


def listed_total(system) -> int:
    """Return the unnamed counter's total, as `ha-counter counters` lists it."""
    counters = json.loads(system.ha_counter("counters", "--output=json"))["counters"]
    return next(each["value"] for each in counters if each["name"] == "")


def wait_for_upload(read_offsite):
    """Wait for an upload that has begun after this call. `read_offsite` returns the state of the bucket's copy."""
    called_at = time.monotonic()
    # A replica may report an age that it has read a second earlier.
    wait_for("an upload", lambda: time.monotonic() - called_at > (read_offsite().get("age") or math.inf) + 2)


def run_and_kill(command, condition, folder=CHECKOUT, **environment):
    """Run a command, and kill it and all its child processes as soon as `condition` is true."""
    with subprocess.Popen(command, cwd=folder, env={**os.environ, **environment}, start_new_session=True) as process:
        try:
            wait_for("the moment to kill it", lambda: condition() or process.poll() is not None)
        finally:  # kill the whole session, because the Pulumi CLI puts each plugin into its own process group
            for pid in [int(folder.name) for folder in Path("/proc").glob("[0-9]*")]:
                with suppress(ProcessLookupError):
                    if os.getsid(pid) == process.pid:
                        os.kill(pid, signal.SIGKILL)


def copy_of_checkout(folder: Path) -> Path:
    """Return a copy of the checkout that a test may change. It shares the virtual environment."""
    copy = folder / "checkout"
    shutil.copytree(CHECKOUT, copy, ignore=shutil.ignore_patterns(".git", ".venv", "*_cache", "__pycache__"))
    (copy / ".venv").symlink_to(CHECKOUT / ".venv")
    return copy


def checkout_of(commit: str, folder: Path) -> Path:
    """Return a checkout of an earlier release. It shares the virtual environment."""
    run(["git", "archive", f"--output={folder / 'release.tar'}", commit])
    run(["tar", "--extract", "--file=release.tar"], folder)
    (folder / ".venv").symlink_to(CHECKOUT / ".venv")
    return folder


def change_the_app(checkout: Path) -> None:
    """Make a unique change to the app, because Docker may still have cached images of earlier changes."""
    with (checkout / "app/counter/__init__.py").open("a") as file:
        file.write(f"\n# changed: {uuid.uuid4()}\n")


def uids(pods: list[dict[str, Any]]) -> set[str]:
    return {pod["metadata"]["uid"] for pod in pods}


# The clients' request timeout, which is long enough for a slow machine, and the replicas' timeout for etcd. Both are in
# seconds.
REQUEST_TIMEOUT = 15.0
MAX_WAIT_FOR_ETCD = CLIENT_TIMEOUT


def failed_without_waiting(answers: list[Answer]) -> list[Answer]:
    """Return the failed requests, except those that took long enough for the replica's etcd timeout to expire.

    Such timeouts are tolerated here, because `make chaos` is what measures how long clients wait.
    """
    return [answer for answer in answers if not answer.value and answer.ended_at - answer.sent_at < MAX_WAIT_FOR_ETCD]


@contextmanager
def counting(system, title, *, may_fail=False):
    """Have clients count while the block runs. The longest gap is only printed, because this machine may be slow."""
    before = system.fetch_total()
    with incrementing(system, clients=4, keyed=2, timeout=REQUEST_TIMEOUT) as answers:
        wait_for("increments", lambda: len(answered(answers)) > 100)
        yield
        hold = system.read_hold()
        if hold:
            system.resume()  # clients with keys don't stop before they have a value
    failed = len(answers) - len(answered(answers))
    print(f"{title}: {failed} of {len(answers)} requests failed, longest gap {longest_gap(answers):.2f} s")
    failures, problems = failed_without_waiting(answers), examine(answers, before, system.fetch_total()).problems
    # These assertions need messages, because pytest shows the values of a failed assertion only in test modules.
    assert not hold, hold
    assert not problems, problems
    assert may_fail or not failures, failures


PREVIOUS_RELEASE = "e6a8f999"  # 3.1.0


CONNECT = """
import socket, sys
for target in sys.argv[1:]:
    host, port = target.split(":")
    try:
        socket.create_connection((host, int(port)), 3).close()
        print(target)
    except OSError:
        pass
"""
