"""The cluster's binaries: Kubernetes from conda-forge, our build of etcd, and the helpers in `toolchain/`."""

from pathlib import Path

from local import conda_forge
from tools import etcd_programs, go_module
from tools.go_module import GoModule

KUBERNETES = ("kubernetes-server", "kubernetes-node", "kubernetes-client")
HELPERS = GoModule(
    "cluster-helpers",
    Path(__file__).parents[1] / "toolchain",
    programs=("./coredns", "./firewall", "./pause", "./provisioner"),
    # The Kubernetes client is most of the helpers' code, and its speed does not matter here. Without inlining, it
    # compiles a fifth faster.
    flags=("-gcflags=k8s.io/...=-dwarf=false -l",),
)


def kubernetes(program: str) -> Path:
    """Return the path of one of Kubernetes' programs, such as `kubectl`."""
    return conda_forge.programs_folder(KUBERNETES) / program


def helper(program: str) -> Path:
    """Return the path of one of the HELPERS. Its folder is named after a hash of the helpers' source."""
    return go_module.programs_folder(HELPERS) / program


def etcd(program: str) -> Path:
    """Return the path of one of etcd's programs. Its folder name changes with the etcd version."""
    return go_module.programs_folder(etcd_programs.module()) / program
