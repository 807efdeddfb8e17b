"""Run one replica: `python -m counter`."""

import gc
import logging
import os
import socket
import sys
import threading
from contextlib import closing

from counter.coalesced_read import CoalescedRead
from counter.http import metrics_port
from counter.http.access import Clients, parse_clients
from counter.http.api import Dependencies, create_app
from counter.http.loopback_port import serve_loopback
from counter.http.server import Server, serve
from counter.http.version import find_versions
from counter.metrics import Metrics
from counter.replica import Replica
from counter.settings import Settings
from counter.status.status import StatusReader
from etcd.client import EtcdClient
from etcd.endpoints import read_settings
from etcd.errors import EtcdUnavailableError
from service import logs
from service.environment import SettingsError, new_parser
from service.metrics_port import serve_metrics
from service.sockets import listen, raise_open_file_limit

# Seconds for which /healthz caches the member count, so that frequent probes don't each query etcd.
MEMBERS_MAX_AGE = 0.5


def main() -> int:
    """Serve until the process receives SIGTERM or SIGINT.

    Returns the exit code: 0 after such a signal, 2 if an environment variable is invalid.
    """
    parser = new_parser("counter", __doc__, Settings)
    # Release 1.0.0 ignores COUNTER_CLIENTS, so it would serve everybody without a token. Passing this option prevents
    # that, because 1.0.0 does not know it and refuses to start. Here it must have no effect, because `kubectl rollout
    # undo` may bring it back after `clients` was removed.
    parser.add_argument("--require-tokens", action="store_true", help="has no effect: COUNTER_CLIENTS decides")
    parser.parse_args()
    try:
        config = read_settings(Settings, os.environ)
        clients = _read_clients(config.clients)
    except SettingsError as error:
        print(error, file=sys.stderr)
        return 2

    logs.set_up(config.log_level, config.pod)
    _serve(config, clients)
    return 0


def _read_clients(text: str) -> Clients:
    """Parse COUNTER_CLIENTS. Raises SettingsError, which never quotes the text in case it contains a token."""
    try:
        return parse_clients(text) if text else Clients()
    except ValueError as error:
        raise SettingsError([f"COUNTER_CLIENTS {error}"]) from None


def _serve(config: Settings, clients: Clients) -> None:
    logging.info("replica %s/%s on node %s", config.namespace, config.pod, config.node)
    raise_open_file_limit()
    versions = find_versions()
    metrics = Metrics(versions, clients.names)
    with (
        EtcdClient(config.etcd_endpoints, "counter", metrics.registry) as etcd,
        closing(Replica(etcd, config, metrics)) as replica,
    ):
        member_count = CoalescedRead[int](lambda _: _count_members(replica, etcd), max_age=MEMBERS_MAX_AGE)
        node_and_pod = {"node": config.node, "pod": config.pod}
        status_reader = StatusReader(replica, config)
        stopping = threading.Event()
        dependencies = Dependencies(
            replica,
            clients,
            member_count.submit,
            stopping.is_set,
            metrics,
            node_and_pod,
            status_reader.read,
            config.requires_key,
        )
        server = Server(create_app(dependencies), _listener(config), stopping, is_shared=config.listen_fd > 0)
        resources = metrics_port.resources(dependencies, versions, server.is_hanging)
        serve_metrics(config.metrics_port, metrics.registry, config.identity, resources, config.listen_ip)
        if config.loopback_port:
            serve_loopback(config.loopback_port, dependencies)
        # The objects created so far live as long as the process, so exclude them from garbage collection. Scanning them
        # would pause the process for 30 ms every other second under load.
        gc.freeze()
        serve(server)


def _listener(config: Settings) -> socket.socket:
    return socket.socket(fileno=config.listen_fd) if config.listen_fd else listen(config.port, config.listen_ip)


def _count_members(replica: Replica, etcd: EtcdClient) -> int:
    """Return how many members etcd has.

    Raises EtcdUnavailableError while this replica can't count, so that its readiness probe fails.
    """
    if not replica.has_receipt:
        raise EtcdUnavailableError("this replica has no receipt")
    return len(etcd.members().members)


if __name__ == "__main__":
    sys.exit(main())
