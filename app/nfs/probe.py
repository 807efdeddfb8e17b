"""The NFS server's probe: `python -m nfs.probe` reads a file from the server over NFS, as a client would.

A TCP probe is not enough, because nfs-ganesha listens and responds even if it could not export the volume.

The probe is a single NFSv4.0 request, because that version needs no session, and can read a file without opening it.
Sources: RFC 5531 (remote procedure calls), RFC 7530 (NFSv4.0).
"""

import socket
import struct
import sys
from pathlib import Path

PROBE_FILE = ".probe"
PROBE_CONTENT = b"served\n"

_TIMEOUT = 4.0  # seconds; shorter than the Kubernetes probe timeout, so that the error can still be printed
_LAST_FRAGMENT = 1 << 31

# nfs-ganesha drops new connections once it has 1024 file descriptors open for connections, including a few of its own.
# It still serves existing mounts, which a restart would only interrupt. So with this many connections, the probe passes
# even if its request fails.
_MAX_CONNECTIONS = 1000


def check(host: str, port: int = 2049) -> None:
    """Read the probe file over NFS. Raises OSError if the read fails or times out."""
    call = (
        _integers(1, 0, 2, 100003, 4, 1)  # transaction 1, a call, RPC version 2, NFS, version 4, COMPOUND
        + _integers(1) + _opaque(_integers(0) + _opaque(b"probe") + _integers(0, 0, 0))  # as user 0 of machine "probe"
        + _integers(0, 0, 0, 0, 4)  # no verifier, no tag, minor version 0, four operations
        + _integers(24)  # PUTROOTFH
        + _integers(15) + _opaque(b"snapshots")  # LOOKUP
        + _integers(15) + _opaque(PROBE_FILE.encode())
        + _integers(25) + bytes(16) + _integers(0, 0, len(PROBE_CONTENT))  # READ from offset 0, without OPEN
    )  # fmt: skip
    with socket.create_connection((host, port), _TIMEOUT) as connection, connection.makefile("rb") as stream:
        connection.sendall(_integers(_LAST_FRAGMENT | len(call)) + call)
        size = int.from_bytes(stream.read(4), "big") & ~_LAST_FRAGMENT
        reply = stream.read(size)
    if not reply.endswith(_opaque(PROBE_CONTENT)):
        # The NFS status follows six integers of RPC header. For example, status 2 means that the file does not exist.
        raise OSError(
            f"/snapshots/{PROBE_FILE} can't be read: NFS status {int.from_bytes(reply[24:28], 'big')}, {reply.hex()}"
        )


def _connection_count() -> int:
    """Return how many TCP connections the pod has."""
    tables = (table.read_text(encoding="ascii") for table in Path("/proc/net").glob("tcp*"))
    established = "01"
    return sum(line.split()[3] == established for table in tables for line in table.splitlines())


def _integers(*values: int) -> bytes:
    return struct.pack(f">{len(values)}I", *values)


def _opaque(content: bytes) -> bytes:
    """Return bytes in XDR's encoding: their length, the bytes, and zeros up to a multiple of four bytes."""
    return _integers(len(content)) + content + bytes(-len(content) % 4)


if __name__ == "__main__":
    try:
        check("127.0.0.1")
    except OSError as error:
        if _connection_count() < _MAX_CONNECTIONS:
            sys.exit(f"the NFS probe failed: {error}")
        print(f"the NFS server has too many connections to accept the probe: {error}")
