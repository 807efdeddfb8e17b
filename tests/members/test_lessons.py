"""The small counters in dev/lessons/, used as docs/from-a-simple-counter.md says. Each must fail as that page says."""

import os
import queue
import re
import subprocess
import sys
import threading
from contextlib import closing, contextmanager
from functools import partial

import pytest

from tests.docs.pages import ROOT, blocks
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.local_run import running
from tests.ports import unused_port, unused_ports

pytestmark = pytest.mark.slow

PAGE = ROOT / "docs" / "from-a-simple-counter.md"

# Matches the message that a non-interactive bash prints for a killed job. The reader's interactive bash prints a
# different one.
_JOB_ENDED = re.compile(r"bash: line \d+: +\d+ (Killed|Terminated) ")


class Terminal:
    """A shell that is used like a reader's terminal. Each command is sent after the previous one's output arrives."""

    def __init__(self, folder):
        (folder / ".curlrc").write_text("no-progress-meter\n")  # as if the output went to a terminal
        self._shell = subprocess.Popen(
            ["bash"],
            cwd=folder,
            env={**os.environ, "CURL_HOME": str(folder)},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self._lines = queue.Queue()
        threading.Thread(target=self._read, daemon=True).start()

    def type(self, command, line_count):
        """Run a command, and return its output, including the output of background jobs.

        `line_count`: the minimum number of lines to wait for.
        """
        self._shell.stdin.write(f"{command}\necho; echo done\n")  # an error's JSON has no newline at its end
        self._shell.stdin.flush()
        output, is_done = [], False
        while not is_done or len(output) < line_count:
            line = self._lines.get(timeout=TIMEOUT)
            if line == "done":
                is_done = True
            elif line and not _JOB_ENDED.match(line):
                output.append(line)
        return output

    def close(self):
        self._shell.communicate("kill -9 $(jobs -p)\n", timeout=TIMEOUT)

    def _read(self):
        for line in self._shell.stdout:
            self._lines.put(line.rstrip("\n"))


@contextmanager
def checkout(folder, programs):
    """Run `make run` during the block, in a folder that looks like this repository."""
    for name in ("app", "dev", "infra", "tools"):
        (folder / name).symlink_to(ROOT / name)
    (folder / ".venv").symlink_to(sys.prefix)
    (folder / ".run").mkdir()
    with running(folder / ".run", programs, unused_port()) as run:
        yield run


@pytest.fixture(scope="module")
def shared_checkout(tmp_path_factory, programs):
    folder = tmp_path_factory.mktemp("checkout")
    with checkout(folder, programs):
        yield folder


@pytest.fixture
def follow(shared_checkout):
    """Return a function that runs the commands under one of the page's headings."""
    with closing(Terminal(shared_checkout)) as terminal:
        yield partial(type_commands, terminal)


def type_commands(terminal, heading, run=None):
    """Run the commands under one of the page's headings, and return their output, which must match the page.

    `run`: a running `make run`. The process ID of its member `etcd1` replaces the 4711 in the page's commands.
    """
    ports = unused_ports()
    numbers = {"8001": next(ports), "8002": next(ports), "4711": run and run.process_of("etcd1")}
    outputs = []
    for example in commands(heading):
        command, expected = (re.sub("|".join(numbers), lambda match: str(numbers[match[0]]), text) for text in example)
        if command.endswith("&") or command.startswith("kill"):  # programs in the background print the output
            output = terminal.type(command, len(expected.splitlines()))
        else:
            output = repeat_until_output(partial(terminal.type, command, 0)) if expected else terminal.type(command, 0)
        if run and command.startswith("kill -9"):  # a human reader would be slower than the leader election
            wait_until(lambda: run.get("/increment").get("value"), "there is a leader")
        outputs.append("\n".join(output))
        assert re.fullmatch(pattern(expected), outputs[-1]), (command, outputs[-1])
    return outputs


def repeat_until_output(command):
    """Retry a command until it prints something, as the page advises, and return its output."""
    output = []
    wait_until(lambda: output.extend(command()) or output, "the command prints something")
    return output


def test_killed_single_process_causes_outage(tmp_path, programs):
    # Don't use the shared checkout. The next lesson uses the same total, so the first value is 1 only if that lesson
    # has not run yet.
    with checkout(tmp_path, programs), closing(Terminal(tmp_path)) as terminal:
        type_commands(terminal, "One process")


def test_two_processes_give_the_same_values(follow):
    follow("Two processes")


def test_paused_lock_holder_returns_duplicate_value(follow):
    follow("A lock in etcd")


def test_retry_after_lost_response_counts_twice(follow):
    follow("One transaction instead of a lock")


def test_concurrent_transactions_conflict_despite_keys(follow):
    applied, sent = transactions(follow("An Idempotency-Key"))
    assert applied == 50 < sent


def test_member_without_its_data_cannot_rejoin(tmp_path, programs):
    with checkout(tmp_path, programs) as run, closing(Terminal(tmp_path)) as terminal:
        applied, sent = transactions(type_commands(terminal, "Batches", run))
        assert applied == sent < 50


def test_page_shows_the_code_of_the_lessons():
    code = "".join(file.read_text() for file in (ROOT / "dev/lessons").glob("*.py"))
    shown = re.findall(r"^```python\n(.*?)^```$", PAGE.read_text(), re.MULTILINE | re.DOTALL)
    assert shown
    assert [block for block in shown if block not in code] == []


def transactions(outputs):
    """Return the number of transactions that were applied, and the number that were sent."""
    [numbers] = re.findall(r"(\d+) of (\d+) transactions", "\n".join(outputs))
    return [int(number) for number in numbers]


def commands(heading):
    """Return the commands under a heading, each with its output."""
    typed = []
    for block in blocks(PAGE, heading):
        for example in block.split("$ ")[1:]:
            command, _, output = example.partition("\n")
            typed.append((re.sub(r"\s{2,}# .*", "", command), output.rstrip("\n")))
    return typed


def pattern(output):
    """Return a regular expression for a command's output on the page.

    `...` matches any text. The numbers may differ too, if the output's last line is just `...` or reports how many
    transactions were applied.
    """
    text = re.escape(output).replace(re.escape("..."), "(?s:.*)")
    varies = output.endswith(("\n...", "transactions were applied"))
    return re.sub(r"\d+", r"\\d+", text) if varies else text
