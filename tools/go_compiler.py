"""The Go toolchain: the installed version if it is new enough, or else a pinned version downloaded into the cache."""

import os
import platform
import re
import zipfile
from collections.abc import Callable
from pathlib import Path

from ha_counter.errors import CommandError
from tools import files, locks
from tools.commands import find_installed, run
from tools.downloads import download
from tools.folders import cache_root

MIN_VERSION = (1, 27)

# The official release, from the URL that Go itself downloads toolchains from (https://go.dev/doc/toolchain#download).
RELEASE = "https://proxy.golang.org/golang.org/toolchain/@v/v0.0.1-go1.27.5.{platform}.zip"
# Maps Python's OS and CPU architecture names to Go's platform name and the release's SHA-256.
RELEASES = {
    "Darwin arm64": ("darwin-arm64", "1d2284c0d7ad8581c9013f112bbcf7d5d920bb1eaaf81c504acc11f0b9d536a0"),
    "Darwin x86_64": ("darwin-amd64", "a81f9857a8c0b7894dea9881dadd966e6e30289f90d607138d4e6fe35d92eb8b"),
    "Linux aarch64": ("linux-arm64", "925e6c32e83fc4081e5728484cfb43feefb530e39d38ee355a9753dba7d0993e"),
    "Linux x86_64": ("linux-amd64", "4759eb3a2fe575e774414e1d470f4ba6306dabcd41721064d788ef09836a1476"),
}

# The Go environment variables that builds inherit. They mostly set where modules come from and where Go stores files.
_KEPT_VARIABLES = re.compile(
    "GO(AUTH|CACHE|ENV|INSECURE|MAXPROCS|MODCACHE|(NO)?PROXY|(NO)?SUMDB|PATH|PRIVATE|TMPDIR|VCS)"
)


def find(progress: Callable[[str], None]) -> Path:
    """Return the path of `go`. Raises CommandError if it has to be downloaded, and that fails."""
    return find_installed("go", "version", MIN_VERSION) or _install_release(progress) / "go"


def environment(go: Path) -> dict[str, str]:
    """Return an environment in which Go builds for this machine, whatever is set for other projects.

    The key variables are set explicitly, because for an unset variable Go would use the value saved by `go env -w`.
    """
    variables = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith("GO") or _KEPT_VARIABLES.fullmatch(name)
    }
    variables |= {"CGO_ENABLED": "0", "GO111MODULE": "on", "GOTOOLCHAIN": "local", "GOWORK": "off"}
    host = run([go, "env", "GOHOSTOS", "GOHOSTARCH"], env=variables).split()
    return variables | dict(zip(("GOOS", "GOARCH"), host, strict=True))


def _install_release(progress: Callable[[str], None]) -> Path:
    """Return the `bin` folder of the official Go release, downloading the release first if it is not cached."""
    machine = f"{platform.system()} {platform.machine()}"
    if machine not in RELEASES:
        raise CommandError(f"no Go download is available for {machine}")
    go_platform, sha256 = RELEASES[machine]
    target = cache_root() / f"go-{sha256[:12]}"
    with locks.held(cache_root() / "go.lock"):
        if not target.is_dir():
            with files.staging_folder(target) as staging:
                with zipfile.ZipFile(
                    download(RELEASE.format(platform=go_platform), sha256, staging, progress)
                ) as archive:
                    archive.extractall(staging)
                [root] = staging.glob("golang.org/toolchain@*")
                # A module's archive can hold neither executable files nor a go.mod in a subfolder.
                for program in [*root.glob("bin/*"), *root.glob("pkg/tool/*/*")]:
                    program.chmod(0o755)
                (root / "src/_go.mod").rename(root / "src/go.mod")
                root.rename(target)
    return target / "bin"
