"""The etcd binaries for this machine: taken from PATH if they are new enough, or else built from etcd's Go module.

`python3 -m tools.etcd_programs` builds etcd if PATH has none. It runs while the packages are being installed, so this
module uses the standard library only.
"""

import sys
from pathlib import Path

from ha_counter.errors import CommandError
from service import versions
from tools import go_compiler, go_module
from tools.arguments import Parser
from tools.commands import find_installed
from tools.go_module import GoModule, Progress
from tools.streams import try_print

# The oldest etcd version that supports all the flags that we start members with.
MIN_VERSION = (3, 6)

MODULE = Path(__file__).with_name("etcd")
PROGRAMS = ("etcd", "etcdctl", "etcdutl")


def _print_state(state: str) -> None:
    try_print(f"building etcd: {state}")


def ensure_etcd() -> Path:
    """Return the path of the etcd server. Build it if PATH has no recent version, which takes a minute on two cores.

    Raises CommandError with installation advice if the build fails.
    """
    # Build only the server, so that `make run` starts sooner. It needs neither etcdctl nor etcdutl.
    server = GoModule("etcd-server", MODULE, ("go.etcd.io/etcd/server/v3",), links={"etcd": "server"})
    try:
        return find_installed("etcd", "--version", MIN_VERSION) or go_module.build(server, _print_state) / "etcd"
    except CommandError as error:
        raise CommandError(
            f"there is no etcd {versions.format_version(MIN_VERSION)} or later on PATH, and it can't be built: "
            f"{error}\n"
            f"Install it (`brew install etcd`, or https://github.com/etcd-io/etcd/releases), or Go "
            f"{versions.format_version(go_compiler.MIN_VERSION)} or later (https://go.dev/dl) to build it"
        ) from error


def module(source: Path = MODULE) -> GoModule:
    """Return the module that builds PROGRAMS. The go.mod in `source` sets the version, by default the deployed one."""
    packages = tuple(f"go.etcd.io/etcd/{name}/v3" for name in ("server", *PROGRAMS[1:]))
    return GoModule("etcd-programs", source, packages, links={"etcd": "server"})


def build(source: Path = MODULE, progress: Progress = _print_state) -> Path:
    """Return the folder with the programs of `module(source)`. Builds them if they are not in the cache.

    Raises CommandError with the path of the log.
    """
    return go_module.build(module(source), progress)


if __name__ == "__main__":
    sys.exit(Parser(prog="python -m tools.etcd_programs", description=__doc__).run(lambda _: 0 if ensure_etcd() else 1))
