"""The entry point of the installed command `ha-counter`, whose code is in `cli/`."""

import runpy
import sys

from ha_counter.source import SOURCE


def main() -> None:
    if sys.platform not in ("linux", "darwin"):
        sys.exit(f"error: ha-counter runs on Linux and macOS, and not on {sys.platform}. On Windows, use WSL")
    # `ha_counter` is the only installed top-level package, because names like `cli` and `tools` could clash with other
    # distributions. So add the bundled source folder to the path.
    sys.path[:0] = [str(SOURCE), str(SOURCE / "app")]
    runpy.run_module("cli", run_name="__main__")
