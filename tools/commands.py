"""Functions that run other programs, either capturing their output or attaching them to the terminal."""

import contextlib
import os
import shutil
import signal
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from ha_counter.errors import CommandError
from service import versions


def run(command: Sequence[str | Path], *, env: Mapping[str, str] | None = None, cwd: Path | None = None) -> str:
    """Run a command, and return its stdout. On failure, raise CommandError with the exit code and the last lines."""
    arguments = [str(word) for word in command]
    completed = subprocess.run(
        arguments, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8", errors="replace", env=env, cwd=cwd
    )
    if completed.returncode != 0:
        tail = "\n".join((completed.stdout + completed.stderr).strip().splitlines()[-10:])
        raise CommandError(f"`{' '.join(arguments)}` failed with exit code {completed.returncode}:\n{tail}")
    return completed.stdout


def run_interactive(command: Sequence[str], failure: str, **options: Any) -> None:  # noqa: ANN401 - as in run
    """Run a program attached to the terminal. Raises CommandError with the text `failure` if it fails.

    The program handles Ctrl-C, because it may have to clean up first. If SIGINT terminates the program, the calling
    process exits too.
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


def find_installed(program: str, version_argument: str, min_version: tuple[int, int]) -> Path | None:
    """Return the path of a program on PATH, or None if it is missing, fails or is older than `min_version`."""
    path = shutil.which(program)
    if path is not None:
        with contextlib.suppress(CommandError, OSError):
            if version(path, version_argument) >= min_version:
                return Path(path)
    return None


def version(program: str | Path, version_argument: str) -> tuple[int, ...]:
    """Return a program's major and minor version, such as (3, 7). Raises CommandError if the program fails.

    `version_argument` is the argument that makes the program print its version.
    """
    # Without GOTOOLCHAIN=local, `go` may download and run the version that a go.mod in the working directory requires.
    return versions.parse(run([program, version_argument], env={**os.environ, "GOTOOLCHAIN": "local"}))
