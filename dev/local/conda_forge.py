"""Programs that conda-forge has built for Linux on x86-64, downloaded once into the cache.

`conda_forge.json` pins each package with its hash, so neither conda nor a solver is needed. Packages are only unpacked:
their dependencies are not installed, and conda's prefix placeholders in their files are not replaced. Programs written
in Go need neither step, and Python gets its libraries from Debian.
"""

import hashlib
import json
import platform
import sys
import zipfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from tools import files, locks
from tools.commands import run
from tools.downloads import download
from tools.folders import cache_root

CHANNEL = "https://conda.anaconda.org/conda-forge/linux-64"
PINS = Path(__file__).with_suffix(".json")


@dataclass(frozen=True)
class Pin:
    """The exact build of a package to download. `micromamba search NAME=VERSION` prints these values."""

    version: str
    build: str
    sha256: str


def pins() -> dict[str, Pin]:
    """Return the pin of each package, by the package's name."""
    return {name: Pin(**values) for name, values in json.loads(PINS.read_text(encoding="utf-8")).items()}


def runs_here() -> bool:
    """Return whether this machine can run the programs."""
    return (platform.system(), platform.machine()) == ("Linux", "x86_64")


def programs_folder(packages: Sequence[str]) -> Path:
    """Return the folder with the programs of these packages. Its path changes with their pins."""
    pinned = pins()
    digest = hashlib.sha256(" ".join(pinned[name].sha256 for name in packages).encode())
    return cache_root() / f"{packages[0]}-{pinned[packages[0]].version}-{digest.hexdigest()[:12]}" / "bin"


def install(packages: Sequence[str], progress: Callable[[str], None]) -> Path:
    """Return the folder with these packages' programs, downloading the packages first if they are not cached.

    Raises CommandError if a package can't be downloaded or unpacked, or does not match its pinned hash.
    """
    target = programs_folder(packages).parent
    with locks.held(cache_root() / f"{packages[0]}.lock"):
        if not target.is_dir():
            with files.staging_folder(target) as staging:
                archives = [_download_archive(name, staging, progress) for name in packages]
                progress("unpacking")
                for archive in archives:
                    run([sys.executable, "-I", "-m", "tarfile", "--extract", archive, staging / "files"])
                (staging / "files").rename(target)
    return target / "bin"


def _download_archive(name: str, folder: Path, progress: Callable[[str], None]) -> Path:
    """Download a package into the folder, and return the path of the tar archive with its files."""
    pin = pins()[name]
    stem = f"{name}-{pin.version}-{pin.build}"
    # The format: https://docs.conda.io/projects/conda-build/en/stable/resources/package-spec.html
    with zipfile.ZipFile(download(f"{CHANNEL}/{stem}.conda", pin.sha256, folder, progress)) as package:
        return Path(package.extract(f"pkg-{stem}.tar.zst", folder))
