"""Writes a counter's total back to etcd after an operator has overwritten it with a smaller one.

Running replicas ignore the smaller total. But replicas that start later know only what etcd has, and would return
duplicate values.
"""

import logging

from aetcd.rpc import RangeRequest, TxnRequest

from counter.protocol.epoch_joiner import OwnReceipt
from counter.protocol.epoch_state import EpochState, total_in
from etcd import keys
from etcd.operations import put, unchanged

_log = logging.getLogger(__name__)


def write_back_totals(state: EpochState, receipt: OwnReceipt) -> None:
    """Write back the totals that may have been lowered. If a write fails, its counter stays in `state.lowered_totals`.

    Raises ReceiptLostError and EtcdError.
    """
    for name in sorted(state.lowered_totals.copy()):  # the watch may add names meanwhile
        is_done = False
        state.lowered_totals.discard(name)  # before the write, because the total may be lowered again meanwhile
        try:
            is_done = _write_back(state, receipt, name)
        finally:
            if not is_done:
                state.lowered_totals.add(name)


def _write_back(state: EpochState, receipt: OwnReceipt, name: str) -> bool:
    """Write the known total if etcd's is smaller. Returns False if the total or the receipt has changed meanwhile."""
    key = keys.total_key(name)
    response = state.cluster.read(RangeRequest(key=key))
    stored = total_in(response.kvs[0]) if response.kvs else None
    if stored is None:
        return True  # the total was deleted, or is invalid
    state.update({name: stored}, {}, int(response.header.revision))
    known = state.total_of(name)
    if known.mod_revision != stored.mod_revision:
        return False
    if known.value <= stored.value:
        return True
    # Use the same comparisons as a batch. Comparing the total keeps a deleted counter deleted. Comparing the receipt
    # fails after a restore, with which an operator may have rolled the count back on purpose.
    compare = [unchanged(key, stored.mod_revision), unchanged(receipt.key.encode(), receipt.revision)]
    if not state.cluster.transact(TxnRequest(compare=compare, success=[put(key, b"%d" % known.value)])).succeeded:
        return False
    _log.warning(
        "total written back: etcd had %d for the counter %r, which had already reached %d. "
        "To lower a counter, delete it first",
        stored.value,
        name,
        known.value,
    )
    return True
