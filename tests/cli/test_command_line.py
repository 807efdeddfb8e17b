"""The command line of `ha-counter`. tests/e2e/test_command.py runs the installed command against a cluster."""

import ast
import io
import json
import re
import signal
import socket
import subprocess
import sys

import pytest

from ha_counter import command
from ha_counter.kube.objects import named
from ha_counter.source import SOURCE
from tests.api_server import write_kubeconfig
from tests.cli.deployed.fake_deployment import NAMESPACE


def test_help_imports_no_client():
    """Importing the Kubernetes client alone takes a second."""
    command = [sys.executable, "-X", "importtime", "-m", "cli", "--help"]
    done = subprocess.run(command, cwd=SOURCE, capture_output=True, text=True, check=True)

    assert "Examples:" in done.stdout
    assert not {"kubernetes", "pulumi", "grpc", "rich"} & {*done.stderr.split()}


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["replace-member", "2"], f"replaces etcd-2 in namespace {NAMESPACE} of context prod"),
        (["restore", "latest"], "To confirm without a prompt, pass --yes"),
        (["restore", "--empty", "--yes", "--namespace="], "the value is empty"),
        (["restore", "--empt", "--yes"], "No such option"),
        (["replace-member", "one", "--yes"], "'one' is not a member"),
        (["delete", "", "--yes"], "NAME is empty"),
        (["delete", "--prefix", " ", "--yes"], "NAME is empty"),
    ],
)
def test_unconfirmed_or_unclear_command_changes_nothing(run, kube, capsys, words, message):
    assert run(*words) != 0
    assert message in capsys.readouterr().err
    assert kube.manual_requests == []


@pytest.mark.parametrize("words", [["restore", "latest"], ["restore", "--empty"], ["replace-member", "2"]])
@pytest.mark.parametrize(
    ("env", "consequence"),
    [
        ([{"name": "HOLD_AFTER_LOSS", "value": "true"}], "until you resume counting"),
        ([{"name": "HOLD_AFTER_LOSS", "value": "false"}], "clients get duplicates"),
        ([], "clients get duplicates"),
    ],
    ids=["default", "never", "2.0.0"],
)
def test_prompt_says_what_follows_a_loss(run, kube, capsys, words, env, consequence):
    template = {"spec": {"containers": [{"env": env}]}}
    kube.put({**named("Deployment", NAMESPACE, "counter-deployment"), "spec": {"template": template}})

    assert run(*words) == 1
    assert consequence in capsys.readouterr().err


def test_confirmation_prompt_goes_to_standard_error(run, capsys, monkeypatch):
    monkeypatch.setattr(sys, "stdin", io.StringIO("n\n"))
    monkeypatch.setattr(sys.stdin, "isatty", lambda: True)
    assert run("replace-member", "2") == 1
    output = capsys.readouterr()
    assert ("Proceed? [y/N]" in output.err, output.out) == (True, "")


def test_ctrl_c_terminates_command_with_sigint(tmp_path):
    """A shell aborts a loop only if the command was terminated by SIGINT, not if it exits with an error code."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(60)
        kubeconfig = write_kubeconfig(tmp_path, f"http://127.0.0.1:{server.getsockname()[1]}")
        program = "from ha_counter.command import main; main()"
        words = [sys.executable, "-c", program, "status", f"--kubeconfig={kubeconfig}", "--context=test"]
        with (
            subprocess.Popen(words, stderr=subprocess.PIPE, text=True, preexec_fn=_accept_sigint) as process,
            server.accept()[0],
        ):
            process.send_signal(signal.SIGINT)
            assert (process.communicate()[1], process.wait()) == ("interrupted\n", -signal.SIGINT)


def _accept_sigint():
    """Restore the default SIGINT handler, because a shell starts background jobs with SIGINT ignored."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)


def test_unsupported_os_gets_one_line_error(monkeypatch):
    monkeypatch.setattr(sys, "platform", "win32")
    with pytest.raises(SystemExit, match="runs on Linux and macOS, and not on win32"):
        command.main()


def test_product_never_advises_make():
    """Users of the installed package have no checkout, so they can't run `make`."""
    files = [file for folder in ("app", "cli", "infra/ha_counter", "tools") for file in (SOURCE / folder).rglob("*.py")]
    messages = []
    for file in files:
        nodes = [*ast.walk(ast.parse(file.read_text()))]
        docstrings = [node.value for node in nodes if isinstance(node, ast.Expr)]
        messages += [str(node.value) for node in nodes if isinstance(node, ast.Constant) and node not in docstrings]

    assert [text for text in messages if re.search(r"`make |\b(N|FILE|YES|PORT|SNAPSHOT|STACK)=", text)] == []


def test_status_is_printed_as_json(run, kube, capsys, monkeypatch):
    kube.totals = dict.fromkeys(["", *"abcde"], 12)
    status = {
        "count": 12,
        "troubles": ["etcd-1 is down"],
        "members": [{"name": "etcd-0", "leads": True}],
        "backup": None,
    }
    monkeypatch.setattr("cli.deployed.replicas.status", lambda *_: dict(status))
    monkeypatch.setattr("cli.placement.problems", lambda _: [])
    monkeypatch.setattr("cli.deployed.rollouts.problems", lambda *_: [])

    assert run("status", "--output=JSON") == 1
    assert json.loads(capsys.readouterr().out) == {**status, "named_counters": 5}
