"""Migration of earlier versions' log files to journal files.

These log files may hold the only copy of the changes since the last snapshot.

A file `log-E...-C<CLUSTER>-A<REVISION>-....log` is a sequence of frames: length of the payload, CRC-32 of type and
payload (both 4 bytes, big-endian), type (1 byte), payload. Only frames with a revision are needed. Their payload is
etcd's own WatchResponse.
"""

import re
import struct
import zlib
from collections.abc import Iterator
from pathlib import Path

from aetcd.rpc import WatchResponse

from backup.journal import encode_revision
from service import files

_FILE_NAME = re.compile(
    r"log-E[0-9]{6,}-C(?P<cluster>[0-9a-f]{16})-A(?P<after>[0-9]{20})-(?P<writer>[0-9A-Za-z.-]+)\.log"
)
_HEADER = struct.Struct(">IIB")
_REVISION_TYPE = 2


def migrate(folder: Path) -> None:
    """Replace each legacy log file with a journal file. Raises OSError."""
    for path in [*folder.iterdir()]:  # not `glob`, which would hide the errors of a failing volume
        if name := _FILE_NAME.fullmatch(path.name):
            writer = re.sub("[^0-9a-z]", "", name["writer"].lower())
            files.write(
                folder / f"journal-C{name['cluster']}-A{name['after']}-{writer}", _journal_lines(path.read_bytes())
            )
            path.unlink()


def _journal_lines(content: bytes) -> Iterator[bytes]:
    """Yield the journal's line for each revision, up to the first frame that is truncated or corrupt."""
    start = 0
    while start + _HEADER.size <= len(content):
        length, checksum, frame_type = _HEADER.unpack_from(content, start)
        start += _HEADER.size
        payload = content[start : start + length]
        start += length
        if len(payload) < length or zlib.crc32(payload, zlib.crc32(bytes([frame_type]))) != checksum:
            return
        if frame_type == _REVISION_TYPE:
            response = WatchResponse.FromString(payload)
            yield encode_revision(response.header.revision, response.events)
