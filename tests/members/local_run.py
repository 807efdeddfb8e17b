"""A running `make run`, for tests that need the whole counter without Kubernetes."""

import os
import re
import signal
import subprocess
import sys
import threading
import time
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from types import MappingProxyType

import requests

from tools.waiting import TIMEOUT, wait_for

CHECKOUT = Path(__file__).parents[2]


@dataclass
class Run:
    """A running `make run`, and its output. For clients it looks like a system with one node."""

    process: subprocess.Popen
    port: int
    output: str = ""
    addresses = ("127.0.0.1",)
    headers = MappingProxyType({})
    pause = 0.0
    timeout = TIMEOUT

    def read(self):
        for line in self.process.stdout:
            self.output += line

    def get(self, path):
        return requests.get(f"http://127.0.0.1:{self.port}{path}", timeout=60).json()

    def process_of(self, name):
        """Return the process ID that was printed for a program."""
        return re.findall(rf"^  {name} +(\d+)$", self.output, re.MULTILINE)[0]

    def kill(self, name):
        """Kill a program, and wait until it runs again."""
        process = self.process_of(name)
        os.kill(int(process), signal.SIGKILL)
        wait_for(
            "a restart", lambda: f"{name} (process {process}) was killed by SIGKILL, and was restarted " in self.output
        )


@contextmanager
def started(folder, programs, port, *prefix, **environment):
    with subprocess.Popen(
        [*prefix, sys.executable, "-m", "ops.run", f"--port={port}", f"--data={folder}"],
        env={**os.environ, "PATH": f"{programs}:{os.environ['PATH']}", **environment},
        cwd=CHECKOUT,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        run = Run(process, port)
        threading.Thread(target=run.read, daemon=True).start()
        try:
            wait_for("all of it", lambda: "Press Ctrl-C to stop." in run.output)
            yield run
        finally:
            process.kill()


@contextmanager
def running(*arguments, **environment):
    with started(*arguments, **environment) as run:
        yield run
        for _ in range(2):  # press Ctrl-C twice, like an impatient user
            run.process.send_signal(signal.SIGINT)
            time.sleep(0.1)
        assert run.process.wait(timeout=60) == 0, run.output
