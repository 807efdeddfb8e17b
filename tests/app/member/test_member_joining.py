"""The launcher's process around a joining etcd. `tests/members/healing/join_scenarios.py` tests the real etcd."""

import os
import subprocess
import sys

import pytest

from member.messages import Join, Start, encode_order
from tests.app.environments import MEMBER
from tests.app.fake_http_server import Answer
from tests.waiting import TIMEOUT

JOIN = Join(4, (0, 12))


@pytest.fixture
def launch(server, install, tmp_path):
    """A function that starts a launcher. etcd runs `script` as its child, and prints `serving` after its `exec`."""

    def launch(order, script):
        stub = f"""
            [ "$1" = --version ] && echo 'etcd Version: 3.7.0' && exit
            [ $PPID = {os.getpid()} ] && echo serving && exit
            {script}"""
        install("etcd", stub, accepts=["--version", "--name=etcd12 .*"])
        server.answers["POST /members/12"] = [Answer(encode_order(order))]
        environment = os.environ | MEMBER | {"CONTROLLER_URL": server.url, "DATA_DIR": str(tmp_path / "data")}
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        return subprocess.Popen([sys.executable, "-m", "member"], env=environment, encoding="utf-8", **pipes)

    return launch


@pytest.mark.parametrize(("script", "exit_code"), [("exit 3", 3), ("kill -KILL $$", 137)])
def test_launcher_exits_like_its_etcd(launch, script, exit_code):
    process = launch(JOIN, f"echo reason >&2; {script}")
    _, errors = process.communicate(timeout=TIMEOUT)
    assert (process.returncode, errors.splitlines()[-1]) == (exit_code, "reason")


def test_stopped_join_resumes_once(launch):
    # Keep logging, as etcd does. If a signal arrives just before a read, Python handles it only after that read.
    with launch(JOIN, "while echo $$ >&2; do sleep 0.1; done") as process:
        etcd_pid = next(int(line) for line in process.stderr if line.strip().isdigit())
        process.terminate()
    assert process.returncode == 0
    with pytest.raises(ProcessLookupError):
        os.kill(etcd_pid, 0)

    receive = """echo '{"msg":"restoring mvcc store"}' >&2; exec sleep 600"""
    outputs = [launch(Start(), receive).communicate(timeout=TIMEOUT)[0] for _ in range(2)]
    assert [("restarting etcd" in text, text.endswith("serving\n")) for text in outputs] == [
        (True, True),
        (False, True),
    ]
