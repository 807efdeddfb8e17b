"""A highly available counter on Kubernetes. The module `system` lists its parts."""

import sys
from importlib import import_module
from typing import TYPE_CHECKING

# `pulumi install` keeps a virtual environment with an older Python, where the other modules would raise SyntaxError.
if sys.version_info < (3, 15):  # noqa: UP036
    sys.exit(
        f"ha-counter needs Python 3.15 or later, but {sys.prefix} has {sys.version.split()[0]}. "
        "Install a newer Python, and create the virtual environment again"
    )

if TYPE_CHECKING:
    from ha_counter.config.args import ClientArgs, HaCounterArgs
    from ha_counter.system import HaCounter

__all__ = ["ClientArgs", "HaCounter", "HaCounterArgs"]


def __getattr__(name: str) -> object:
    """Import the classes lazily, because the import takes a second, and `cli/` doesn't need them."""
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module("ha_counter.system" if name == "HaCounter" else "ha_counter.config.args"), name)
