"""Print `outdated` if the current virtual environment was moved, or if its Python is too old or was upgraded."""

import sys
import sysconfig
from pathlib import Path


def is_outdated() -> bool:
    folder = Path(sys.prefix)
    settings = (folder / "pyvenv.cfg").read_text(encoding="utf-8").splitlines()
    # A moved environment is broken, because its scripts have the old path in their shebang line. Only `venv` records
    # its command, so a move goes undetected if another tool created the environment.
    is_moved = any(
        line.startswith("command = ") and not line.endswith((f" {folder}", f" {folder.resolve()}")) for line in settings
    )
    # Each minor version of Python has its own folder for packages.
    is_upgraded = not Path(sysconfig.get_path("purelib")).is_dir()
    return is_moved or is_upgraded or sys.version_info < (3, 15)


if __name__ == "__main__" and is_outdated():
    print("outdated")
