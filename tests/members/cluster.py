"""Real etcd members, each a process on 127.0.0.1, that can be killed, paused and started again."""

import shutil
import signal
import subprocess
import uuid
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import grpc
from aetcd import rpc

from etcd.endpoints import Endpoint
from etcd.member import MemberClient
from member.command import FirstMember, restore
from member.messages import Begin
from member.seeding import write_epoch
from member.standalone_etcd import run, run_standalone
from service.epochs import REVISION_BUMP
from tests import waiting
from tests.ports import unused_ports

# Timeout for everything that a test waits for, in seconds. It is far longer than any step normally takes.
TIMEOUT = 180.0
wait_until = partial(waiting.wait_until, timeout=TIMEOUT)


# Flags that deployed members use too (app/member/command.py), plus one that disables fsync. That is safe because these
# tests kill only processes, not machines. The heartbeat interval and election timeout are etcd's defaults: 0.1 s and 1
# s.
_FLAGS = (
    "--feature-gates=CompactHashCheck=true",
    "--auto-compaction-mode=periodic",
    "--unsafe-no-fsync",
)


@dataclass
class MemberProcess:
    """A member, which keeps its folder and its ports when it is started again."""

    name: str
    folder: Path
    client_port: int
    peer_port: int
    process: subprocess.Popen[bytes] | None = None
    command: list[str] = field(default_factory=list)
    host: str = "127.0.0.1"

    @property
    def endpoint(self) -> Endpoint:
        return Endpoint(self.host, self.client_port)

    @property
    def data_dir(self) -> Path:
        return self.folder / "data"

    @property
    def peer_url(self) -> str:
        return f"http://127.0.0.1:{self.peer_port}"

    def start(self) -> None:
        assert self.process is None, f"{self.name} runs already"
        with (self.folder / "log").open("ab") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self) -> None:
        """Kill the member with SIGKILL, even if it is paused."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None

    def pause(self) -> None:
        self._signal(signal.SIGSTOP)

    def resume(self) -> None:
        self._signal(signal.SIGCONT)

    def status(self, timeout: float = 1.0) -> rpc.StatusResponse | None:
        """Return the status that the member reports, or None if it does not answer."""
        with grpc.insecure_channel(f"{self.host}:{self.client_port}", [("grpc.enable_http_proxy", 0)]) as channel:
            try:
                return rpc.MaintenanceStub(channel).Status(rpc.StatusRequest(), timeout=timeout)
            except grpc.RpcError:
                return None

    def _signal(self, number: signal.Signals) -> None:
        assert self.process is not None, f"{self.name} does not run"
        self.process.send_signal(number)


class Cluster:
    """A cluster of three members."""

    def __init__(self, folder: Path, binaries: Path, extra_flags: Sequence[str] = ()) -> None:
        self._folder = folder
        self._binaries = binaries
        self._extra_flags = extra_flags
        ports = unused_ports()
        self.members = [MemberProcess(f"m{n}", folder / f"m{n}", next(ports), next(ports)) for n in range(3)]
        for member in self.members:
            member.folder.mkdir()
            member.command = self._command(member)

    @property
    def endpoints(self) -> list[Endpoint]:
        return [member.endpoint for member in self.members]

    def start(self) -> None:
        """Start all stopped members, and wait for a leader. In a new cluster, also write the first epoch."""
        for member in self.members:
            if member.process is None:
                member.start()
        self.wait_until_healthy()
        write_first_epoch(self.members[0].endpoint)

    def save_snapshot(self, file: Path) -> Path:
        with MemberClient(self.members[0].endpoint) as member, file.open("wb") as parts:
            parts.writelines(member.snapshot())
        return file

    def restart_from_snapshot(self, snapshot: Path, epoch: int, *, back: bool = False) -> None:
        """Delete all data, and begin an epoch with a snapshot. `back` is like `--count back`.

        All members restore the same file. This is faster than in a deployment, where the others join the first member.
        """
        self.close()
        data_dir, seeded_snapshot = self._folder / "alone", snapshot.with_suffix(".begun")
        founder = FirstMember("alone", "http://localhost:2380", "alone")
        run(restore(snapshot, data_dir, founder, 0))
        with run_standalone(data_dir, founder, None) as etcd:
            write_epoch(etcd, Begin(epoch, "", snapshot.name, epoch - 1, 0, back=back), etcd.revision())
            etcd.save_snapshot(seeded_snapshot)
        shutil.rmtree(data_dir)
        token = f"--initial-cluster-token={uuid.uuid4()}"
        for member in self.members:
            shutil.rmtree(member.data_dir)
            flags = [option for option in member.command if option.startswith(("--name", "--data-dir", "--initial"))]
            bump = (f"--bump-revision={REVISION_BUMP}", "--mark-compacted")
            _run(self._binaries / "etcdutl", "snapshot", "restore", seeded_snapshot, token, *bump, *flags)
        self.start()

    def close(self) -> None:
        for member in self.members:
            member.kill()

    def wait_until_healthy(self) -> None:
        """Wait until all members answer and know the same leader."""
        wait_until(lambda: len(self._leaders()) == 1 and 0 not in self._leaders(), "the members agree on a leader")

    def leader(self) -> MemberProcess:
        """Wait until there is a leader, and return that member."""
        leaders: list[MemberProcess] = []

        def has_leader() -> bool:
            statuses = [(member, member.status()) for member in self.members if member.process]
            leaders[:] = [member for member, status in statuses if status and status.leader == status.header.member_id]
            return len(leaders) == 1

        wait_until(has_leader, "there is one leader")
        return leaders[0]

    def member_with_id(self, member_id: int) -> MemberProcess:
        """Wait until a member reports this ID, and return that member."""
        matches: list[MemberProcess] = []

        def is_found() -> bool:
            statuses = [(member, member.status()) for member in self.members]
            matches[:] = [member for member, status in statuses if status and status.header.member_id == member_id]
            return bool(matches)

        wait_until(is_found, f"a member says that its ID is {member_id}")
        return matches[0]

    def etcdctl(self, *arguments: str) -> str:
        """Run etcdctl against the running members, and return its output."""
        endpoints = ",".join(f"127.0.0.1:{member.client_port}" for member in self.members if member.process)
        timeouts = ("--dial-timeout=30s", "--command-timeout=60s")
        return _run(self._binaries / "etcdctl", f"--endpoints={endpoints}", *timeouts, *arguments)

    def revision(self) -> int:
        """Return the newest revision that any member knows."""
        return max(int(status.header.revision) for member in self.members if (status := member.status()))

    def _leaders(self) -> set[int]:
        """Return the IDs of the leaders that the members name. 0 means that a member knows none, or does not answer."""
        return {status.leader if (status := member.status()) else 0 for member in self.members}

    def _command(self, member: MemberProcess) -> list[str]:
        return [
            # The kernel kills the member when the test process exits, for whatever reason.
            "setpriv",
            "--pdeathsig=KILL",
            str(self._binaries / "etcd"),
            f"--name={member.name}",
            f"--data-dir={member.data_dir}",
            f"--listen-client-urls=http://127.0.0.1:{member.client_port}",
            f"--advertise-client-urls=http://127.0.0.1:{member.client_port}",
            f"--listen-peer-urls={member.peer_url}",
            f"--initial-advertise-peer-urls={member.peer_url}",
            f"--initial-cluster={_initial_cluster(self.members)}",
            *_FLAGS,
            *self._extra_flags,
        ]


def write_first_epoch(endpoint: Endpoint) -> None:
    """Write the first epoch, unless there is one already.

    In a deployment, the first member writes an epoch that is marked as being recovered. The tests skip that recovery,
    because it takes the replicas several seconds even if there is nothing to recover.
    """
    with MemberClient(endpoint, timeout=TIMEOUT) as member:
        member.begin_first_epoch()


def _initial_cluster(members: Sequence[MemberProcess]) -> str:
    return ",".join(f"{member.name}={member.peer_url}" for member in members)


def _run(*command: str | Path) -> str:
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    assert result.returncode == 0, f"{' '.join(map(str, command))}: {result.stdout}{result.stderr}"
    return result.stdout
