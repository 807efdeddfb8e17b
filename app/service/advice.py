"""Completion of the commands that messages suggest. The commands are in backticks, and operators run them verbatim."""

import re
from collections.abc import Mapping
from shlex import quote

# Matches a command up to its closing backtick, or up to the `--` that starts the remote command in `kubectl exec`.
_COMMAND = re.compile(r"`(ha-counter|kubectl) [^`]*?(?= -- |`)")


def add_flags(message: str, flags: Mapping[str, str]) -> str:
    """Add flags such as `--namespace` to each `ha-counter` and `kubectl` command that lacks them.

    Without these flags, a command acts on kubectl's current context and namespace. Flags with empty values are omitted.
    """

    def complete(command: re.Match[str]) -> str:
        words = command[0].split()
        missing = (f" {flag} {quote(value)}" for flag, value in flags.items() if value and flag not in words)
        return command[0] + "".join(missing)

    return _COMMAND.sub(complete, message)
