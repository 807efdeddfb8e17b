"""The example clients in docs/clients.md, run against a fake server whose first responses are errors."""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys

import pytest

from ops.welcome import CURL_WITH_TOKEN
from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer
from tests.docs.pages import PAGES, ROOT, code_lines
from tests.gateway import SCHEMES, running_gateway
from tests.ports import unused_port

PATH = "POST /increment"
COUNTED = 17
TOKEN = "a-token_17"
TIMEOUT = 120.0  # seconds, including the time to install packages

VALUE = json_answer({"value": COUNTED})
NO_WAITING = {"python": "import time; time.sleep = lambda _: None", "bash": "sleep() { :; }"}


@pytest.fixture
def server():
    with FakeHttpServer() as server:
        yield server


def sent(server, header):
    """Return a header's value in each request, or None for a request without it."""
    return [headers[header] for headers in server.headers]


def client(language):
    """Return the page's only code block in this language."""
    [block] = re.findall(
        rf"^```{language}\n(.*?)^```$", (ROOT / "docs/clients.md").read_text(), re.MULTILINE | re.DOTALL
    )
    return block


def counter_error(status, message="", outcome="not_counted"):
    """Return an error as the counter sends it. A proxy's error has no `outcome`."""
    return Answer(json.dumps({"message": message, "outcome": outcome}).encode(), status)


def run_client(language, *arguments):
    """Call a client's `increment` without the pauses between retries, and return the completed process."""
    if language == "python":
        interpreter, call = sys.executable, f"print(increment(*{arguments}))"
    elif shutil.which("curl") and shutil.which("uuidgen"):
        interpreter, call = "bash", shlex.join(["increment", *arguments])
    else:
        pytest.skip("install curl and uuidgen, or run `make promtool` as root")
    script = "\n".join([NO_WAITING[language], client(language), call])
    return subprocess.run([interpreter, "-c", script], capture_output=True, text=True, timeout=TIMEOUT, check=False)


@pytest.mark.parametrize("scheme", SCHEMES)
@pytest.mark.parametrize("language", ["python", "bash"])
@pytest.mark.parametrize(
    "errors",
    [
        [counter_error(503, outcome="unknown"), counter_error(500, outcome="unknown"), counter_error(429)],
        [Answer(b"", 504), Answer(b"404 page not found", 404), Answer(b'{"message": "Forbidden"}', 403)],
    ],
    ids=["temporary errors", "errors of a proxy"],
)
def test_client_behind_gateway_retries_with_same_key(server, scheme, language, errors):
    server.answers[PATH] = [*errors, VALUE]
    with running_gateway(scheme, server.url) as url:
        completed = run_client(language, f"{url}/increment")
    assert completed.stdout == f"{COUNTED}\n", completed.stderr
    keys = sent(server, "Idempotency-Key")
    assert keys == [keys[0]] * 4


@pytest.mark.parametrize("language", ["python", "bash"])
def test_client_sends_key_of_its_caller(server, language):
    server.answers[PATH] = VALUE
    for arguments in ([], [], ["shop:17"]):
        run_client(language, f"{server.url}/increment", *arguments)
    keys = sent(server, "Idempotency-Key")
    assert (len(set(keys)), keys[-1]) == (3, "shop:17")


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
    server.answers[PATH] = [Answer(b"not counted", 503), VALUE]
    assert run_bash_client().stdout == f"{COUNTED}\n"
    assert server.requests == [PATH] * 2


def test_bash_client_stops_at_a_400_despite_curlrc(server, run_bash_client):
    server.answers[PATH] = counter_error(400, "`by` is 'x'")
    completed = run_bash_client()
    assert (completed.returncode, completed.stdout, server.requests) == (1, "", [PATH])
    assert "`by` is 'x'" in completed.stderr


@pytest.mark.parametrize(
    ("variables", "header"),
    [({}, None), ({"COUNTER_TOKEN": ""}, None), ({"COUNTER_TOKEN": TOKEN}, f"Bearer {TOKEN}")],
)
def test_bash_client_sends_token_if_set(server, run_bash_client, variables, header):
    server.answers[PATH] = [Answer(b"not counted", 503), VALUE]
    assert run_bash_client(**variables).stdout == f"{COUNTED}\n"
    assert sent(server, "Authorization") == [header] * 2


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
@pytest.mark.parametrize("start", [CURL_WITH_TOKEN, 'curl -H @- <<<"Authorization: Bearer $COUNTER_TOKEN"'])
def test_newline_after_token_does_not_drop_key(server, start, newline):
    """Python's server ends the headers at an empty line, as Traefik and nginx do."""
    if shutil.which("curl") is None:
        pytest.skip("install curl")
    server.answers[PATH] = Answer(b"1")
    command = f"{start} --silent -X POST -H 'Idempotency-Key: old-count' {server.url}/increment"
    subprocess.run(
        ["bash", "-c", command], env={"PATH": os.environ["PATH"], "COUNTER_TOKEN": TOKEN + newline}, check=True
    )
    assert sent(server, "Authorization") + sent(server, "Idempotency-Key") == [f"Bearer {TOKEN}", "old-count"]


def test_no_command_has_token_as_argument():
    lines = [line for page in PAGES for line in code_lines(page) if "Bearer $COUNTER_TOKEN" in line]
    assert lines
    assert [line for line in lines if not re.search(r"-H @- .*<<<", line)] == []


def test_bash_client_keeps_token_out_of_arguments(run_bash_client, install):
    call = r"-q -g -sS -m 5 -w %\{http_code\} -X POST -H Content-Length: 0 -H Idempotency-Key: \S+ -H @- http://\S+"
    curl = install("curl", """echo "$*" '"outcome"' 401""", accepts=[call])
    arguments = run_bash_client(COUNTER_TOKEN=TOKEN, PATH=f"{curl.parent}:/usr/bin:/bin").stderr
    assert "Idempotency-Key" in arguments
    assert TOKEN not in arguments


@pytest.mark.parametrize(
    ("token", "netrc", "header"),
    [("", "", None), (f"{TOKEN}\n", "default login me password other\n", f"Bearer {TOKEN}")],
)
def test_python_client_sends_token_despite_netrc(server, tmp_path, token, netrc, header):
    server.answers[PATH] = [Answer(b"", 503), VALUE]
    (tmp_path / "netrc").write_text(netrc)
    environment = {**os.environ, "COUNTER_TOKEN": token, "NETRC": str(tmp_path / "netrc")}
    script = f"{client('python')}\nincrement('{server.url}/increment')"
    subprocess.run([sys.executable, "-c", script], env=environment, timeout=TIMEOUT, check=True)
    assert sent(server, "Authorization") == [header] * 2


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
def test_python_client_retries_until_it_has_a_value(server, python):
    server.answers[PATH] = [Answer(b"", 503), VALUE]
    script = f"{client('python')}\nprint(increment('{server.url}/increment'))"
    completed = subprocess.run(
        [*python, "-c", script], cwd=ROOT, capture_output=True, text=True, timeout=TIMEOUT, check=False
    )
    assert completed.stdout == f"{COUNTED}\n", completed.stderr[-500:]
    assert "retrying: status 503" in completed.stderr
    assert server.requests == [PATH] * 2


def test_python_client_raises_the_last_error():
    completed = run_client("python", f"http://127.0.0.1:{unused_port()}/increment")
    assert (completed.returncode, completed.stderr.count("retrying: ")) == (1, 600)
    assert completed.stderr.splitlines()[-1].startswith("requests.exceptions.ConnectionError")


def test_python_client_does_not_retry_invalid_url():
    completed = run_client("python", "127.0.0.1/increment")
    assert (completed.returncode, "retrying" in completed.stderr) == (1, False)
