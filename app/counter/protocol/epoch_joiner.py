"""The steps that a replica takes before it can count: at its start, after its lease has expired, or after a restore.

If etcd has just been restored, the replica first writes back the values that it remembers (`recovery.py`). If the etcd
cluster is new to the replica, it reads all counters. Finally, it creates the etcd key that will show whether its writes
have happened, its receipt (`receipts.py`), and learns whether counting is on hold.
"""

import uuid
from collections.abc import Iterable
from dataclasses import dataclass

from aetcd.rpc import RangeRequest, TxnRequest

from counter.protocol.cluster import Cluster
from counter.protocol.epoch_state import EpochState
from counter.protocol.following import follow_in_background, read_all
from counter.protocol.format_1 import migrate_format_1
from counter.protocol.holding import write_back_acceptance
from counter.protocol.receipts import receipt_key
from counter.protocol.recovery import Recovery
from etcd import keys
from etcd.acceptance import acceptance_in
from etcd.client import EtcdClient
from etcd.errors import EtcdUnavailableError
from etcd.operations import get, put
from service.epochs import Epoch
from service.holds import Hold

# Seconds from a replica's last keepalive until etcd deletes its receipt.
LEASE_TTL = 15


@dataclass
class OwnReceipt:
    """The receipt with which this replica counts.

    Attributes:
        revision: The revision that last wrote the receipt.
        counted: How many numbers this replica has issued with the receipt, across all counters.
    """

    key: str
    lease: int
    revision: int
    counted: int = 0


class EpochJoiner:
    """Moves a replica into each new epoch. For use by one thread.

    Attributes:
        epoch_state: What this replica knows of its current epoch.
        recovery: This replica's part in the latest recovery that it has seen, or None if it has seen none.
        hold: The hold when this replica got its last receipt, or None if there was none. It can't change while that
            receipt exists.
    """

    def __init__(self, etcd: EtcdClient, owner: str, *, holds_after_loss: bool = True) -> None:
        """`owner` is this replica's name in its receipts: ADDRESS/POD/NODE."""
        self._etcd = etcd
        self._owner = owner
        self._holds_after_loss = holds_after_loss
        self.epoch_state = EpochState(Cluster(etcd, 0))
        self.recovery: Recovery | None = None
        self.hold: Hold | None = None

    def step(self, keys_in_doubt: Iterable[bytes]) -> OwnReceipt | None:
        """Take the next step to join the epoch. Returns a new receipt, or None if more steps are needed.

        `keys_in_doubt` are the result keys of increments that may or may not have been counted.

        Raises ReceiptLostError and EtcdError.
        """
        response = self._etcd.read(RangeRequest(key=keys.EPOCH))
        if not response.kvs:
            raise EtcdUnavailableError("etcd has no `epoch` key yet, because no epoch has begun")
        stored_epoch = response.kvs[0].value
        cluster, epoch = Cluster(self._etcd, response.header.cluster_id), keys.epoch_in(stored_epoch)
        if epoch.format_1:
            migrate_format_1(cluster, stored_epoch)
            return None
        if epoch.restored_view is not None:
            if self.recovery is None or self.recovery.cluster.number != cluster.number:
                self._leave_epoch(cluster, epoch)
                self.recovery = Recovery(cluster, epoch, epoch.restored_view, self.epoch_state)
            self.recovery.step(keys_in_doubt)
            return None
        if self.epoch_state.cluster.number != cluster.number:
            self._leave_epoch(cluster, epoch)
            self._enter_epoch(cluster, epoch)
        return self._create_receipt()

    def _leave_epoch(self, next_cluster: Cluster, next_epoch: Epoch) -> None:
        self.epoch_state.close()
        if remembered := self.epoch_state.acceptance:
            write_back_acceptance(next_cluster, next_epoch, remembered)

    def _enter_epoch(self, cluster: Cluster, epoch: Epoch) -> None:
        """Replace the previous epoch's state. Keep its larger totals, unless the count epoch has changed."""
        revision, pairs = read_all(cluster)
        # Hand the totals over instead of copying them, because the replica's memory may hold them only once.
        state = EpochState(cluster, epoch, totals=self.epoch_state.totals, acceptance=self.epoch_state.acceptance)
        if epoch.count_epoch != self.epoch_state.epoch.count_epoch:
            state.totals.clear()
        state.reset(revision, pairs)
        self.epoch_state = state
        follow_in_background(state)

    def _create_receipt(self) -> OwnReceipt:
        state, key = self.epoch_state, receipt_key(self._owner, uuid.uuid4().hex)
        # Get the lease first. A full etcd may refuse leases for hours, and those attempts must not displace the
        # receipts that this replica has really had.
        lease = self._etcd.grant_lease(LEASE_TTL)
        state.own_receipts.append(key)
        # No need to compare the `epoch` key, because a cluster never returns to recovery once its count is complete.
        response = state.cluster.transact(TxnRequest(success=[put(key.encode(), b"", lease), get(keys.RESUMED)]))
        acceptance = acceptance_in(response.responses[1].response_range.kvs, state.epoch).value
        state.update_acceptance(acceptance)
        self.hold = acceptance.hold_in(state.epoch.count_epoch, holds_after_loss=self._holds_after_loss)
        return OwnReceipt(key, lease, int(response.header.revision))
