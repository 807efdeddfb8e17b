"""The release and the versions of this replica's software. During an update, other replicas may have other versions."""

import hashlib
import platform
from importlib import metadata
from pathlib import Path

from counter import __version__


def find_versions() -> dict[str, str]:
    """Return the release number, and the version of each component.

    The counter's own `version` is a hash of its files, which distinguishes builds of the same release. A tag or an
    environment variable would be unreliable, because it could belong to another image.
    """
    return {
        "release": __version__,
        "version": hash_of_files(Path(__file__).parents[2]),
        "python": platform.python_version(),
        "falcon": metadata.version("falcon"),
        "waitress": metadata.version("waitress"),
        "aetcd": metadata.version("aetcd"),
    }


def hash_of_files(folder: Path) -> str:
    """Return a hash of all files in a folder. In the counter image, the app folder has only the counter's code."""
    digest = hashlib.sha256()
    for path in sorted(folder.rglob("*.*")):
        if path.is_file() and path.suffix != ".pyc":
            digest.update(f"{path.relative_to(folder)} {path.stat().st_size}\n".encode())
            digest.update(path.read_bytes())
    return digest.hexdigest()[:12]
