"""`make run`: the whole counter as plain processes, used as a new user would."""

import re
import signal
import subprocess
from pathlib import Path

import pytest
import requests

from chaos.clients import incrementing
from chaos.history import answered, examine
from cli.run.folder import PORT_COUNT
from tests.members.local_run import CHECKOUT, running, started
from tests.ports import unused_port
from tools.ports import is_taken
from tools.waiting import wait_for


def test_run_survives_kills_and_next_run_continues(tmp_path, programs):
    with running(tmp_path, programs, unused_port()) as run:
        pods = set()
        wait_for("all replicas", lambda: pods.add(run.get("/static")["pod"]) or len(pods) == 3)
        with incrementing(run, 4, keyed=1) as answers:
            for name in ("etcd1", "counter-2"):
                run.kill(name)
                min_values = len(answered(answers)) + 50
                wait_for("more values", lambda min_values=min_values: len(answered(answers)) > min_values)
        count = run.get("/fetch")["value"]
        assert examine(answers, 0, count).problems == []

    of_other_project = {"ETCD_DATA_DIR": "x", "ETCD_NAME": "x", "ETCD_VERSION": "3.5.0"}
    with running(tmp_path, programs, unused_port(), **of_other_project) as run:
        assert run.get("/increment")["value"] == count + 1


def test_run_outlives_its_terminal_but_not_a_kill(tmp_path, programs):
    """The test uses an ASCII locale, to check that the page's non-ASCII characters are still read correctly."""
    ascii_locale = {"LC_ALL": "C", "PYTHONCOERCECLOCALE": "0", "PYTHONUTF8": "0"}
    with started(tmp_path, programs, unused_port(), "nohup", **ascii_locale) as run:
        ignored_signals = re.findall(r"SigIgn:\s(\w+)", Path(f"/proc/{run.process.pid}/status").read_text())[0]
        assert int(ignored_signals, 16) >> (signal.SIGHUP - 1) & 1
        run.process.send_signal(signal.SIGHUP)
        assert "Reading the state…" in requests.get(f"http://127.0.0.1:{run.port}/", timeout=60).text

    first = int((tmp_path / "first-port").read_text())
    wait_for("the end of all programs", lambda: not any(map(is_taken, [run.port, *range(first, first + PORT_COUNT)])))


@pytest.mark.usefixtures("programs_on_path")
def test_invalid_port_is_explained():
    done = subprocess.run(
        ["make", "run", "PORT=80800"], cwd=CHECKOUT, stderr=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True
    )
    assert "the port is '80800': it must be a number from 1 to 65535" in done.stderr
