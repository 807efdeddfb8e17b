"""The local cluster's lifecycle: startup in idempotent steps, and a teardown that cleans up the host."""

import contextlib
import os
import platform
import shutil
import sys
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from pathlib import Path

from ha_counter.errors import CommandError
from ha_counter.kube.cluster import is_ready
from local import conda_forge
from local.cluster import binaries, certificates, control_plane, images, network, node, registry
from local.layout import Layout, find_or_create, locked, release
from local.machine import cgroups, daemons, host, packages
from tools import etcd_programs, go_module, locks
from tools.folders import cache_root
from tools.kube.kube import Kube
from tools.steps import Steps

# Bytes that must be free. Kubelets accept no pods while less than 1 GiB is free. The rest is for images, logs and
# volumes.
DISK_SPACE = 2 << 30

PACKAGES = "packages"
KUBERNETES = "Kubernetes (downloaded)"
ETCD = "etcd (compiled)"
HELPERS = "CoreDNS, firewall and provisioner (compiled)"
PYTHON = "Python base image (Debian packages)"
NETWORK = "network and certificates"
CONTROL_PLANE = "control plane"
IMAGES = "Docker engine, registry, base images"
NODES = "nodes"
PROCESSES = "daemons and pods"
FILES = "files and volumes"


def require_linux_root() -> None:
    """Raise CommandError if this machine can't have a local cluster."""
    advice = "use a kind cluster: `make up STACK=kind` needs only Docker and kind"
    if (sys.platform, platform.machine()) != ("linux", "x86_64"):
        raise CommandError(f"a local cluster needs Linux on x86-64, this is {platform.platform()}; {advice}")
    if os.geteuid() != 0:
        raise CommandError(f"a local cluster needs root (it creates network namespaces); use sudo, or {advice}")
    if not Path("/dev/fuse").exists():
        raise CommandError(
            f"there is no /dev/fuse, which the nodes need to mount NFS: load it with `modprobe fuse`, or {advice}"
        )


def lock(name: str) -> contextlib.AbstractContextManager[None]:
    """Lock the cluster for this command. If another command has locked it, say so and wait."""
    require_linux_root()
    return locked(name)


def build() -> None:
    """Run the slow builds that all clusters share: the binaries and the Python base image.

    Raises CommandError that names what failed.
    """
    require_linux_root()
    steps = Steps([PACKAGES, KUBERNETES, ETCD, HELPERS, PYTHON])
    with steps.shown(), ThreadPoolExecutor() as executor:
        _install_packages(steps)
        _, all_programs = _get_programs(executor, steps)
        _build_python_root(steps)
        all_programs.result()


def up(name: str, size: int | None = None) -> None:
    """Start all cluster components that are not running. A new cluster gets `size` nodes, by default three.

    Raises CommandError that names what failed.
    """
    layout = find_or_create(name, size)
    layout.set_environment()
    _require_disk_space(layout.state_folder)
    steps = Steps([PACKAGES, KUBERNETES, ETCD, HELPERS, PYTHON, NETWORK, IMAGES, CONTROL_PLANE, NODES])
    with steps.shown(), ThreadPoolExecutor() as executor:
        _install_packages(steps)
        etcd, all_programs = _get_programs(executor, steps)
        _build_python_root(steps)
        with steps.step(NETWORK):
            certificates.create(layout)
            host.prepare(layout)
            network.up(layout)
        etcd.result()
        images_provided = executor.submit(_provide_images, layout, steps, all_programs)
        all_programs.result()
        with steps.step(CONTROL_PLANE):
            control_plane.start(layout)
        images_provided.result()
        with steps.step(NODES):
            for machine in layout.nodes:
                node.start(layout, machine)
            kube = Kube(layout.name, layout.kubeconfig)
            daemons.wait_until(
                layout, "all nodes are ready", lambda: sum(map(is_ready, kube.list("v1", "Node"))) == layout.size
            )


def down(layout: Layout) -> None:
    """Stop the whole cluster. Its objects and volumes stay on disk for the next `up`."""
    steps = Steps([PROCESSES, NETWORK])
    with steps.shown():
        with steps.step(PROCESSES):
            cgroups.kill(layout.cgroup)
            cgroups.remove(layout.cgroup)
            shutil.rmtree(layout.run_folder, ignore_errors=True)
        with steps.step(NETWORK):
            network.down(layout)
            host.restore(layout)


def destroy(layout: Layout) -> None:
    """Stop the whole cluster, and remove it with its volumes. Only the cache stays."""
    down(layout)
    steps = Steps([FILES])
    with steps.shown(), steps.step(FILES):
        release(layout)


def _require_disk_space(folder: Path) -> None:
    """Raise CommandError if the disk is nearly full, because the programs' own errors would not mention it."""
    folder.mkdir(parents=True, exist_ok=True)
    free = shutil.disk_usage(folder).free
    if free < DISK_SPACE:
        raise CommandError(
            f"not enough disk space for {folder}: {free >> 20} MiB are free, but a cluster needs {DISK_SPACE >> 20} MiB"
        )


def _get_programs(executor: Executor, steps: Steps) -> tuple[Future[None], Future[None]]:
    """Begin to download and compile the programs. Return a future for etcd, and one for all programs."""

    def download_kubernetes() -> None:
        with steps.step(KUBERNETES) as report:
            conda_forge.install(binaries.KUBERNETES, report)

    def compile_etcd() -> None:
        with steps.step(ETCD) as report:
            etcd_programs.build(progress=report)

    def compile_helpers() -> None:
        etcd.result()  # the helpers share packages with etcd, which they then find in Go's cache
        with steps.step(HELPERS) as report:
            go_module.build(binaries.HELPERS, report)
        kubernetes.result()  # this function's future stands for all programs

    kubernetes, etcd = executor.submit(download_kubernetes), executor.submit(compile_etcd)
    return etcd, executor.submit(compile_helpers)


def _install_packages(steps: Steps) -> None:
    """Install the Debian packages. This step comes first, so that a failure shows before the slow steps."""
    _require_disk_space(cache_root())
    with _build_lock(), steps.step(PACKAGES) as report:
        missing = packages.missing()
        report(f"installing {', '.join(missing)}" if missing else "")
        packages.install(missing)


def _build_python_root(steps: Steps) -> None:
    with _build_lock(), steps.step(PYTHON):
        images.build_python_root()


def _build_lock() -> contextlib.AbstractContextManager[None]:
    """Lock the packages and the base image, which all clusters share."""
    return locks.held(cache_root() / "build.lock")


def _provide_images(layout: Layout, steps: Steps, all_programs: Future[None]) -> None:
    with steps.step(IMAGES) as report:
        registry.start(layout)
        images.provide(layout, images.base_images(), report)
        if not all_programs.done():  # warm the build cache while the programs are still compiling
            report("building the counter's images")
            images.fill_build_cache()
        all_programs.result()
        images.provide(layout, [images.pause_image()], report)
