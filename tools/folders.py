"""The folders where commands keep a user's data."""

import os
import re
from pathlib import Path


def cache_root() -> Path:
    """Return the cache folder for builds and downloads, shared by all clusters. `make destroy` keeps it."""
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "ha-counter"


def user_state_root() -> Path:
    """Return the folder for the state of a user's deployments, whatever cluster they are in."""
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state") / "ha-counter"


def path_component(name: str) -> str:
    """Escape a name so that it is a single path component. Different names give different results.

    Kubeconfig context names may contain slashes, for example on OpenShift and EKS.
    """
    return re.sub(r"[%/]|^\.", lambda match: f"%{ord(match[0]):02X}", name)
