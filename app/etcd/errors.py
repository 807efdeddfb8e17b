"""Exceptions raised by calls to etcd."""


class EtcdError(Exception):
    """The base class of all exceptions in this module. The message gives the reason, and is meant for logs."""


class EtcdUnavailableError(EtcdError):
    """etcd did not respond. A transaction may have been applied, or may still be applied later."""


class EtcdRefusedError(EtcdError):
    """etcd rejected the request, so it was not applied and never will be. The message comes from etcd."""


class CompactedError(EtcdRefusedError):
    """etcd has compacted this revision, or does not have it yet."""


class UnreadableKeyError(EtcdError):
    """An etcd key has a value that the counter did not write. The message names the key and the value."""

    def __init__(self, key: bytes, value: bytes) -> None:
        super().__init__(f"the key {key!r} has the value {value!r}, which the counter did not write")
