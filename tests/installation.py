"""Installs the package as users do, but with the lowest allowed version of each dependency."""

import subprocess
import sys
import venv
from pathlib import Path

CHECKOUT = Path(__file__).parents[1]


def install_lowest(folder, *other_packages):
    """Build the wheel in `folder`, and install it into a new `venv` there. Returns the venv's `bin` folder."""
    uv, python = [sys.executable, "-m", "maintenance.uv"], folder / "venv/bin/python"
    subprocess.run([*uv, "build", "--quiet", "--wheel", f"--out-dir={folder}"], cwd=CHECKOUT, check=True)
    venv.create(folder / "venv", symlinks=True)
    # uv treats only the packages on its command line as direct dependencies, and not the wheel's own requirements. So
    # pass pyproject.toml as well.
    lowest = ["--resolution=lowest-direct", "--requirements=pyproject.toml", *folder.glob("*.whl"), *other_packages]
    subprocess.run([*uv, "pip", "install", "--quiet", f"--python={python}", *lowest], cwd=CHECKOUT, check=True)
    return python.parent
