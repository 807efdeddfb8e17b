"""An etcd client that accepts responses from only one etcd cluster, and only if its revision never falls.

After a restore, a new cluster with older data answers at the same addresses. Its cluster ID is different, which is how
a replica notices the restore before it uses those data.

All calls are linearizable, so a response's revision is at least as high as any that was known before the call. If it is
lower, the members' data have diverged, and the controller is about to end the epoch (`controller/revision_check.py`).
"""

import logging
from collections.abc import Iterator

from aetcd.rpc import RangeRequest, RangeResponse, TxnRequest, TxnResponse

from etcd import keys
from etcd.client import EtcdClient
from etcd.errors import EtcdUnavailableError
from etcd.watch import Revision

_log = logging.getLogger(__name__)


class ReceiptLostError(Exception):
    """This replica's receipt no longer exists. The replica needs a new receipt to continue counting."""


class Cluster:
    """The etcd cluster of one epoch. Each restore creates a new cluster, without the previous cluster's receipts.

    All methods raise the same errors as EtcdClient. `transact`, `read` and `scan` also raise ReceiptLostError if the
    response comes from another cluster.

    Attributes:
        known_revision: A revision that the cluster has reached. It needs no lock, because an older one is true, too.
        has_diverged: Whether a response has had a lower revision.
    """

    def __init__(self, etcd: EtcdClient, cluster_id: int) -> None:
        """`cluster_id` is the cluster ID from etcd's response headers."""
        self._etcd = etcd
        self.number = cluster_id
        self.known_revision = 0
        self.has_diverged = False

    def transact(self, request: TxnRequest) -> TxnResponse:
        min_revision = self.known_revision
        return self._check(self._etcd.transact(request), min_revision)

    def read(self, request: RangeRequest) -> RangeResponse:
        min_revision = self.known_revision
        return self._check(self._etcd.read(request), min_revision)

    def scan(self, request: RangeRequest) -> Iterator[RangeResponse]:
        """Yield a range in parts. Only the last part shows which cluster has sent them."""
        for part in self._etcd.scan(request):
            yield self._check_cluster(part) if part.HasField("header") else part

    def watch(self, start: int) -> Iterator[Revision]:
        """Yield the revisions from `start` on that changed the counter's etcd keys. Also raises CompactedError."""
        for revision in self._etcd.watch(start, self.number, keys.WATCHED_RANGE):
            self.known_revision = max(self.known_revision, revision.number)
            yield revision

    def check_revision(self, revision: int, min_revision: int) -> None:
        """Check and remember a response's revision. `min_revision` is `known_revision` from before the call.

        Raises EtcdUnavailableError if the revision has fallen, because the outcome on the other members is unknown.
        """
        if revision < min_revision:
            message = f"etcd's responses contradict each other: revision {revision} came after {min_revision}"
            if not self.has_diverged:
                self.has_diverged = True
                _log.error("%s. If counting does not resume, see docs/alerts.md#noreplicacounts", message)
            raise EtcdUnavailableError(message)
        self.known_revision = max(self.known_revision, revision)

    def _check[Response: (RangeResponse, TxnResponse)](self, response: Response, min_revision: int) -> Response:
        self._check_cluster(response)
        self.check_revision(response.header.revision, min_revision)
        return response

    def _check_cluster[Response: (RangeResponse, TxnResponse)](self, response: Response) -> Response:
        if response.header.cluster_id != self.number:
            raise ReceiptLostError
        return response
