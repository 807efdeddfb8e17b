"""An etcd client that accepts responses from only one etcd cluster.

After a restore, a new cluster with older data answers at the same addresses. Its cluster ID is different, which is how
a replica notices the restore before it uses those data.
"""

from collections.abc import Iterable, Iterator
from typing import TypeVar

from aetcd.rpc import RangeRequest, RangeResponse, TxnRequest, TxnResponse

from etcd import keys
from etcd.client import EtcdClient
from etcd.watch import Revision

_Response = TypeVar("_Response", RangeResponse, TxnResponse)


class ReceiptLostError(Exception):
    """This replica's receipt no longer exists. The replica needs a new receipt to continue counting."""


class Cluster:
    """The etcd cluster of one epoch. Each restore creates a new cluster, without the previous cluster's receipts.

    All methods raise the same errors as EtcdClient. `transact`, `read` and `scan` also raise ReceiptLostError if the
    response comes from another cluster.
    """

    def __init__(self, etcd: EtcdClient, cluster_id: int) -> None:
        """`cluster_id` is the cluster ID from etcd's response headers."""
        self._etcd = etcd
        self.number = cluster_id

    def transact(self, request: TxnRequest) -> TxnResponse:
        return self._check_cluster(self._etcd.transact(request))

    def read(self, request: RangeRequest) -> RangeResponse:
        return self._check_cluster(self._etcd.read(request))

    def scan(self, request: RangeRequest) -> Iterator[RangeResponse]:
        """Yield a range in parts. Only the last part shows which cluster has sent them."""
        for part in self._etcd.scan(request):
            yield self._check_cluster(part) if part.HasField("header") else part

    def watch(self, start: int) -> Iterable[Revision]:
        """Yield the revisions from `start` on that changed the counter's etcd keys. Also raises CompactedError."""
        return self._etcd.watch(start, self.number, keys.WATCHED_RANGE)

    def _check_cluster(self, response: _Response) -> _Response:
        if response.header.cluster_id != self.number:
            raise ReceiptLostError
        return response
