"""The count that etcd, or a snapshot, has at one revision."""

from dataclasses import dataclass
from datetime import UTC, datetime

from aetcd.rpc import RangeRequest, RequestOp, TxnRequest

from etcd import keys
from etcd.member import MemberClient
from etcd.operations import prefix_request
from service.epochs import FIRST_EPOCH


@dataclass(frozen=True)
class CountAtRevision:
    """The count at one revision.

    Attributes:
        cluster: etcd's ID of the cluster, or 0 if the count is that of a file.
        count: The total of the counter without a name.
        as_of: The count includes all values that clients had received by then.
    """

    epoch: int
    cluster: int
    revision: int
    count: int
    as_of: datetime


def read_count(etcd: MemberClient, revision: int = 0) -> CountAtRevision:
    """Read the count at a revision from a quorum. Revision 0 stands for the newest. Raises EtcdError."""
    ranges = (
        RangeRequest(key=keys.EPOCH, revision=revision),
        RangeRequest(key=keys.total_key(""), revision=revision),
        prefix_request(b"c/", revision),  # the shards of format 1, see counter/protocol/format_1.py
    )
    as_of = datetime.now(UTC)  # before the call, so that the count includes all values that were returned until then
    response = etcd.transact(TxnRequest(success=[RequestOp(request_range=each) for each in ranges]))
    epoch, total, shards = ([pair.value for pair in part.response_range.kvs] for part in response.responses)
    return CountAtRevision(
        keys.epoch_in(epoch[0]).number if epoch else FIRST_EPOCH,
        int(response.header.cluster_id),
        revision or int(response.header.revision),
        # An invalid total counts as 0, so that it does not prevent the backup of all other data.
        sum(map(keys.first_number, total or shards)),
        as_of,
    )
