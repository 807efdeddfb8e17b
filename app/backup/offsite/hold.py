"""The hold that the backup service begins if its bucket has another history."""

import logging

from aetcd.rpc import RangeRequest

from etcd import keys
from etcd.acceptance import read_acceptance, replace_acceptance
from etcd.member import MemberClient
from service.holds import HoldReason

_log = logging.getLogger(__name__)


def hold_for_other_history(etcd: MemberClient, cluster: int) -> None:
    """Put counting on hold for this reason, unless another cluster has replaced this one. Raises EtcdError."""
    response = etcd.read(RangeRequest(key=keys.EPOCH))
    if response.header.cluster_id != cluster or not response.kvs:
        return
    epoch = keys.epoch_in(response.kvs[0].value)
    stored = read_acceptance(etcd.transact, epoch)
    if not epoch.format_1 and HoldReason.OTHER_HISTORY not in stored.value.marks:
        replace_acceptance(etcd.transact, epoch, stored, stored.value.with_mark(HoldReason.OTHER_HISTORY))
        _log.warning("counting is now on hold, because the bucket has another history")
