"""Puts counting on hold, resumes it, and keeps an operator's last decision through a restore (`service/holds.py`).

All functions raise ReceiptLostError and EtcdError. Those that take the `stored` decision fail if it has been replaced.
"""

from counter.protocol.cluster import Cluster
from counter.protocol.epoch_state import EpochState
from etcd.acceptance import StoredAcceptance, read_acceptance, replace_acceptance
from service.epochs import Epoch
from service.holds import TAKEOVER_REASONS, Acceptance, HoldReason


def read(state: EpochState) -> StoredAcceptance:
    return read_acceptance(state.cluster.transact, state.epoch)


def hold(state: EpochState, stored: StoredAcceptance, reason: HoldReason = HoldReason.MANUAL) -> StoredAcceptance:
    """Put counting on hold, or add a reason to the hold. When this returns, nothing more is counted."""
    if reason in TAKEOVER_REASONS:
        marks = stored.value.marks & {HoldReason.MANUAL} | {reason}
        return _decide(state, stored, stored.value.followed_by(state.epoch.count_epoch, marks))
    return _decide(state, stored, stored.value.with_mark(reason))


def remove_reason(state: EpochState, stored: StoredAcceptance, reason: HoldReason) -> StoredAcceptance:
    """End the hold that has this reason, but no other."""
    return _decide(state, stored, stored.value.without_mark(reason))


def resume(state: EpochState, stored: StoredAcceptance) -> StoredAcceptance:
    """Accept the state's count epoch, and end any hold in it."""
    return _decide(state, stored, stored.value.followed_by(state.epoch.count_epoch))


def _decide(state: EpochState, stored: StoredAcceptance, new: Acceptance) -> StoredAcceptance:
    written = replace_acceptance(state.cluster.transact, state.epoch, stored, new)
    state.update_acceptance(new)
    return written


def write_back_acceptance(cluster: Cluster, epoch: Epoch, remembered: Acceptance) -> None:
    """Write what a replica remembers into a restored cluster, unless that has the same decision or a later one.

    Otherwise, a restore that keeps the count epoch could undo a hold, or bring back one that has ended.
    """
    stored = read_acceptance(cluster.transact, epoch)
    if not stored.revision or stored.value.decided_at < remembered.decided_at:
        replace_acceptance(cluster.transact, epoch, stored, remembered)
