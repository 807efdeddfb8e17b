"""A local port that forwards connections to a workload's pods through the API server.

`kubectl port-forward` is tied to one pod, and exits when that pod ends. This tunnel instead picks a ready pod for each
new connection.
"""

import select
import socket
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer

from ha_counter.errors import CommandError
from tools.kube.kube import Kube
from tools.kube.pod_http import BLOCK_SIZE, first_pod
from tools.ports import LOCALHOST


@contextmanager
def tunnel(kube: Kube, namespace: str, workload: str, port: int) -> Iterator[int]:
    """Forward connections to this port of the pods while the block runs. Yields the port on 127.0.0.1."""

    class Handler(BaseRequestHandler):
        def handle(self) -> None:
            with suppress(CommandError, OSError):  # the client sees that its connection is closed
                pod = first_pod(kube, namespace, workload)["metadata"]["name"]
                with closing(kube.forward(namespace, pod, port).socket(port)) as to_pod:
                    _relay(self.request, to_pod)

    with ThreadingTCPServer((LOCALHOST, 0), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


def _relay(first: socket.socket, second: socket.socket) -> None:
    """Copy bytes in both directions until one side closes its connection."""
    while True:
        for source in select.select([first, second], [], [])[0]:
            if not (data := source.recv(BLOCK_SIZE)):
                return
            (second if source is first else first).sendall(data)
