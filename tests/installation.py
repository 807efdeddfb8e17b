"""The package as people install it, but with the lowest version of each dependency that it allows."""

import subprocess
import sys
import venv
from pathlib import Path

CHECKOUT = Path(__file__).parents[1]


def install_lowest(folder, *other_packages):
    """Build the wheel in a folder, and install it into `venv` there. Returns the folder with that one's programs."""
    uv, python = [sys.executable, "-m", "maintenance.uv"], folder / "venv/bin/python"
    subprocess.run([*uv, "build", "--quiet", "--wheel", f"--out-dir={folder}"], cwd=CHECKOUT, check=True)
    venv.create(folder / "venv", symlinks=True)
    # Only the packages that a command names count as direct, and not those that the wheel requires.
    lowest = ["--resolution=lowest-direct", "--requirements=pyproject.toml", *folder.glob("*.whl"), *other_packages]
    subprocess.run([*uv, "pip", "install", "--quiet", f"--python={python}", *lowest], cwd=CHECKOUT, check=True)
    return python.parent
