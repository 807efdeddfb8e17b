"""Reads and writes of the etcd key `resumed`, which decides whether counting is on hold (`service/holds.py`).

A replica reads the key only when it creates its receipt. So each write also deletes all receipts. That makes every
replica read the key again, and no batch that is on its way can be counted any more.
"""

from collections.abc import Callable, Sequence
from typing import NamedTuple

from aetcd.rpc import KeyValue, TxnRequest, TxnResponse

from etcd import keys
from etcd.errors import EtcdUnavailableError
from etcd.operations import delete_prefix, get, has_value, put, unchanged
from service.epochs import Epoch
from service.holds import Acceptance, parse_acceptance

Transact = Callable[[TxnRequest], TxnResponse]


class StoredAcceptance(NamedTuple):
    """The key's value, and the revision that wrote it. The revision is 0 if the key is missing."""

    value: Acceptance
    revision: int


def acceptance_in(pairs: Sequence[KeyValue], epoch: Epoch) -> StoredAcceptance:
    """Parse the response to a read of the key. Without the key, the current count epoch is accepted."""
    if not pairs:
        return StoredAcceptance(Acceptance(0, epoch.count_epoch), 0)
    return StoredAcceptance(parse_acceptance(pairs[0].value), int(pairs[0].mod_revision))


def read_acceptance(transact: Transact, epoch: Epoch) -> StoredAcceptance:
    response = transact(TxnRequest(success=[get(keys.RESUMED)]))
    return acceptance_in(response.responses[0].response_range.kvs, epoch)


def replace_acceptance(transact: Transact, epoch: Epoch, stored: StoredAcceptance, new: Acceptance) -> StoredAcceptance:
    """Write the key. Raises EtcdUnavailableError if it has changed since it was read, or if the epoch has."""
    request = TxnRequest(
        compare=[has_value(keys.EPOCH, epoch.encode()), unchanged(keys.RESUMED, stored.revision)],
        success=[put(keys.RESUMED, new.encode()), delete_prefix(keys.RECEIPT_PREFIX)],
    )
    response = transact(request)
    if not response.succeeded:
        raise EtcdUnavailableError("the hold or the epoch has changed meanwhile")
    return StoredAcceptance(new, int(response.header.revision))
