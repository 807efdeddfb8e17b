"""A TLS-terminating proxy for waitress, which lacks TLS. waitress listens on 127.0.0.1, and the proxy forwards to it.

Connections inside the pod need no TLS. `kubectl port-forward` also connects to 127.0.0.1 and so bypasses the proxy.
Kubernetes RBAC controls who may use port forwarding.
"""

import asyncio
import logging
import socket
import ssl
import threading
from collections.abc import Collection
from contextlib import suppress

from service.sockets import listen
from service.tls import CertificateError, Identity, check_role, tls_error_text

_log = logging.getLogger(__name__)

_BLOCK_SIZE = 256 * 1024

# Seconds that a client may take to complete the TLS handshake.
_HANDSHAKE_TIMEOUT = 5.0


def start_tls_proxy(identity: Identity | None, address: str, port: int, roles: Collection[str]) -> str:
    """Start the proxy in a thread, and return the address at which the server behind it has to listen: 127.0.0.1.

    The proxy listens at `address`. It accepts clients whose certificates have one of `roles`, and forwards them to the
    same port of 127.0.0.1. Raises OSError if the port is taken.

    Without an identity, there is no proxy: the function returns "", and the server itself listens at all addresses.
    """
    if identity is None:
        return ""
    listener = listen(port, address)
    threading.Thread(
        target=lambda: asyncio.run(_serve(listener, identity, port, roles)), name="tls", daemon=True
    ).start()
    return "127.0.0.1"


async def _serve(listener: socket.socket, identity: Identity, port: int, roles: Collection[str]) -> None:
    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            await writer.start_tls(identity.server_context, ssl_handshake_timeout=_HANDSHAKE_TIMEOUT)
            check_role(writer.get_extra_info("peercert"), roles)
            responses, requests = await asyncio.open_connection("127.0.0.1", port)
        except (ssl.SSLError, CertificateError) as error:
            _log.warning("refused a connection: %s", tls_error_text(error))
        except OSError:
            pass  # the client disconnected, as a TCP probe does immediately, or this process is exiting
        else:
            await asyncio.gather(_copy(reader, requests), _copy(responses, writer))
            return
        writer.close()

    server = await asyncio.start_server(forward, sock=listener)
    await server.serve_forever()


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Copy data until the reader reaches EOF, then close the writer."""
    with suppress(OSError):
        while block := await reader.read(_BLOCK_SIZE):
            writer.write(block)
            await writer.drain()
    writer.close()
