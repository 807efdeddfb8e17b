"""The manual's clients, recipes and curl commands, run as printed against real replicas behind a real proxy."""

import json
import re
import shutil
import subprocess
import sys

import pytest

from counter.http.access import token_hash
from tests.docs.pages import PAGES, ROOT, blocks, recipe
from tests.gateway import SCHEMES, running_gateway
from tests.members.replica_process import replica_process

TOKEN = "token-of-the-shop"
TIMEOUT = 30  # seconds. The clients would retry for much longer

# The counter's address in the manual. The gateway's URL replaces it.
ADDRESS = re.compile(r"(http://)?127\.0\.0\.1:30180|https://counter\.example\.com")

PYTHON, BASH, NODE = [sys.executable, "-c"], ["bash", "-c"], ["node", "--input-type=module", "--eval"]
PYTHON_CLIENT, BASH_CLIENT = blocks(ROOT / "docs/clients.md", "A client to copy")
CLIENTS = {
    "Python": (PYTHON, PYTHON_CLIENT + "print(increment('http://127.0.0.1:30180{path}'))"),
    "bash": (BASH, BASH_CLIENT + "increment http://127.0.0.1:30180{path}"),
}

# The walk-through keeps this command of the Go program that ha-counter replaces. It has no idempotency key.
GO_PROGRAMS_INCREMENT = "curl 127.0.0.1:30180/increment"

# Makes bash drop curl's empty arguments, as Windows PowerShell does.
WINDOWS_POWERSHELL = 'curl() { for word; do shift; set -- "$@" ${word:+"$word"}; done; command curl "$@"; }'

# For each recipe, its interpreter, code to append, and a pattern for the output.
RECIPES = {
    "No gaps": (PYTHON, "print(*execute('SELECT number FROM orders')[0])", r"\d+"),
    "A series for each year": (PYTHON, "", r"INV-2026-\d{5}"),
    "Sell 500 tickets": (PYTHON, "", r"\d+"),
    "Continue an old count": (PYTHON, "", r"42\d{3}"),
    "JavaScript": (NODE, "", r"\d+"),
}

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(
        not all(map(shutil.which, ["curl", "node", "uuidgen"])),
        reason="install curl, Node.js and uuidgen, or run `make promtool` as root",
    ),
]


@pytest.fixture(scope="module")
def open_replica(own_cluster):
    with replica_process(own_cluster) as url:
        yield url


@pytest.fixture(scope="module")
def replica_requiring_keys(own_cluster):
    with replica_process(own_cluster, REQUIRE_IDEMPOTENCY_KEY="true") as url:
        yield url


@pytest.fixture(scope="module")
def replica_with_clients(own_cluster):
    clients = json.dumps({"shop": {"tokens": [token_hash(TOKEN)], "count": ["*"], "read": []}})
    with replica_process(own_cluster, token=TOKEN, COUNTER_CLIENTS=clients, REQUIRE_IDEMPOTENCY_KEY="true") as url:
        yield url


@pytest.fixture(params=SCHEMES)
def run(request, tmp_path, monkeypatch):
    """Return a function that runs code from the manual, with a gateway in front of a replica."""
    monkeypatch.setenv("COUNTER_TOKEN", TOKEN)
    monkeypatch.setenv("CURL_HOME", str(tmp_path))

    def run(replica, interpreter, code):
        with running_gateway(request.param, replica) as url:
            command = [*interpreter, ADDRESS.sub(url, code)]
            return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=TIMEOUT)

    return run


@pytest.mark.parametrize("language", CLIENTS)
def test_client_gets_a_value(run, replica_with_clients, language):
    interpreter, code = CLIENTS[language]
    completed = run(replica_with_clients, interpreter, code.replace("{path}", "/increment/orders"))
    assert re.fullmatch(r"\d+\n", completed.stdout), completed.stderr


@pytest.mark.parametrize("language", CLIENTS)
def test_client_stops_at_the_counters_own_404(run, replica_with_clients, language):
    interpreter, code = CLIENTS[language]
    completed = run(replica_with_clients, interpreter, code.replace("{path}", "/no-such-path"))
    assert (completed.returncode, completed.stdout) == (1, "")
    assert "404" in completed.stderr


@pytest.mark.parametrize("heading", RECIPES)
def test_recipe_gets_a_number(run, replica_with_clients, heading):
    interpreter, ending, output = RECIPES[heading]
    completed = run(replica_with_clients, interpreter, recipe(heading) + ending)
    assert completed.returncode == 0, completed.stderr
    assert re.fullmatch(output, completed.stdout.strip())


def test_every_recipe_is_run():
    assert re.findall(r"(?m)^## (.*)", (ROOT / "docs/numbers.md").read_text()) == [*RECIPES]


@pytest.mark.parametrize("shell", ["", WINDOWS_POWERSHELL], ids=["bash", "without empty arguments"])
def test_every_curl_command_succeeds(run, open_replica, replica_requiring_keys, tmp_path, shell):
    (tmp_path / ".curlrc").write_text("fail\nno-progress-meter\n")
    commands = curl_commands("127.0.0.1:30180")
    commands.remove(GO_PROGRAMS_INCREMENT)
    assert commands
    for replica, its_commands in ((replica_requiring_keys, commands), (open_replica, [GO_PROGRAMS_INCREMENT])):
        completed = run(replica, BASH, "\n".join([shell, "set -ex", *its_commands]))
        assert completed.returncode == 0, completed.stderr[-500:]


def test_gateway_check_reveals_open_counter(run, replica_requiring_keys):
    completed = run(replica_requiring_keys, BASH, curl_commands("counter.example.com")[-1])
    assert completed.stdout == "200\n"


def test_gateway_check_gets_total_and_401(run, replica_with_clients):
    completed = run(replica_with_clients, BASH, "\n".join(curl_commands("counter.example.com")))
    assert re.fullmatch(r"\d+\n401\n", completed.stdout)


def curl_commands(host):
    """Return the curl commands for this host from all pages."""
    return [line for page in PAGES for line in re.findall(r"(?m)^ *\$ (curl .*)", page.read_text()) if host in line]
