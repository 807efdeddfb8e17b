"""A deployment with real members, backup service and controller, in which a small fake replaces Kubernetes.

Each member has its own network namespace. Run the deployment in separate Linux namespaces (see `isolate`), so that it
does not affect the host:

    unshare --mount --net --pid --fork --kill-child --mount-proc python -m tests.members.healing.scenarios ...
"""

import itertools
import json
import os
import secrets
import shutil
import signal
import subprocess
import sys
import tarfile
import threading
import time
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from pathlib import Path

from waitress import create_server

from controller import backup_client
from controller.api import create_app
from controller.controller import Controller
from controller.decision import DeleteClaim, DeletePod, Scale
from controller.facts import Claim, KubernetesFacts
from controller.members import Members
from controller.metrics import Metrics
from controller.record import Record, parse_record
from controller.waiting_members import WaitingMembers
from ha_counter.config.sizing import quota
from service.web import WebError, call

MAX_MEMBERS = 5
NAMESPACE = "shop"
VOLUME_SIZE = 1 << 30

_BRIDGE = "br0"
_HOST = "10.99.0.1"
_CONTROLLER_PORT = 8080
_BACKUP_PORT = 8081
BACKUP_URL = f"http://backup:{_BACKUP_PORT}"
BACKUP_METRICS_URL = "http://backup:8082/metrics"
_RESTART_DELAY = 0.5
_FAILED_STARTS_LIMIT = 4
_CRASH_BACKOFF = 10.0
_POLL_INTERVAL = 0.05
_FORMATS = Path(__file__).parent / "formats"

# All programs get a proxy that does not answer, as if the platform had injected it. The bucket's network is exempt.
_INJECTED_PROXY = {
    **dict.fromkeys(("HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"), f"http://{_HOST}:3128"),
    **dict.fromkeys(("NO_PROXY", "no_proxy"), "localhost,127.0.0.1,.svc,.cluster.local,10.98.0.0/24"),
}

# The folder with the etcd binaries. It is the same path as in the containers.
PROGRAMS = Path("/usr/local/bin")


def isolate(programs: Path, folder: Path) -> None:
    """Set up this process's mount and network namespaces: the members' host names and networks, and etcd's binaries."""
    _run("mount", "--make-rprivate", "/")
    _run("mount", "--bind", str(programs), str(PROGRAMS))
    # Mount over /run rather than /run/netns, because a stopping local cluster may remove /run/netns, and with it any
    # mount on that folder.
    _run("mount", "-t", "tmpfs", "tmpfs", "/run")
    Path("/run/netns").mkdir()
    hosts = folder / "hosts"
    names = [f"{_address(member)} etcd{member}" for member in range(MAX_MEMBERS)]
    hosts.write_text("\n".join(["127.0.0.1 localhost", f"{_HOST} controller backup", *names, ""]))
    _run("mount", "--bind", str(hosts), "/etc/hosts")
    _run("ip", "link", "set", "lo", "up")
    _run("ip", "link", "add", _BRIDGE, "type", "bridge")
    _run("ip", "address", "add", f"{_HOST}/24", "dev", _BRIDGE)
    _run("ip", "link", "set", _BRIDGE, "up")
    for member in range(MAX_MEMBERS):
        _make_network(member)


@dataclass(eq=False)
class Volume:
    """A volume claim and its volume."""

    uid: str
    folder: Path
    is_terminating: bool = False


@dataclass(eq=False)
class Pod:
    """A member's pod, which Kubernetes keeps running."""

    member: int
    uid: str
    volume: Path  # its volume's folder
    process: subprocess.Popen | None = None
    is_on_lost_node: bool = False  # Kubernetes does not know whether the node will return
    is_terminating: bool = False
    ended_at: float = 0.0
    crashes: int = 0  # how many times the process exited on its own

    @property
    def data_dir(self):
        """Return the member's data dir."""
        return self.volume / "data"

    @property
    def is_backing_off(self):
        """Return whether the pod is in a crash loop, so that Kubernetes delays its restart."""
        return self.process is None and self.crashes >= _FAILED_STARTS_LIMIT


class FakeKubernetes:
    """A fake of the API server, the StatefulSet controller and the kubelets. See `controller.kubernetes_api`.

    `volume_size`: the size of each new volume in bytes. Volumes are ext4 file systems, as on a cloud's disks.
    `extra_environment`: additional environment variables for all members' containers, which apply from their next
    start.
    `has_first_record`: whether the record is the one that the stack created first.
    """

    namespace = NAMESPACE

    def __init__(self, folder, size, volume_size):
        self.replicas = self.members_wanted = size
        self.record, self.version, self.scale_version = Record(), 1, 1
        self.has_first_record = True
        self.pods, self.volumes = {}, {}
        self.extra_environment, self.volume_size = {"QUOTA": str(quota(volume_size))}, volume_size
        self.lock = threading.RLock()
        self.folder, self._numbers = folder, itertools.count(1)
        threading.Thread(target=self._reconcile, daemon=True).start()

    # The interface for the controller

    def read_record(self):
        with self.lock:
            return replace(self.record, is_first_of_stack=self.has_first_record), str(self.version)

    def write_record(self, record, version, writer):
        with self.lock:
            if version != str(self.version):
                return False
            self.record, self.version = record, self.version + 1
            return True

    def observe(self, size):
        with self.lock:
            return KubernetesFacts(
                members_wanted=self.members_wanted,
                replicas=self.replicas,
                resource_version=str(self.scale_version),
                pod_uids={member: pod.uid for member, pod in self.pods.items()},
                claims={
                    member: Claim(one.uid, is_terminating=one.is_terminating) for member, one in self.volumes.items()
                },
                crashing=frozenset(member for member, pod in self.pods.items() if pod.is_backing_off),
            )

    def act(self, action):
        with self.lock:
            match action:
                case DeletePod(member, uid, grace_seconds):
                    pod = self.pods.get(member)
                    if pod is not None and pod.uid == uid and (grace_seconds == 0 or not pod.is_on_lost_node):
                        threading.Thread(target=self.delete_pod, args=(member,), daemon=True).start()
                case DeleteClaim(member, uid):
                    if member in self.volumes and self.volumes[member].uid == uid:
                        self.volumes[member].is_terminating = True
                case Scale(replicas, version):
                    if version == str(self.scale_version):
                        self.replicas, self.scale_version = replicas, self.scale_version + 1

    # The reconciliation that Kubernetes performs on its own

    def _reconcile(self):
        """Create and delete pods as needed, and keep all containers running."""
        while True:
            time.sleep(_POLL_INTERVAL)
            with self.lock:
                for member in [member for member in self.pods if member >= self.replicas]:
                    threading.Thread(target=self.delete_pod, args=(member,), daemon=True).start()
                for member in range(self.replicas):
                    self._reconcile_member(member)
                for member in [member for member, volume in self.volumes.items() if volume.is_terminating]:
                    if member not in self.pods:
                        self._remove_volume(member)

    def _reconcile_member(self, member):
        if member not in self.volumes:
            self.volumes[member] = Volume(f"claim-{next(self._numbers)}", self._make_volume(member))
        volume, pod = self.volumes[member], self.pods.get(member)
        if pod is None and not volume.is_terminating:
            pod = self.pods[member] = Pod(member, f"pod-{next(self._numbers)}", volume.folder)
        if pod is None or pod.is_on_lost_node or pod.is_terminating:
            return
        if pod.process is not None and pod.process.poll() is not None:
            pod.process, pod.ended_at, pod.crashes = None, time.monotonic(), pod.crashes + 1
        # A real kubelet backs off from the second consecutive crash. This fake backs off from the fourth.
        delay = _CRASH_BACKOFF if pod.is_backing_off else _RESTART_DELAY
        if pod.process is None and time.monotonic() - pod.ended_at > delay:
            pod.process = _start(pod, self.folder / f"etcd-{member}.log", self.extra_environment)

    def _make_volume(self, member):
        folder = self.folder / f"volume-{member}-{next(self._numbers)}"
        folder.mkdir()
        image = folder.with_suffix(".img")
        _run("truncate", f"--size={self.volume_size}", str(image))
        _run("mkfs.ext4", "-q", "-m0", "-b4096", str(image))  # storage drivers reserve no blocks for root, either
        _run("mount", "-o", "loop", str(image), str(folder))
        image.unlink()  # the kernel frees the file and its loop device when the volume is unmounted
        return folder

    def _remove_volume(self, member):
        volume = self.volumes.pop(member)
        if volume.folder.is_mount():
            _run("umount", "--lazy", str(volume.folder))
        shutil.rmtree(volume.folder, ignore_errors=True)

    # The interface for tests

    def delete_pod(self, member, *, kill=False):
        """Delete a pod. Another one replaces it."""
        with self.lock:
            pod = self.pods.get(member)
            if pod is None or pod.is_terminating:
                return
            pod.is_terminating = True
        _end(pod, kill=kill)
        with self.lock:
            del self.pods[member]
            if member in self.volumes and self.volumes[member].is_terminating:
                self._remove_volume(member)

    def kill(self, member, before_restart=lambda _: None):
        """Kill a pod's process, and call `before_restart` with the data dir before Kubernetes restarts the process."""
        with self.lock:
            pod = self.pods[member]
            _end(pod, kill=True)
            before_restart(pod.data_dir)

    @contextmanager
    def paused(self, *members):
        """Pause the processes in these pods during the block."""
        processes = [_child_of(self.pods[member].process.pid) for member in members]
        try:
            for process in processes:
                os.kill(process, signal.SIGSTOP)
            yield
        finally:
            for process in processes:
                os.kill(process, signal.SIGCONT)

    def lose_volume(self, member):
        """Lose a pod and its volume at the same time."""
        with self.lock:
            self.volumes[member].is_terminating = True
        self.delete_pod(member, kill=True)

    def lose_record(self):
        """Lose the record, and create an empty one, as the next `pulumi up` does."""
        with self.lock:
            self.record, self.version, self.has_first_record = Record(), self.version + 1, False

    def copy_volume(self, member):
        """Return a folder with a point-in-time copy of a volume, like a disk snapshot."""
        folder = self._make_volume(member)
        with self.paused(member):
            _run("cp", "--archive", "--sparse=always", f"{self.volumes[member].folder}/.", str(folder))
        return folder

    def restore_volumes(self, copies, late=None):
        """Recreate pods and claims from `copies`, which maps members to folders. The node of member `late` is down."""
        with self.lock:
            for member, folder in copies.items():
                _end(self.pods[member], kill=True)
                self._remove_volume(member)
                self.volumes[member] = Volume(f"claim-{next(self._numbers)}", folder)
                self.pods[member] = Pod(member, f"pod-{next(self._numbers)}", folder, is_on_lost_node=member == late)

    def lose_node(self, member, *, keeps_volume=False):
        """Lose a node, and its volume unless `keeps_volume`. Kubernetes does not know whether the node will return."""
        with self.lock:
            pod = self.pods[member]
            _end(pod, kill=True)
            pod.is_on_lost_node = True
            if not keeps_volume:
                shutil.rmtree(pod.data_dir)

    def return_node(self, member):
        """Have a lost node return with its volume."""
        with self.lock:
            self.pods[member].is_on_lost_node = False


def unpack_format(data_format, folder, only=""):
    """Unpack an earlier release's stored data into `folder`. If `only` is set, unpack only paths with that prefix."""
    with tarfile.open(_FORMATS / f"{data_format}.tar.xz") as archive:
        archive.extractall(folder, [entry for entry in archive if entry.name.startswith(only)])


class Deployment:
    """Members, a controller and a backup service, which run until this process exits."""

    def __init__(self, folder, data_format="", volume_size=VOLUME_SIZE, **backup_variables):
        """`data_format`: the number of an archive in `formats`, with volumes and the record of an earlier release."""
        self.backup_variables = backup_variables
        self.folder, self._data_format = folder, data_format
        self.kubernetes = FakeKubernetes(folder, 0 if data_format else 3, volume_size)
        if data_format:
            unpack_format(data_format, folder)
            self.kubernetes.record = parse_record(json.loads((folder / "record.json").read_text()))
            self.kubernetes.volumes = {n: Volume(f"claim-{n}", folder / f"volume-{n}") for n in range(3)}
            self.kubernetes.replicas = self.kubernetes.members_wanted = 3
        self._waiting_members = WaitingMembers()
        server = create_server(create_app(self._waiting_members), host="0.0.0.0", port=_CONTROLLER_PORT, threads=16)
        threading.Thread(target=server.run, daemon=True).start()
        self.start_backup()
        self.start_controller()

    def start_backup(self):
        environment = {
            **self.backup_variables,
            "ETCD_ENDPOINTS": ",".join(f"http://etcd{member}:2379" for member in range(3)),
            "MY_POD_NAME": "backup",
            "MY_POD_NAMESPACE": NAMESPACE,
            "MY_POD_IP": _HOST,
            "SNAPSHOTS_DIR": str(self.folder / "snapshots"),
            "SCRATCH_DIR": str(self.folder / "scratch"),
            "PORT": str(_BACKUP_PORT),
        }
        for name in ("snapshots", "scratch"):
            (self.folder / name).mkdir(exist_ok=True)
        self._backup = _start_module("backup", environment, self.folder / "backup.log")

    def stop_backup(self):
        self._backup.kill()
        self._backup.wait()

    def restart_backup(self, **changed_variables):
        self.stop_backup()
        self.backup_variables = self.backup_variables | changed_variables
        self.start_backup()

    def backup_status(self):
        """Return the status that the backup service reports to replicas, or None if it does not answer."""
        with suppress(WebError):
            return json.loads(call(BACKUP_METRICS_URL.replace("metrics", "status"), 5.0))
        return None

    def bucket(self):
        """Return the bucket's status as the backup service reports it, or {} if the service does not answer."""
        return (self.backup_status() or {}).get("offsite", {})

    def take_snapshot(self):
        """Request a snapshot from the backup service, as a leader does before Kubernetes stops it."""
        call(f"{BACKUP_URL}/snapshots", 60.0, None, b"")

    def unpack_snapshots(self):
        """Reset the snapshot volume to the state in which the earlier release left it."""
        shutil.rmtree(self.folder / "snapshots")
        unpack_format(self._data_format, self.folder, only="./snapshots")

    def start_controller(self):
        """Start a new controller, which knows only the record."""
        self._stopping = threading.Event()
        name, observe_backup = f"controller-{secrets.token_hex(4)}", partial(backup_client.observe, BACKUP_URL, None)
        metrics = self.controller_metrics = Metrics()
        controller = Controller(name, self.kubernetes, Members(), observe_backup, self._waiting_members, metrics)
        self._read_status = lambda: controller.status
        self._controller = threading.Thread(target=controller.run, args=(self._stopping,), daemon=True)
        self._controller.start()

    def stop_controller(self):
        self._stopping.set()
        self._controller.join()

    def has_saved(self, moment):
        """Return whether the backup service has saved all increments up to `moment`, a `time.time` timestamp."""
        with suppress(WebError):
            overview = json.loads(call(f"{BACKUP_URL}/snapshots", 5.0))
            complete_at = overview["log"]["complete_at"]
            return (
                bool(overview["newest"] and complete_at) and datetime.fromisoformat(complete_at).timestamp() >= moment
            )
        return False

    def damaged_members(self):
        """Return the value of the metric that the alert EtcdDataDamaged watches."""
        return self.controller_metrics.registry.get_sample_value("controller_damaged_members_total")

    def controller_message(self):
        """Return the text of the controller's last decision."""
        return self._read_status()["says"]


def _start(pod: Pod, log: Path, extra_environment: dict[str, str]) -> subprocess.Popen[bytes]:
    environment = {
        "MY_POD_NAME": f"etcd-{pod.member}",
        "MY_POD_UID": pod.uid,
        "DATA_DIR": str(pod.volume / "data"),
        "CONTROLLER_URL": f"http://controller:{_CONTROLLER_PORT}",
        "BACKUP_URL": BACKUP_URL,
        "HASH_CHECK_INTERVAL": "2",  # instead of a minute
        **extra_environment,
    }
    command_prefix = ("nsenter", f"--net=/run/netns/m{pod.member}", "unshare", "--pid", "--fork", "--kill-child")
    return _start_module("member", environment, log, command_prefix)


def _end(pod: Pod, *, kill: bool) -> None:
    process = pod.process
    if process is None:
        return
    # `child` is PID 1 in the pod's PID namespace, so all other processes in the pod end when it exits.
    child = _child_of(process.pid)
    if child is not None and not kill:
        os.kill(child, signal.SIGTERM)
        try:
            process.wait(10)
        except subprocess.TimeoutExpired:
            process.kill()
    else:
        process.kill()
    process.wait()
    pod.process, pod.ended_at = None, time.monotonic()


def _child_of(pid: int) -> int | None:
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    return int(children[0]) if children else None


def _inherited_variables() -> dict[str, str]:
    """Return PATH, and the variables of the fixture `no_aws`."""
    return {name: value for name, value in os.environ.items() if name == "PATH" or name.startswith("AWS_")}


def _start_module(
    module: str, environment: dict[str, str], log: Path, command_prefix: tuple[str, ...] = ()
) -> subprocess.Popen[bytes]:
    with log.open("ab") as file:
        return subprocess.Popen(
            [*command_prefix, sys.executable, "-u", "-m", module],
            env={**_inherited_variables(), **_INJECTED_PROXY, **environment},
            stdin=subprocess.DEVNULL,
            stdout=file,
            stderr=file,
        )


def _make_network(member: int) -> None:
    inside = ("ip", "-n", f"m{member}")
    _run("ip", "netns", "add", f"m{member}")
    _run("ip", "link", "add", f"v{member}", "type", "veth", "peer", "name", "eth0", "netns", f"m{member}")
    _run("ip", "link", "set", f"v{member}", "master", _BRIDGE, "up")
    _run(*inside, "link", "set", "lo", "up")
    _run(*inside, "address", "add", f"{_address(member)}/24", "dev", "eth0")
    _run(*inside, "link", "set", "eth0", "up")


def _address(member: int) -> str:
    return f"10.99.0.{10 + member}"


def _run(*command: str) -> None:
    subprocess.run(command, check=True)
