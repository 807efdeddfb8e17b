"""Building blocks of etcd transactions: comparisons, and the operations that run if the comparisons succeed."""

from aetcd.rpc import Compare, RangeRequest, RequestOp


def unchanged(key: bytes, revision: int) -> Compare:
    """Return the condition that the key was last written at `revision`. Revision 0 means that it does not exist."""
    return Compare(key=key, target=Compare.MOD, result=Compare.EQUAL, mod_revision=revision)


def unchanged_since(revision: int, prefix: bytes) -> Compare:
    """Return the condition that no key with this prefix was written after a revision."""
    return Compare(
        key=prefix, range_end=_end(prefix), target=Compare.MOD, result=Compare.LESS, mod_revision=revision + 1
    )


def exists(key: bytes) -> Compare:
    return Compare(key=key, target=Compare.MOD, result=Compare.GREATER, mod_revision=0)


def has_value(key: bytes, value: bytes) -> Compare:
    return Compare(key=key, target=Compare.VALUE, result=Compare.EQUAL, value=value)


def get(key: bytes) -> RequestOp:
    # A dict is twice as fast as a RangeRequest here, and commits read many keys.
    return RequestOp(request_range={"key": key})


def get_prefix(prefix: bytes) -> RequestOp:
    return RequestOp(request_range=prefix_request(prefix))


def put(key: bytes, value: bytes, lease: int = 0) -> RequestOp:
    return RequestOp(request_put={"key": key, "value": value, "lease": lease})


def delete(key: bytes) -> RequestOp:
    return RequestOp(request_delete_range={"key": key})


def delete_prefix(prefix: bytes) -> RequestOp:
    return RequestOp(request_delete_range={"key": prefix, "range_end": _end(prefix)})


def prefix_request(prefix: bytes, revision: int = 0) -> RangeRequest:
    """Return a request for all keys with this prefix, at a revision; 0 is the newest."""
    return RangeRequest(key=prefix, range_end=_end(prefix), revision=revision)


def _end(prefix: bytes) -> bytes:
    """Return the exclusive end of the key range with this prefix."""
    return prefix[:-1] + bytes([prefix[-1] + 1])
