"""Steps that the scenarios share: they count in the background, wait for states, and make manual requests."""

import errno
import json
import os
import shutil
import socket
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import urlsplit
from urllib.request import Request

from aetcd import rpc

from controller.record import ManualRequest, RequestKind
from etcd import keys
from etcd.channel import call
from etcd.endpoints import Endpoint
from etcd.errors import EtcdError
from etcd.member import MemberClient
from member.addresses import CLIENT_PORT, PEER_PORT
from member.data_dir import epoch_of as data_epoch
from member.data_dir import revision_in
from member.standalone_etcd import run
from service import web
from service.holds import HoldReason
from tests.members.cluster import TIMEOUT, MemberProcess, wait_until
from tests.members.healing.deployment import BACKUP_URL, Deployment
from tests.members.holds import assert_no_hold, raise_and_resume
from tests.members.load import Answer, Load, RunningReplica, all_keys, increment, running_replicas, total_of
from tests.members.operators import Operator, operator_of_new_replica

ENDPOINTS = [Endpoint(f"etcd{member}", 2379) for member in range(5)]

# The deployment's members, as an `Operator` needs them.
CLUSTER = SimpleNamespace(
    endpoints=ENDPOINTS[:3],
    etcdctl=lambda *words: run(["etcdctl", f"--endpoints={_ready_member().host}:2379", *words]),
)

# Client timeout, in seconds. It is long, so that increments fail only because of the members, and not because the
# machine is slow.
_CLIENT_TIMEOUT = 15.0

_TIMEOUT = 1.0


class CountingClients:
    """Clients that count all the time, and the answers that they received."""

    def __init__(self, load: Load, running: Sequence[RunningReplica]) -> None:
        self.load = load
        self.running = running

    def wait_for_progress(self, description: str, timeout: float = TIMEOUT) -> float:
        """Wait until a client receives a value, and return how long that took."""
        started_at = time.monotonic()
        seen = len(self.load.history.answers)
        wait_until(lambda: any(a.value for a in self.load.history.answers[seen:]), description, timeout=timeout)
        return time.monotonic() - started_at

    def count_failures(self, since: float) -> int:
        """Return the number of increments that have failed since a moment."""
        return sum(not answer.value for answer in self.load.history.answers if answer.ended_at >= since)

    def check(self) -> None:
        """Check that no value was lost or returned twice, and that the count epoch has never changed."""
        self.load.history.check(0, total_of(ENDPOINTS))
        count_epochs = {answer.count_epoch for answer in self.load.history.answers if answer.value}
        assert len(count_epochs | {one.replica.count_epoch for one in self.running}) == 1


@contextmanager
def counting() -> Iterator[CountingClients]:
    """Run three replicas and their clients during the block, then check all values, and that there was no hold.

    Some of the clients use idempotency keys.
    """
    with (
        running_replicas(ENDPOINTS, timeout=_CLIENT_TIMEOUT) as running,
        closing(Load(running, clients=2, keyed_clients=1)) as load,
    ):
        load.wait_for_progress()
        clients = CountingClients(load, running)
        yield clients
        load.wait_for_progress()
        assert_no_hold(running, load.history.answers)
    clients.check()


def count(times: int) -> Answer:
    """Increment on a new replica, then stop it so that no replica remembers the count. Returns the last answer.

    Counting must not be on hold.
    """
    with running_replicas(ENDPOINTS, count=1, timeout=TIMEOUT) as [running]:
        answers = [increment(running.replica) for _ in range(times)]
        assert_no_hold([running], answers)
    return answers[-1]


def count_each(**increments: int) -> tuple[dict[str, int], int]:
    """Like `count`, but increment each named counter the given number of times.

    Returns each counter's last value, and the count epoch.
    """
    with running_replicas(ENDPOINTS, count=1, timeout=2 * TIMEOUT) as [running]:
        answers = [increment(running.replica, name=name) for name, times in increments.items() for _ in range(times)]
        assert_no_hold([running], answers)
    return {answer.counter: answer.value for answer in answers}, answers[-1].count_epoch


def end_hold(highest: Mapping[str, int], reason: HoldReason = HoldReason.LOSS) -> dict[str, int]:
    """Run `raise_and_resume` with a new replica, and stop that replica."""
    with running_replicas(ENDPOINTS, count=1, timeout=TIMEOUT) as running:
        return raise_and_resume(running, highest, reason)


@contextmanager
def operator_with_backup() -> Iterator[Operator]:
    """Run a replica, and yield an operator whose commands also reach the backup service."""
    with operator_of_new_replica(CLUSTER) as operator:
        operator.kube.add_pod("etcd-backup", urlsplit(BACKUP_URL).port)
        yield operator


def lose_volumes(deployment: Deployment, *members: int) -> None:
    for member in members:
        deployment.kubernetes.lose_volume(member)


def fill_volume(volume: Path, free: int = 0) -> Path:
    """Create a file that leaves this many bytes free, and return its path."""
    path = volume / "somebody else's"
    with path.open("wb") as file:
        try:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(volume).free - free)
        except OSError as error:
            # ext4 takes a free block for the file's extent tree, so the volume can be full before the last block.
            if error.errno != errno.ENOSPC:
                raise
    return path


def lose_all_data(deployment: Deployment) -> None:
    """Stop the controller and the backup service, and delete the record and all volumes."""
    deployment.stop_controller()
    deployment.stop_backup()
    shutil.rmtree(deployment.folder / "snapshots")
    deployment.kubernetes.lose_record()
    lose_volumes(deployment, *range(3))


def copy_volume(deployment: Deployment, number: int) -> Path:
    """Return a copy of a member's volume with all increments so far. Retries, because etcd writes with a delay."""
    [revision] = [pair.mod_revision for pair in all_keys(ENDPOINTS) if pair.key == keys.total_key("")]
    copies = []

    def has_all_increments() -> bool:
        copies.append(deployment.kubernetes.copy_volume(number))
        return revision_in(copies[-1] / "data") >= revision

    wait_until(has_all_increments, "a copy has all increments")
    return copies[-1]


def wait_until_saved(deployment: Deployment, clients: CountingClients) -> None:
    """Wait until there are new increments, and the backup service has saved them."""
    clients.wait_for_progress("it counts")
    now = time.time()
    wait_until(lambda: deployment.has_saved(now), "backup has what was counted")


def wait_until_uploaded(deployment: Deployment) -> None:
    """Wait until the bucket has all that was counted before this call."""
    called_at = time.monotonic()

    def is_uploaded() -> bool:
        elapsed, age = time.monotonic() - called_at, deployment.bucket().get("age")
        return age is not None and age <= elapsed

    wait_until(is_uploaded, "the bucket has what was counted")


def wait_until_restored(deployment: Deployment, clients: CountingClients, description: str) -> None:
    """Wait until a new epoch has begun and increments succeed again, and print how long that took."""
    started_at = time.monotonic()
    epoch = epoch_of(deployment)
    wait_until(lambda: epoch_of(deployment) > epoch, f"{description}: another epoch begins")
    clients.wait_for_progress("it counts")
    print(f"{description}: counts after {time.monotonic() - started_at:.1f} s")


def epoch_of(deployment: Deployment) -> int:
    """Return the number of the current epoch, or 0 if there is none yet."""
    return deployment.kubernetes.record.epoch


def member_id_of(number: int) -> int:
    """Return etcd's ID of a member, or 0 if etcd does not list the member. A replaced member has a new ID."""
    ids = [one.ID for one in _listed_members() if one.name == f"etcd{number}"]
    return ids[0] if ids else 0


def _listed_members():
    for number in range(5):
        with suppress(EtcdError), MemberClient(member_process(number).endpoint, timeout=_TIMEOUT) as client:
            return client.members().members
    return ()


def data_epoch_of(deployment: Deployment, number: int) -> int | None:
    """Return the epoch of a member's data."""
    pod = deployment.kubernetes.pods.get(number)
    return data_epoch(pod.data_dir) if pod is not None else None


def make_manual_request(deployment: Deployment, kind: RequestKind, **arguments: object) -> None:
    """Write a manual request into the record, as `make restore` and `make replace-member` do."""
    kubernetes = deployment.kubernetes
    with kubernetes.lock:
        request = ManualRequest(f"request-{time.monotonic()}", kind, **arguments)
        kubernetes.record, kubernetes.version = replace(kubernetes.record, request=request), kubernetes.version + 1


def restore(deployment: Deployment, kind: RequestKind = RequestKind.CONTINUE, **arguments: object) -> None:
    """Do what `ha-counter restore` does. By default, that is `restore latest`."""
    make_manual_request(deployment, kind, **arguments)
    wait_for_restore(deployment)


def wait_for_restore(deployment: Deployment) -> None:
    wait_until(lambda: deployment.kubernetes.record.open_request is None, "the restore is done", timeout=2 * TIMEOUT)


def export() -> bytes:
    """Return the file that `ha-counter export` writes."""
    name = json.loads(web.call(f"{BACKUP_URL}/exports", TIMEOUT, None, b""))["name"]
    return web.call(f"{BACKUP_URL}/files/{name}", TIMEOUT)


def upload(file: bytes) -> str:
    """Upload a file, as `ha-counter restore --file` does, and return the snapshot's name."""

    def has_loaded() -> bool:
        with suppress(web.WebError):
            return bool(web.call(f"{BACKUP_URL}/snapshots", TIMEOUT))
        return False

    wait_until(has_loaded, "backup has read its volume")
    return json.loads(web.response_body(Request(f"{BACKUP_URL}/files", file, method="PUT"), TIMEOUT))["name"]


def wait_until_healthy(deployment: Deployment) -> float:
    """Wait until all members vote, and return how long that took."""
    started_at = time.monotonic()
    wait_until(lambda: is_healthy(deployment), "all members vote")
    return time.monotonic() - started_at


def is_healthy(deployment: Deployment) -> bool:
    """Return whether exactly the members that are configured are in the cluster, and all of them vote."""
    wanted, listed = deployment.kubernetes.members_wanted, _listed_members()
    if deployment.kubernetes.replicas != wanted or {one.name for one in listed} != {f"etcd{n}" for n in range(wanted)}:
        return False
    statuses = [member_process(number).status() for number in range(wanted)]
    return not any(one.isLearner for one in listed) and {
        status.header.member_id for status in statuses if status is not None and status.leader
    } == {one.ID for one in listed}


def assert_equal_data(members: int = 3) -> None:
    """Check that all members have the same data."""
    with ExitStack() as stack:
        clients = [stack.enter_context(MemberClient(member_process(number).endpoint)) for number in range(members)]
        revision = max(client.status().revision for client in clients)
        wait_until(
            lambda: all(client.status().revision >= revision for client in clients), "all have the newest revision"
        )
        request = rpc.HashKVRequest(revision=revision)
        hashes = {call(client.maintenance.HashKV, request, TIMEOUT).hash for client in clients}
        assert len(hashes) == 1, "members' data differ"


def member_process(number: int) -> MemberProcess:
    """Return an object that can call a member of the deployment, but not start or stop it."""
    return MemberProcess(f"etcd{number}", Path(), CLIENT_PORT, PEER_PORT, host=f"10.99.0.{10 + number}")


def _ready_member() -> MemberProcess:
    """Return a member that serves reads, like the ready pod that the command chooses. A learner serves none."""
    for member in map(member_process, range(3)):
        with suppress(EtcdError), MemberClient(member.endpoint) as client:
            client.revision()
            return member
    raise AssertionError("no member is ready")


def is_running(number: int) -> bool:
    """Return whether a member's etcd accepts connections, even if it has no quorum."""
    endpoint = member_process(number).endpoint
    try:
        with socket.create_connection((endpoint.host, endpoint.port), _TIMEOUT):
            return True
    except OSError:
        return False


def is_leader(number: int) -> bool:
    """Return whether a member is the leader."""
    status = member_process(number).status()
    return status is not None and status.leader == status.header.member_id


def members_with_leader_first() -> list[int]:
    return sorted(range(3), key=lambda member: not is_leader(member))


def has_leader(number: int) -> bool:
    """Return whether a member knows a leader."""
    status = member_process(number).status()
    return status is not None and status.leader != 0
