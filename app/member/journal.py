"""The backup journal's format. Each line has a checksum, and all changes of one etcd revision:

    CHECKSUM [REVISION, {"KEY": "VALUE", "KEY": null}]

Keys and values are in base64, as in etcd's JSON API. A key with null was deleted.
"""

import json
import zlib
from collections.abc import Iterable, Iterator, Mapping

Changes = Mapping[str, str | None]


def encode(revision: int, changes: Changes) -> bytes:
    """Return a line of the journal, with its line feed."""
    content = json.dumps([revision, changes], separators=(",", ":")).encode()
    return b"%08x %s\n" % (zlib.crc32(content), content)


def decode(lines: Iterable[bytes]) -> Iterator[tuple[int, Changes]]:
    """Yield revisions with their changes, up to the first line that is torn or damaged."""
    for line in lines:
        checksum, _, content = line.removesuffix(b"\n").partition(b" ")
        if checksum != b"%08x" % zlib.crc32(content):
            return
        revision, changes = json.loads(content)
        yield revision, changes
