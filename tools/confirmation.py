"""Questions to users before something that can't be undone."""

import sys
from collections.abc import Sequence
from contextlib import redirect_stdout

from ha_counter.errors import CommandError


def confirm(consequence: str, yes: bool, yes_option: str = "--yes") -> None:
    """Ask the user to agree, unless `yes`. Raises CommandError if the answer is no, or if there is no terminal."""
    if not yes:
        prompt(consequence, "Go on? [y/N]", ("y", "yes"), f"To say yes without being asked: {yes_option}")


def prompt(consequences: str, question: str, answers: Sequence[str], hint: str) -> str:
    """Return the user's answer. Raises CommandError if it is none of `answers`.

    Without a terminal nobody can answer, so this raises CommandError with `hint`.
    """
    consequences += "\n" if "\n" in consequences else " "
    if not sys.stdin.isatty():
        raise CommandError(f"{consequences}{hint}")
    with redirect_stdout(sys.stderr):  # the output may go to a file
        try:
            answer = input(f"{consequences}{question} ").strip().lower()
        except EOFError:  # Ctrl-D, which leaves the cursor in the same line
            print()
            answer = ""
    if answer not in answers:
        raise CommandError("nothing was changed")
    return answer
