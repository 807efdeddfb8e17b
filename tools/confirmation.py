"""Confirmation prompts for actions that can't be undone."""

import sys
from collections.abc import Sequence
from contextlib import redirect_stdout

from ha_counter.errors import CommandError


def confirm(consequence: str, yes: bool, yes_option: str = "--yes") -> None:
    """Ask for confirmation, unless `yes` is set. Raises CommandError if the user declines, or there is no terminal."""
    if not yes:
        prompt(consequence, "Proceed? [y/N]", ("y", "yes"), f"To confirm without a prompt, pass {yes_option}")


def prompt(consequences: str, question: str, answers: Sequence[str], hint: str) -> str:
    """Return the user's answer. Raises CommandError if it is not one of `answers`.

    If stdin is not a terminal, raises CommandError with the consequences and `hint` instead of prompting.
    """
    consequences += "\n" if "\n" in consequences else " "
    if not sys.stdin.isatty():
        raise CommandError(f"{consequences}{hint}")
    with redirect_stdout(sys.stderr):  # stdout may be redirected to a file
        try:
            answer = input(f"{consequences}{question} ").strip().lower()
        except EOFError:  # Ctrl-D, which leaves the cursor in the same line
            print()
            answer = ""
    if answer not in answers:
        raise CommandError("nothing was changed")
    return answer
