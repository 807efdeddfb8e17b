"""Puts counting on hold, resumes it, and keeps an operator's last decision through a restore (`service/holds.py`).

All functions raise ReceiptLostError and EtcdError.
"""

from counter.protocol.cluster import Cluster
from counter.protocol.epoch_state import EpochState
from etcd.acceptance import read_acceptance, replace_acceptance
from service.epochs import Epoch
from service.holds import Acceptance, HoldReason


def hold(state: EpochState) -> None:
    """Put counting on hold. When this returns, nothing more is counted."""
    stored = read_acceptance(state.cluster.transact, state.epoch)
    new = stored.value
    if new.reason is not HoldReason.MANUAL:  # otherwise, keep the time at which the hold began
        new = new.followed_by(new.count_epoch, HoldReason.MANUAL)
    replace_acceptance(state.cluster.transact, state.epoch, stored, new)
    state.update_acceptance(new)


def resume(state: EpochState) -> None:
    """Accept the state's count epoch, and end any hold in it."""
    stored = read_acceptance(state.cluster.transact, state.epoch)
    new = stored.value.followed_by(state.epoch.count_epoch, None)
    replace_acceptance(state.cluster.transact, state.epoch, stored, new)
    state.update_acceptance(new)


def write_back_acceptance(cluster: Cluster, epoch: Epoch, remembered: Acceptance) -> None:
    """Write what a replica remembers into a restored cluster, unless that has the same decision or a later one.

    Otherwise, a restore that keeps the count epoch could undo a hold, or bring back one that has ended.
    """
    stored = read_acceptance(cluster.transact, epoch)
    if not stored.revision or stored.value.decided_at < remembered.decided_at:
        replace_acceptance(cluster.transact, epoch, stored, remembered)
