"""Ports for programs that tests start."""

import itertools
import random
import socket

# This range is below the ephemeral ports. Otherwise, an outgoing connection could take a port before a program listens
# on it, or while the program is down.
_PORTS = range(20000, 30000)


def unused_port() -> int:
    return next(unused_ports())


def unused_ports() -> itertools.chain[int]:
    return itertools.chain.from_iterable(_unused(port) for port in random.sample(_PORTS, k=len(_PORTS)))


def _unused(port: int) -> list[int]:
    with socket.socket() as attempt:
        attempt.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            attempt.bind(("127.0.0.1", port))
        except OSError:
            return []
    return [port]
