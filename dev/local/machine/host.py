"""Settings and folders that clusters change on this machine.

They are saved before the first cluster starts, and restored when the last one stops.
"""

import contextlib
import json
import shutil
from pathlib import Path

from local.layout import Layout, clusters_locked
from tools import files
from tools.commands import run

KERNEL = Path("/proc/sys")

# Kernel settings that clusters need, and their minimum values: forwarding for the nodes, and inotify instances (each
# node needs eight, and the kernel's default allows 128 in all).
MINIMUM_SETTINGS = {"net/ipv4/ip_forward": 1, "fs/inotify/max_user_instances": 1024}
# Kernel settings that kubelets change.
KUBELET_SETTINGS = (
    "kernel/keys/root_maxbytes",
    "kernel/keys/root_maxkeys",
    "kernel/panic",
    "kernel/panic_on_oops",
    "vm/overcommit_memory",
    "vm/panic_on_oom",
)

# Folders whose paths are not configurable in kubelet, containerd, CNI or Docker. Each machine of a cluster gets a
# private copy, because kubelets that share /var/log/pods delete one another's logs.
FOLDERS = (
    "/etc/docker",
    "/opt/containerd",
    "/run/containerd",
    "/run/docker",
    "/run/netns",
    "/run/runc",
    "/var/lib/cni",
    "/var/lib/kubelet",
    "/var/log",
)


def prepare(layout: Layout) -> None:
    """Save this machine's kernel settings, and raise those that are too low."""
    with clusters_locked():
        layout.run_folder.mkdir(parents=True, exist_ok=True)
        if not _saved_settings(layout).exists():
            settings = {
                name: (KERNEL / name).read_text(encoding="utf-8").strip()
                for name in (*MINIMUM_SETTINGS, *KUBELET_SETTINGS)
            }
            files.write(_saved_settings(layout), json.dumps(settings))
        for name, minimum in MINIMUM_SETTINGS.items():
            if int((KERNEL / name).read_text(encoding="utf-8")) < minimum:
                (KERNEL / name).write_text(str(minimum), encoding="utf-8")


def restore(layout: Layout) -> None:
    """Restore the kernel settings and remove the folders, unless another cluster is running and still needs them.

    Removing a folder would also remove the mounts on it in every mount namespace, including those of other clusters.
    """
    with clusters_locked():
        if any(layout.run_folder.parent.glob("*/")) or not _saved_settings(layout).exists():
            return
        for name, value in json.loads(_saved_settings(layout).read_text(encoding="utf-8")).items():
            (KERNEL / name).write_text(value, encoding="utf-8")
        # `ip netns add` mounts this folder on itself, and never unmounts it.
        if "/run/netns " in Path("/proc/mounts").read_text(encoding="utf-8") and not any(Path("/run/netns").iterdir()):
            run(["umount", "/run/netns"])
        for folder in FOLDERS:
            with contextlib.suppress(OSError):  # the folder is not empty, so another program uses it
                Path(folder).rmdir()
        shutil.rmtree(layout.run_folder.parent)


def private_folders(folder: Path, run_folder: Path) -> list[str]:
    """Return shell commands that mount a cluster machine's own folders over this machine's, in one mount namespace.

    Folders of /run are kept in `run_folder`, because they must not outlive the processes.
    """
    own = {shared: (run_folder if shared.startswith("/run") else folder) / shared[1:] for shared in FOLDERS}
    return [f"mkdir -p {private} {shared}; mount --bind {private} {shared}" for shared, private in own.items()]


def _saved_settings(layout: Layout) -> Path:
    return layout.run_folder.parent / "settings.json"
