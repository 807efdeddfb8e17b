"""Kubernetes with its own etcd, CoreDNS and small helpers of the cluster, built from the Go module in `toolchain/`."""

import re
from pathlib import Path

from tools import go_module
from tools.go_module import GoModule

MODULE = Path(__file__).parents[1] / "toolchain"
PROGRAMS = (
    *("./kubernetes", "./coredns", "./pause", "./provisioner"),
    *("go.etcd.io/etcd/server/v3", "github.com/cloudnativelabs/kube-router/v2/cmd/kube-router"),
)
KUBERNETES_NAMES = (
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "kube-proxy",
    "kubelet",
    "kubectl",
)


def folder() -> Path:
    """Return the folder of the built programs. Its name changes with their source."""
    return go_module.programs_folder(toolchain())


def toolchain() -> GoModule:
    """Return the Go module that builds all programs. This takes seven minutes on two cores."""
    [version] = re.findall(r"(?m)^\s*k8s\.io/kubernetes (v\S+)", (MODULE / "go.mod").read_text(encoding="utf-8"))
    major, minor, _ = version.removeprefix("v").split(".")
    stamp = "k8s.io/component-base/version"
    return GoModule(
        name="binaries",
        source=MODULE,
        programs=PROGRAMS,
        linker_flags=f"-s -w -X {stamp}.gitVersion={version} -X {stamp}.gitMajor={major} -X {stamp}.gitMinor={minor}",
        links={"etcd": "server", **dict.fromkeys(KUBERNETES_NAMES, "kubernetes")},
    )
