"""Ports for programs that tests start."""

import itertools
import os
import random
import socket
from collections.abc import Iterator

# This range is below the ephemeral ports. Otherwise, an outgoing connection could take a port before a program listens
# on it, or while the program is down.
_PORTS = range(20000, 30000)

# A port still looks unused while its program starts. So each of pytest's workers has its own ports, and goes through
# all of them before it returns one again.
_WORKER = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
_OWN_PORTS = _PORTS[_WORKER :: int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))]
_candidates = itertools.cycle(random.sample(_OWN_PORTS, k=len(_OWN_PORTS)))


def unused_port() -> int:
    return next(unused_ports())


def unused_ports() -> Iterator[int]:
    return filter(_is_unused, _candidates)


def _is_unused(port: int) -> bool:
    with socket.socket() as attempt:
        attempt.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            attempt.bind(("", port))  # some programs listen at all addresses
        except OSError:
            return False
    return True
