"""The example clients in docs/clients.md, run against a fake server whose first responses are errors."""

import json
import os
import re
import shutil
import subprocess
import sys
from http.server import BaseHTTPRequestHandler

import pytest

from ops.welcome import CURL_WITH_TOKEN
from tests.app.fake_http_server import Answer, FakeHttpServer
from tests.docs.pages import PAGES, ROOT, code_lines

PATH = "POST /increment"
COUNTED = 17
TOKEN = "a-token_17"
TIMEOUT = 120.0  # seconds, including the time to install packages


@pytest.fixture
def server():
    with FakeHttpServer() as server:
        yield server


@pytest.fixture
def authorizations(monkeypatch):
    """Return a list that collects each request's Authorization header, or None for a request without one."""
    headers = []
    send_response = BaseHTTPRequestHandler.send_response

    def record_and_send(handler, status):
        headers.append(handler.headers["Authorization"])
        send_response(handler, status)

    monkeypatch.setattr(BaseHTTPRequestHandler, "send_response", record_and_send)
    return headers


def client(language):
    """Return the page's only code block in this language."""
    [block] = re.findall(
        rf"^```{language}\n(.*?)^```$", (ROOT / "docs/clients.md").read_text(), re.MULTILINE | re.DOTALL
    )
    return block


@pytest.fixture
def run_bash_client(server, tmp_path):
    """Return a function that runs the bash client as a user whose ~/.curlrc sets `--fail`."""
    if shutil.which("curl") is None:
        pytest.skip("install curl")
    (tmp_path / ".curlrc").write_text("fail\n")
    script = f"uuidgen() {{ echo a-key; }}\n{client('bash')}\nincrement {server.url}/increment"

    def run(**variables):
        environment = {"HOME": str(tmp_path), "PATH": "/usr/local/bin:/usr/bin:/bin", **variables}
        return subprocess.run(
            ["bash", "-c", script], env=environment, capture_output=True, text=True, timeout=10, check=False
        )

    return run


def test_bash_client_retries_until_it_has_a_value(server, run_bash_client):
    server.answers[PATH] = [Answer(b"not counted", 503), Answer(b"%d\n" % COUNTED)]
    assert run_bash_client().stdout == f"{COUNTED}\n"
    assert server.requests == [PATH] * 2


def test_bash_client_stops_at_a_400_despite_curlrc(server, run_bash_client):
    server.answers[PATH] = Answer(b"`by` is 'x'", 400)
    completed = run_bash_client()
    assert (completed.returncode, completed.stdout, server.requests) == (1, "", [PATH])
    assert "`by` is 'x'" in completed.stderr


@pytest.mark.parametrize(
    ("variables", "header"),
    [({}, None), ({"COUNTER_TOKEN": ""}, None), ({"COUNTER_TOKEN": TOKEN}, f"Bearer {TOKEN}")],
)
def test_bash_client_sends_token_if_set(server, run_bash_client, authorizations, variables, header):
    server.answers[PATH] = [Answer(b"not counted", 503), Answer(b"%d\n" % COUNTED)]
    assert run_bash_client(**variables).stdout == f"{COUNTED}\n"
    assert authorizations == [header] * 2


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
@pytest.mark.parametrize("start", [CURL_WITH_TOKEN, 'curl -H @- <<<"Authorization: Bearer $COUNTER_TOKEN"'])
def test_newline_after_token_does_not_drop_key(server, monkeypatch, start, newline):
    """Python's server ends the headers at an empty line, as Traefik and nginx do."""
    if shutil.which("curl") is None:
        pytest.skip("install curl")
    received = []
    monkeypatch.setattr(BaseHTTPRequestHandler, "log_request", lambda handler, *_: received.append(handler.headers))
    server.answers[PATH] = Answer(b"1")
    command = f"{start} --silent -X POST -H 'Idempotency-Key: old-count' {server.url}/increment"
    subprocess.run(
        ["bash", "-c", command], env={"PATH": os.environ["PATH"], "COUNTER_TOKEN": TOKEN + newline}, check=True
    )
    assert [(each["Authorization"], each["Idempotency-Key"]) for each in received] == [(f"Bearer {TOKEN}", "old-count")]


def test_no_command_has_token_as_argument():
    lines = [line for page in PAGES for line in code_lines(page) if "Bearer $COUNTER_TOKEN" in line]
    assert lines
    assert [line for line in lines if not re.search(r"-H @- .*<<<", line)] == []


def test_bash_client_keeps_token_out_of_arguments(run_bash_client, install):
    call = r"-q -sS -m 5 -w %\{http_code\} -X POST -d  -H Accept: text/plain -H Idempotency-Key: \S+ -H @- http://\S+"
    curl = install("curl", 'echo "$* 401"', accepts=[call])
    arguments = run_bash_client(COUNTER_TOKEN=TOKEN, PATH=f"{curl.parent}:/usr/bin:/bin").stderr
    assert "Idempotency-Key" in arguments
    assert TOKEN not in arguments


@pytest.mark.parametrize(
    ("token", "netrc", "header"),
    [("", "", None), (f"{TOKEN}\n", "default login me password other\n", f"Bearer {TOKEN}")],
)
def test_python_client_sends_token_despite_netrc(server, authorizations, tmp_path, token, netrc, header):
    server.answers[PATH] = [Answer(b"", 503), Answer(json.dumps({"value": COUNTED}).encode())]
    (tmp_path / "netrc").write_text(netrc)
    environment = {**os.environ, "COUNTER_TOKEN": token, "NETRC": str(tmp_path / "netrc")}
    script = f"{client('python')}\nincrement('{server.url}/increment')"
    subprocess.run([sys.executable, "-c", script], env=environment, timeout=TIMEOUT, check=True)
    assert authorizations == [header] * 2


# Debian 12 and Ubuntu 22.04 have urllib3 1.26.
RUN = [sys.executable, "-m", "maintenance.uv", "run", "--quiet", "--isolated", "--no-project"]
FORMER_PYTHON = [*RUN, "--with=requests", "--with=urllib3<2", "python"]


@pytest.mark.parametrize(
    "python",
    [
        pytest.param([sys.executable], id="installed urllib3"),
        pytest.param(FORMER_PYTHON, id="urllib3 1.26", marks=pytest.mark.long),
    ],
)
def test_python_client_retries_until_it_has_a_value(server, python, monkeypatch):
    monkeypatch.delenv("PYTHONWARNDEFAULTENCODING", raising=False)  # `make unit` sets it, and pip would print a warning
    server.answers[PATH] = [*[Answer(b"", 503)] * 4, Answer(json.dumps({"value": COUNTED}).encode())]
    script = f"{client('python')}\nprint(increment('{server.url}/increment'))"
    completed = subprocess.run(
        [*python, "-c", script], cwd=ROOT, capture_output=True, text=True, timeout=TIMEOUT, check=False
    )
    assert (completed.stdout, completed.stderr[-500:]) == (f"{COUNTED}\n", "")
    assert server.requests == [PATH] * 5


def test_python_client_outlasts_ten_minutes_of_errors(server):
    """urllib3 makes a recursive call for each retry, so too many retries would fail, too."""
    server.answers[PATH] = [*[Answer(b"", 503)] * 600, Answer(json.dumps({"value": COUNTED}).encode())]
    no_waiting = "import time; time.sleep = lambda _: None"
    script = f"{no_waiting}\n{client('python')}\nassert increment('{server.url}/increment') == {COUNTED}"
    subprocess.run([sys.executable, "-c", script], timeout=TIMEOUT, check=True)
