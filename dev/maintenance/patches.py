"""`make outdated` and `make upgrade` for etcd's image, for Go modules, and for the programs from conda-forge.

Only patch releases are applied. A new minor version can change behavior, so you have to choose it yourself.
"""

import json
import re
import sys
from collections.abc import Collection
from compression import zstd
from dataclasses import asdict
from pathlib import Path
from typing import Any

from local import conda_forge
from local.cluster import binaries
from local.cluster.images import DOCKERFILE, dockerfile_image
from local.conda_forge import Pin
from ops.stack_config import PROJECT_FOLDER
from tools import downloads, etcd_programs, files, go_compiler
from tools.arguments import Parser
from tools.commands import run

# The modules to upgrade, each with the prefix of all modules that are released together with it.
ETCD = {"go.etcd.io/etcd/client/v3": "go.etcd.io/etcd/"}
HELPERS = {
    "k8s.io/client-go": "k8s.io/",
    "github.com/coredns/coredns": "github.com/coredns/coredns",
    "github.com/cloudnativelabs/kube-router/v2": "github.com/cloudnativelabs/kube-router/",
}
# The tests' StatefulSet controller, which should be of Kubernetes' newest minor version.
NEWEST_KUBERNETES = PROJECT_FOLDER / "tests/control_plane/newest_kubernetes"
# The modules to upgrade, by the folder of their go.mod.
FAMILIES = {
    etcd_programs.MODULE: ETCD,
    binaries.HELPERS.source: HELPERS,
    NEWEST_KUBERNETES: {"k8s.io/kubernetes": "k8s.io/"},
}


def images(upgrade: bool) -> None:
    """Print or upgrade the etcd image's version. It follows the Go module, so that all clusters run the same etcd.

    The Python image needs no upgrade, because its tag always points to the newest patch release.
    """
    version = _version(etcd_programs.MODULE, *ETCD)
    if upgrade:
        DOCKERFILE.write_text(
            re.sub(r"(?m)^(ARG ETCD_IMAGE=.*:).*$", rf"\g<1>{version}", DOCKERFILE.read_text(encoding="utf-8")),
            encoding="utf-8",
        )
    else:
        image = dockerfile_image("ETCD_IMAGE")
        print(image if image.endswith(f":{version}") else f"{image} [{version}]")


def go(upgrade: bool) -> None:
    """Print or upgrade the versions of all programs that are written in Go."""
    go_modules(upgrade)
    conda_packages(upgrade)


def conda_packages(upgrade: bool) -> None:
    """Print the pinned packages that have a newer version, or pin their newest patches."""
    pins = conda_forge.pins()
    for name, published in _published_pins(pins).items():
        current = _numbers(pins[name].version)
        newer = [pin for pin in published if _numbers(pin.version) > current]
        patches = [pin for pin in newer if _numbers(pin.version)[:2] == current[:2]]
        if upgrade and patches:
            pins[name] = patches[-1]
        elif newer and not upgrade:
            versions = dict.fromkeys(pin.version for pin in [*patches[-1:], newer[-1]])
            print(f"conda-forge: {name} {pins[name].version} [{', '.join(versions)}]")
    if upgrade:
        files.write(conda_forge.PINS, json.dumps({name: asdict(pin) for name, pin in pins.items()}, indent=2) + "\n")


def _published_pins(names: Collection[str]) -> dict[str, list[Pin]]:
    """Return the channel's releases of these packages, by name. Each list ends with the newest version's best build.

    The best build has the fewest dependencies, because we install no dependencies.
    """

    def unless_other_package(record: dict[str, Any]) -> dict[str, Any] | None:  # all records would take gigabytes
        return None if "build" in record and record.get("name") not in names else record

    print("reading conda-forge's index", file=sys.stderr)
    index = zstd.decompress(b"".join(downloads.chunks(f"{conda_forge.CHANNEL}/repodata.json.zst")))
    records = json.loads(index, object_hook=unless_other_package)["packages.conda"].values()
    releases = [each for each in records if each and re.fullmatch(r"\d+(\.\d+)*", each["version"])]
    releases.sort(key=lambda each: (_numbers(each["version"]), -len(each["depends"]), each["build_number"]))
    return {
        name: [Pin(each["version"], each["build"], each["sha256"]) for each in releases if each["name"] == name]
        for name in names
    }


def _numbers(version: str) -> list[int]:
    return [int(number) for number in version.split(".")]


def go_modules(upgrade: bool) -> None:
    """Print the Go modules that have a newer version, or require their newest patches."""
    for folder, families in FAMILIES.items():
        if not upgrade:
            for line in _go(folder, "list", "-m", "-u", *families).splitlines():
                print(f"{folder.relative_to(PROJECT_FOLDER)}: {line}")
            continue
        file = folder / "go.mod"
        for module, family in families.items():
            versions = _version(folder, module), _version(folder, f"{module}@patch")
            file.write_text(upgraded_go_mod(file.read_text(encoding="utf-8"), family, *versions), encoding="utf-8")
        _go(folder, "mod", "tidy")


def upgraded_go_mod(go_mod: str, family: str, before: str, after: str) -> str:
    """Return a go.mod with a module family changed from version `before` to `after`.

    The major version is ignored, because Kubernetes' libraries have v0.34.4 where Kubernetes has v1.34.4.
    """
    minor = re.escape(before.partition(".")[2])
    return re.sub(rf"(\b{re.escape(family)}\S* v\d+\.){minor}\b", rf"\g<1>{after.partition('.')[2]}", go_mod)


def _version(folder: Path, module: str) -> str:
    return _go(folder, "list", "-m", "-f={{.Version}}", module).strip()


def _go(folder: Path, *arguments: str) -> str:
    program = go_compiler.find(print)
    return run([program, *arguments], env=go_compiler.environment(program), cwd=folder)


def main() -> int:
    kinds = {"go": go, "images": images}
    parser = Parser(prog="python -m maintenance.patches", description=__doc__)
    parser.add_argument("command", choices=["outdated", "upgrade"])
    parser.add_argument("kind", choices=kinds)
    return parser.run(lambda arguments: kinds[arguments.kind](arguments.command == "upgrade"))


if __name__ == "__main__":
    sys.exit(main())
