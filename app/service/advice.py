"""The commands that messages suggest. They are in backticks, and operators run them as printed."""

import re
from collections.abc import Mapping
from shlex import quote

# A command up to its end, or up to the `--` after which `kubectl exec` has the arguments of another program.
_COMMAND = re.compile(r"`(ha-counter|kubectl) [^`]*?(?= -- |`)")


def add_flags(message: str, flags: Mapping[str, str]) -> str:
    """Add flags such as `--namespace` to each `ha-counter` and `kubectl` command that lacks them.

    Without these flags, a command acts on whichever deployment kubectl points at. Empty values are left out.
    """

    def complete(command: re.Match[str]) -> str:
        words = command[0].split()
        missing = (f" {flag} {quote(value)}" for flag, value in flags.items() if value and flag not in words)
        return command[0] + "".join(missing)

    return _COMMAND.sub(complete, message)
