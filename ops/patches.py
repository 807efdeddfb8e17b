"""`make outdated` and `make upgrade` for etcd's image, and for Go modules, from which Kubernetes and etcd are built.

They take only new patch versions. A new minor version is another system, so a person has to choose it.
"""

import re
import sys
from pathlib import Path

from local.cluster import binaries
from local.cluster.images import DOCKERFILE, dockerfile_image
from ops.stack_config import PROJECT_FOLDER
from tools import etcd_programs
from tools.commands import run
from tools.errors import exit_code
from tools.go_module import find_go, go_environment

# The modules to upgrade, each with the prefix of all modules that are released together with it.
ETCD = {"go.etcd.io/etcd/client/v3": "go.etcd.io/etcd/"}
KUBERNETES = {
    "k8s.io/kubernetes": "k8s.io/",
    "github.com/coredns/coredns": "github.com/coredns/coredns",
    "github.com/cloudnativelabs/kube-router/v2": "github.com/cloudnativelabs/kube-router/",
}
# The tests' StatefulSet controller, which should be of Kubernetes' newest minor version.
NEWEST_KUBERNETES = PROJECT_FOLDER / "tests/control_plane/newest_kubernetes"
# By the folder of the go.mod.
FAMILIES = {
    etcd_programs.MODULE: ETCD,
    binaries.MODULE: ETCD | KUBERNETES,
    NEWEST_KUBERNETES: {"k8s.io/kubernetes": "k8s.io/"},
}


def images(upgrade: bool) -> None:
    """Print or upgrade the version of etcd's image: that of its Go module, so that all clusters run the same version.

    Python's image needs no upgrade, because its tag always leads to the newest patch.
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
    """Return a go.mod with another version of a family. Kubernetes' parts have v0.34.4 where Kubernetes has v1.34.4."""
    minor = re.escape(before.partition(".")[2])
    return re.sub(rf"(\b{re.escape(family)}\S* v\d+\.){minor}\b", rf"\g<1>{after.partition('.')[2]}", go_mod)


def _version(folder: Path, module: str) -> str:
    return _go(folder, "list", "-m", "-f={{.Version}}", module).strip()


def _go(folder: Path, *arguments: str) -> str:
    program = find_go()
    return run([program, *arguments], env=go_environment(program), cwd=folder)


if __name__ == "__main__":
    command, kind = sys.argv[1:]
    sys.exit(exit_code(lambda: {"images": images, "go": go}[kind](command == "upgrade")))
