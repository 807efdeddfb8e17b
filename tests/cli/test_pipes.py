"""`ha-counter` as a process in a shell's pipeline, whose reader exits early. The deployment is fake."""

import os
import re
import subprocess
import sys

import pytest

from tests.waiting import TIMEOUT

pytestmark = pytest.mark.usefixtures("ctrl_c_enabled")

# The command, with a member that is down. The replica refuses the counter `refused`. When it gets the counter
# `n-0300`, the user presses Ctrl-C, which reaches the whole pipeline.
PROGRAM = """
import os, pathlib, signal
from cli import __main__ as command, deployment
from cli.deployed import replicas
from tests.cli.deployed.fake_backup import FakeBackup
from tests.cli.deployed.fake_deployment import HEALTHY, FakeDeployment, serve_backup

def raise_totals(_kube, _namespace, numbers):
    if "n-0300" in numbers:
        os.killpg(0, signal.SIGINT)
        signal.pause()
    failures = {"refused": "no capacity"} if "refused" in numbers else {}
    return {"raised": [name for name in numbers if name not in failures], "failures": failures}

kube = FakeDeployment()
kube.totals = {f"old-{number:095}": 1 for number in range(2000)}
kube.add_pod("etcd", local_port=0)
kube.add_pod("etcd-backup", serve_backup(FakeBackup(pathlib.Path.cwd())))
deployment.Kube = lambda *_: kube
replicas.raise_totals = raise_totals
replicas.status = lambda *_: {**HEALTHY, "troubles": ["etcd-1 is down"]}
command.main()
"""

# These give more output than a pipe can hold, so the command is still writing when `head` exits.
LONG_NAMES = [f"new-{number:095}" for number in range(1500)]


@pytest.fixture
def shell(tmp_path):
    """Return a function that runs a command line, and returns its first command's exit code, stdout and stderr.

    The file list.csv has the counters `names`. The file descriptor $GONE is a pipe without a reader.
    """
    reader, writer = os.pipe()
    os.close(reader)
    search_paths = {name: os.environ[name] for name in ("PATH", "PYTHONPATH") if name in os.environ}

    def run(line, names=()):
        (tmp_path / "list.csv").write_text("".join(f"{name},5\n" for name in names), encoding="utf-8")
        line = line.replace("ha-counter", f'"{sys.executable}" -c "$PROGRAM"')
        completed = subprocess.run(
            ["bash", "-c", f'trap : INT; {line}; exit "${{PIPESTATUS[0]}}"'],
            env={**search_paths, "PROGRAM": PROGRAM, "GONE": str(writer)},
            cwd=tmp_path,
            pass_fds=[writer],
            start_new_session=True,
            capture_output=True,
            encoding="utf-8",
            timeout=6 * TIMEOUT,
            check=False,
        )
        return completed.returncode, completed.stdout, completed.stderr

    yield run
    os.close(writer)


def created(output):
    return re.findall(r"(?m)^created (\S+) at 5$", output)


@pytest.mark.parametrize("reader", ["tee result.txt", "(trap '' INT; read line)"], ids=["tee", "slow to exit"])
def test_interrupted_raise_fails_and_keeps_its_result(shell, reader):
    names = [f"n-{number:04}" for number in range(1500)]
    code, _, errors = shell(f"ha-counter raise --file list.csv --yes | {reader}", names)
    assert (code, created(errors), errors.splitlines()[-1]) == (130, names[:300], "interrupted")


def test_refused_counter_is_named_despite_head(shell):
    code, output, errors = shell("ha-counter raise --file list.csv --yes | head -3", [*LONG_NAMES, "refused"])
    assert (code, created(output), created(errors)) == (1, LONG_NAMES[:3], LONG_NAMES)
    assert errors.endswith("  refused: no capacity\n1,500 raised, 0 already high enough\n")


def test_result_goes_to_only_one_stream(shell):
    result = "created orders at 5\n1 raised, 0 already high enough\n"
    code, output, errors = shell("ha-counter raise orders 5 --yes | cat")
    assert (code, output, created(errors)) == (0, result, [])
    code, _, errors = shell("ha-counter raise orders 5 --yes >&$GONE")
    assert (code, errors.endswith(result)) == (0, True)


@pytest.mark.skipif(sys.platform != "linux", reason="needs /dev/full")
def test_result_survives_a_full_disk(shell):
    _, _, errors = shell("ha-counter raise orders 5 --yes > /dev/full")
    assert created(errors) == ["orders"]


def test_long_list_into_head_is_silent(shell):
    code, output, errors = shell("ha-counter counters | head")
    assert (code, len(output.splitlines()), errors) == (0, 10, "")


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("status >&$GONE", 1),
        ("--help >&$GONE", 0),
        ("token >&$GONE", 0),
        ("unknown 2>&$GONE", 2),
        ("raise refused 5 --yes >&$GONE 2>&1", 1),
    ],
)
def test_exit_code_is_kept_without_a_reader(shell, line, code):
    assert shell(f"ha-counter {line}") == (code, "", "")


def test_command_works_without_a_reader_of_stderr(shell):
    code, output, _ = shell("ha-counter raise orders 5 --yes 2>&$GONE")
    assert (code, created(output)) == (0, ["orders"])


def test_export_that_is_cut_short_fails(shell):
    code, _, errors = shell("ha-counter export - >&$GONE")
    assert (code, "error: the export is incomplete" in errors, "sha256" in errors) == (1, True, False)
