"""Run the counter on this machine: three etcd members, and three replicas that share one client port.

These are the same programs that the pods run, with the same flags. Ctrl-C stops them, and the next run resumes from the
same count.
"""

import asyncio
import os
import platform
import signal
import socket
import sys
from collections.abc import Callable, Sequence
from contextlib import closing
from functools import partial
from http.client import HTTPConnection, HTTPException
from pathlib import Path

from cli.run.folder import (
    MEMBER_COUNT,
    PORT_COUNT,
    first_port,
    member_ports,
    ports_reserved,
    require_compatible_etcd,
    require_disk_space,
)
from cli.run.program import Program, supervised
from etcd.endpoints import Endpoint
from etcd.errors import EtcdUnavailableError
from etcd.member import MemberClient
from ha_counter.errors import CommandError
from ha_counter.source import SOURCE
from member import command
from member.addresses import member_name
from tools import etcd_programs
from tools.ports import LOCALHOST, answers_ok, is_taken
from tools.streams import try_print

# Startup timeout, in seconds. It applies first to etcd, and then to each replica.
START_TIMEOUT = 120.0

# Interval for checking that the client port still leads to this run's replicas, in seconds.
CHECK_INTERVAL = 5.0

PORT_TAKEN = (
    "can't listen on {}: another program or a local cluster (30000 to 32767) uses it, or it is reserved for "
    "root (up to 1023). Choose another port: `ha-counter run --port ...`"
)


def run(port_text: str, folder: Path) -> None:
    port = int(port_text) if port_text.strip().isdecimal() else 0
    if not 1 <= port <= 65535:
        raise CommandError(f"the port is {port_text!r}: it must be a number from 1 to 65535")
    # etcd takes each ETCD_* variable for a flag, and refuses to start if that flag is given, too.
    for name in [name for name in os.environ if name.startswith("ETCD_")]:
        del os.environ[name]
    first = first_port(folder, port)
    with ports_reserved(folder, first), _listen(port) as listener:
        require_disk_space(folder)
        etcd = etcd_programs.ensure_etcd()
        require_compatible_etcd(etcd, folder)
        try:
            asyncio.run(_serve_until_signal(listener, folder, str(etcd), first))
        except asyncio.CancelledError:
            print("\nstopped; the next run resumes the count")


def _listen(port: int) -> socket.socket:
    """Open the client port. All replicas accept from this socket, so connections succeed even if a replica exits."""
    if is_taken(port):
        raise CommandError(PORT_TAKEN.format(f"{LOCALHOST}:{port}"))
    return socket.create_server((LOCALHOST, port))


async def _serve_until_signal(listener: socket.socket, folder: Path, etcd: str, first: int) -> None:
    """Run all programs until Ctrl-C, SIGTERM, or SIGHUP from a closed terminal. Further signals are ignored."""
    task = asyncio.current_task()
    assert task is not None
    is_nohup = signal.getsignal(signal.SIGHUP) == signal.SIG_IGN
    for number in (signal.SIGINT, signal.SIGTERM, *([] if is_nohup else [signal.SIGHUP])):
        asyncio.get_running_loop().add_signal_handler(number, lambda: task.cancelling() or task.cancel())
    etcd_ports = member_ports(first)
    replica_ports = range(etcd_ports.stop, first + PORT_COUNT, 3)
    members = [_member(number, etcd_ports, folder, etcd) for number in range(MEMBER_COUNT)]
    replicas = [_replica(number, port, etcd_ports, folder, listener) for number, port in enumerate(replica_ports)]
    # Stop the replicas before the members, because a replica needs etcd to shut down.
    async with supervised(members):
        await _wait_until(lambda: _ensure_epoch(etcd_ports[0]), "etcd", folder)
        async with supervised(replicas):
            for port in replica_ports:
                await _wait_until(partial(answers_ok, f"http://{LOCALHOST}:{port + 2}/healthz"), "the counter", folder)
            address = f"{LOCALHOST}:{listener.getsockname()[1]}"
            try_print(_welcome(f"http://{address}", [*members, *replicas]))
            while await asyncio.to_thread(_reaches_replicas, address, replicas):
                await asyncio.sleep(CHECK_INTERVAL)
            raise CommandError(PORT_TAKEN.format(address))


def _reaches_replicas(address: str, replicas: Sequence[Program]) -> bool:
    """Return whether clients still reach these replicas.

    A local Kubernetes cluster that starts later can take over the client port, because it redirects its node ports.
    """
    client = HTTPConnection(address, timeout=CHECK_INTERVAL)
    with closing(client):
        try:
            client.request("GET", "/static")
            answer = client.getresponse().read().decode()
        except ConnectionRefusedError:
            return False  # a cluster without pods refuses connections; this process never does
        except OSError, HTTPException:
            return True  # a replica has just exited, and dropped the connection
    return any(f'"{replica.name}"' in answer for replica in replicas)


def _welcome(url: str, programs: Sequence[Program]) -> str:
    processes = "\n".join(f"  {program.name:<9} {program.pid}" for program in programs)
    return f"""The counter answers at {url}. Try:
  curl {url}/increment
  curl {url}/fetch
Status page: {url}/
Kill any of its processes, and nothing is lost:
{processes}
Press Ctrl-C to stop."""


def _member(number: int, ports: Sequence[int], folder: Path, etcd: str) -> Program:
    clients, peers, metrics = (f"http://{LOCALHOST}:{ports[number] + n}" for n in range(3))
    name = member_name(number)
    cluster = {member_name(n): f"http://{LOCALHOST}:{first + 1}" for n, first in enumerate(ports)}
    urls = {"listen-client": clients, "advertise-client": clients, "listen-metrics": metrics}
    urls |= {"listen-peer": peers, "initial-advertise-peer": peers}
    flags = command.flags(name, folder / name, urls, cluster)
    # Stop members with SIGKILL, because after SIGTERM the leader would spend seconds transferring its leadership. No
    # data are lost, because etcd syncs each write to disk before acknowledging it.
    return Program(name, [etcd, *flags], folder / f"{name}.log", [signal.SIGKILL])


def _replica(number: int, port: int, members: Sequence[int], folder: Path, listener: socket.socket) -> Program:
    name = f"counter-{number}"
    environment = {
        "ETCD_ENDPOINTS": ",".join(f"http://{LOCALHOST}:{member}" for member in members),
        "MY_POD_NAME": name,
        "MY_NODE_NAME": platform.node() or "localhost",
        "MY_POD_NAMESPACE": "make-run",
        "MY_POD_IP": LOCALHOST,
        "LISTEN_IP": LOCALHOST,
        "LISTEN_FD": str(listener.fileno()),
        "LOG_FOLDER": str(folder.absolute()),
        "PORT": str(listener.getsockname()[1]),
        "PEER_PORT": str(port + 1),
        "METRICS_PORT": str(port + 2),
        "PYTHONPATH": str(SOURCE / "app"),  # in the installed package, the app's modules are not on sys.path
        "PYTHONSAFEPATH": "1",  # don't import a `counter.py` from the user's working directory
        "GRPC_EXPERIMENTS": "-event_engine_client",  # as in the image
    }
    # The second signal makes the replica skip the delay in which it would keep serving new requests.
    stop_signals = [signal.SIGTERM, signal.SIGINT]
    program = [sys.executable, "-m", "counter"]
    return Program(name, program, folder / f"{name}.log", stop_signals, environment, [listener.fileno()])


def _ensure_epoch(port: int) -> bool:
    """Write the first epoch unless there is one. Returns whether etcd answered."""
    try:
        with MemberClient(Endpoint(LOCALHOST, port), timeout=1.0) as member:
            member.begin_first_epoch()
    except EtcdUnavailableError:
        return False
    return True


async def _wait_until(condition: Callable[[], bool], name: str, folder: Path) -> None:
    try:
        async with asyncio.timeout(START_TIMEOUT):
            while not await asyncio.to_thread(condition):
                await asyncio.sleep(0.05)
    except TimeoutError:
        raise CommandError(f"{name} does not answer after {START_TIMEOUT:.0f} s; see the logs in {folder}") from None
