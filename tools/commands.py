"""Functions that run other programs, and capture their output or leave the terminal to them."""

import signal
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from tools.errors import CommandError


def run(command: Sequence[str | Path], *, env: Mapping[str, str] | None = None, cwd: Path | None = None) -> str:
    """Return what the command printed. Raises CommandError with the command, its exit code and its last lines."""
    arguments = [str(word) for word in command]
    completed = subprocess.run(
        arguments, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8", errors="replace", env=env, cwd=cwd
    )
    if completed.returncode != 0:
        tail = "\n".join((completed.stdout + completed.stderr).strip().splitlines()[-10:])
        raise CommandError(f"`{' '.join(arguments)}` failed with exit code {completed.returncode}:\n{tail}")
    return completed.stdout


def run_interactive(command: Sequence[str], failure: str, **options: Any) -> None:  # noqa: ANN401 - as in run
    """Run a program that uses the terminal itself. Raises CommandError with the text `failure` if it fails.

    Ctrl-C is left to the program, which may have to clean up first. If it ends because of Ctrl-C, this process ends,
    too.
    """
    previous_handler = signal.signal(signal.SIGINT, lambda *_: None)
    try:
        code = subprocess.run(command, check=False, **options).returncode
    finally:
        signal.signal(signal.SIGINT, previous_handler)
    if code == -signal.SIGINT:
        raise SystemExit(128 + signal.SIGINT)
    if code != 0:
        raise CommandError(failure)
