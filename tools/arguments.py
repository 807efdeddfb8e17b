"""A parser for the command lines of this repository's programs."""

import argparse
from collections.abc import Callable
from typing import Any

from tools.errors import exit_code


class Parser(argparse.ArgumentParser):
    """A parser that accepts options by their full names only, and prints its description unchanged.

    The parsers of its subcommands behave the same way.
    """

    def __init__(self, **settings: Any) -> None:  # noqa: ANN401 - any option of argparse
        super().__init__(**settings, allow_abbrev=False)
        self.formatter_class = argparse.RawDescriptionHelpFormatter

    def run(self, command: Callable[[argparse.Namespace], int | None]) -> int:
        """Run the command with the parsed arguments, and return its exit code."""
        return exit_code(lambda: command(self.parse_args()))
